// Uses the chat with the types of openapi-typescript, without a cast, and follows it with npm's eventsource.

import assert from "node:assert/strict";
import { EventSource } from "eventsource";
import createClient from "openapi-fetch";
import type { components, paths } from "./schema.js";

const { CHAT_URL, CHAT_ADMIN_KEY } = process.env;
const headers = { Authorization: `Bearer ${CHAT_ADMIN_KEY}` };
const client = createClient<paths, `application/${string}`>({ baseUrl: CHAT_URL, headers });
const APPLICATION = "/api/v1/applications/{token}";
const MESSAGES = `${APPLICATION}/chats/{chat_number}/messages`;
setTimeout(() => assert.fail("not finished within a minute"), 60_000).unref();

function ok<T>(result: { data?: T; error?: unknown }): T {
  assert(result.data, JSON.stringify(result.error));
  return result.data;
}

// Create.
const { token } = ok(await client.POST("/api/v1/applications", { body: { name: "typescript" } }));
const start = ok(await client.GET(`${APPLICATION}/events`, { params: { path: { token } } })).next;
const chat = ok(await client.POST(`${APPLICATION}/chats`, { params: { path: { token } }, body: { metadata: { order: 17 } } }));
const path = { token, chat_number: chat.number };
const send = async (content: string) =>
  ok(await client.POST(MESSAGES, { params: { path }, body: { content, metadata: { tags: ["a"] } } }));
await send("The invoice arrived twice");

// List.
const [listed] = ok(await client.GET(MESSAGES, { params: { path } })).data;
assert.deepEqual([listed.content, listed.metadata?.tags], ["The invoice arrived twice", ["a"]]);

// Search, until the index has the message.
const search = async () => ok(await client.GET(`${MESSAGES}/search`, { params: { path, query: { query: "invioce" } } })).messages;
while ((await search()).length === 0) await new Promise((resume) => setTimeout(resume, 50));

// Follow page by page. The name of an event decides the type of its data.
const texts = [];
for (let after = start; texts.length === 0; ) {
  const page = ok(await client.GET(`${APPLICATION}/events`, { params: { path: { token }, query: { after } } }));
  for (const event of page.data) if (event.event === "message.created") texts.push(event.data.content);
  after = page.next;
}
assert.deepEqual(texts, ["The invoice arrived twice"]);

// Follow a stream whose first connection is cut before any change. A message is sent while the client is away.
let connections = 0;
const source = new EventSource(`${CHAT_URL}/api/v1/applications/${token}/events`, {
  async fetch(url, init) {
    connections += 1;
    if (connections === 2) await send("while away");
    const response = await fetch(url, { ...init, headers: { ...init.headers, ...headers } });
    if (connections > 1) {
      await send("after returning");
      return response;
    }
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    let first = "";
    while (!first.includes("\n\n")) first += (await reader.read()).value;
    await reader.cancel();
    return new Response(`retry: 1\n${first}`, { headers: response.headers });
  },
});
const message = await new Promise<components["schemas"]["MessageCreatedEvent"]["data"]>((resolve) =>
  source.addEventListener("message.created", (event) => resolve(JSON.parse(event.data))),
);
assert.equal(message.content, "while away");
process.exit(0);
