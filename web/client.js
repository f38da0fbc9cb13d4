/**
 * A client of ChatSystem for web pages: one file without dependencies, to copy into your own page.
 *
 *     const chat = new ChatClient("https://chat.example.com/api/v1", async () => (await fetch("/chat-token")).text());
 *     chat.follow({ load: async () => showAll(await chat.chats()), apply: (event, data) => showChange(event, data) });
 *     await chat.send(7, { content: "Hello" });
 *
 * `/chat-token` is a page of your own server. It checks who the user is, and returns a token for this user, which it gets
 * with `POST /applications/{token}/tokens`. No key of the application may reach a browser.
 *
 * Requests are repeated until they are answered, through restarts of the server and times without a network. Repeating
 * them creates nothing twice.
 *
 * @typedef {{number: number, id: string, chat_number: number, content: string, author: ?string, metadata: ?Object,
 *   reply_to: ?number, rev: number, created_at: string, updated_at: string}} Message
 * @typedef {Message & {highlight: string}} FoundMessage `highlight` is HTML: `<em>` around matches, the rest escaped
 * @typedef {{number: number, id: string, name: ?string, metadata: ?Object, messages_count: number, rev: number,
 *   created_at: string, updated_at: string, last_message: ?Message, read_through: number, unread: number}} Chat
 * @typedef {{method?: string, body?: Object, headers?: Object<string, string>, signal?: AbortSignal}} RequestOptions
 */

/** The server answers within 15 seconds. */
const ANSWER_MS = 20_000;
/** On a stream, the server sends something every 25 seconds. */
const SILENCE_MS = 40_000;
const SHORTEST_PAUSE_MS = 500;
const LONGEST_PAUSE_MS = 10_000;
/** Responses after which the same request can succeed: the server is busy or restarts. 409: the first try still runs. */
const TEMPORARY = [408, 409, 429, 502, 503, 504];

/** A response that reports a problem. Its message is meant for people. */
export class ChatError extends Error {
  /** @param {Response} response @param {{type?: string, title?: string, detail?: string, errors?: {fix: string}[]}} problem */
  constructor(response, problem) {
    const message = problem.detail ?? problem.title ?? `The server answered ${response.status}`;
    const fix = problem.errors?.[0]?.fix;
    super(fix ? `${message}: ${fix}` : message);
    this.status = response.status;
    this.type = problem.type;
    this.retryAfterMs = 1000 * (Number(response.headers.get("Retry-After")) || 0);
  }
}

/** Sends a request until it is answered, and returns the JSON of the response. Throws a `ChatError` if repeating the request
 * cannot help. The client uses it with the user's token.
 * @param {string} url @param {RequestOptions} [options] @returns {Promise<any>} */
export function request(url, options = {}) {
  return untilAnswered((signal) => send(url, { ...options, signal }), options.signal);
}

/** @param {string} url @param {RequestOptions} options @returns {Promise<any>} */
async function send(url, options) {
  const response = await open(url, options);
  return response.status === 204 ? null : response.json();
}

/** @param {string} url @param {RequestOptions} options */
async function open(url, { method = "GET", body, headers, signal }) {
  const type = body && { "Content-Type": "application/json" };
  const response = await fetch(url, { method, signal, headers: { ...type, ...headers }, body: body && JSON.stringify(body) });
  if (response.ok) return response;
  throw new ChatError(response, await response.json().catch(() => ({})));
}

/** @param {(signal: AbortSignal) => Promise<any>} attempt @param {AbortSignal} [signal]
 * @param {() => void} [onSilence] called when no answer came in time */
async function untilAnswered(attempt, signal, onSilence) {
  for (let failures = 0; ; failures++) {
    const timeout = AbortSignal.timeout(ANSWER_MS);
    try {
      return await attempt(signal ? AbortSignal.any([signal, timeout]) : timeout);
    } catch (/** @type {any} */ error) {
      signal?.throwIfAborted();
      if (!isTemporary(error)) throw error;
      if (timeout.aborted) onSilence?.();
      await pause(error.retryAfterMs || backoff(failures), signal);
    }
  }
}

/** Whether the same request can succeed later. Without a response, the network or the server was not there.
 * @param {any} error */
const isTemporary = (error) => !(error instanceof ChatError) || TEMPORARY.includes(error.status);

/** @param {number} failures */
const backoff = (failures) => Math.min(SHORTEST_PAUSE_MS * 2 ** failures, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2);

/** Ends early if `signal` is aborted. @param {number} ms @param {AbortSignal} [signal] @returns {Promise<void>} */
const pause = (ms, signal) =>
  new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    setTimeout(resolve, ms);
    signal?.addEventListener("abort", () => resolve(), { once: true });
  });

/** @returns {Promise<void>} */
const untilVisible = () =>
  new Promise((resolve) => {
    const check = () => {
      if (document.hidden) return;
      document.removeEventListener("visibilitychange", check);
      resolve();
    };
    document.addEventListener("visibilitychange", check);
    check();
  });

/** `crypto.randomUUID` does not exist on pages without TLS. */
export const randomKey = () => Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join("-");

/** What a token says: the application, the user, and when it expires, in seconds since 1970.
 * @param {string} token @returns {{aud: string, sub: string, exp: number}} */
export function claims(token) {
  const payload = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(payload, (byte) => byte.charCodeAt(0))));
}

/** One event of a stream (https://html.spec.whatwg.org/multipage/server-sent-events.html). @param {string} block */
function parseEvent(block) {
  /** @type {Object<string, string>} */
  const fields = {};
  for (const line of block.split("\n")) {
    const [name] = line.split(":", 1);
    fields[name] = line.slice(name.length + 1).trim();
  }
  const { id = "", event = "", data = "null", retry = 0 } = fields;
  return { id, name: event, data: JSON.parse(data), retry: Number(retry) };
}

export class ChatClient {
  #address;
  #getToken;
  #token = "";
  /** Ends the stream that is open, or the pause before the next one. */
  #connection = new AbortController();

  /**
   * @param {string} address of the API, for example `https://chat.example.com/api/v1`
   * @param {() => string | Promise<string>} getToken returns a token for the user; called again when it has expired
   */
  constructor(address, getToken) {
    this.#address = address;
    this.#getToken = getToken;
  }

  /** The chats of the user, each with its last message and the number of unread ones. @returns {Promise<Chat[]>} */
  async chats() {
    const chats = [];
    for (let after = 0; after !== null; ) {
      const page = await this.#request((user) => `/users/${encodeURIComponent(user)}/chats?limit=200&after=${after}`);
      chats.push(...page.data);
      after = page.next;
    }
    return chats;
  }

  /** Messages in ascending order: the newest, or those next to a number.
   * @param {number} chat @param {{before?: number, after?: number, limit?: number}} [range]
   * @returns {Promise<{data: Message[], next: ?number}>} `next` is null if there are no more in this direction */
  messages(chat, { before, after, limit = 50 } = {}) {
    const range = after === undefined ? `before=${before ?? Number.MAX_SAFE_INTEGER}` : `after=${after}`;
    return this.#request(() => `/chats/${chat}/messages?${range}&limit=${limit}`);
  }

  /** @param {number} chat @param {number} number @returns {Promise<Message>} */
  message(chat, number) {
    return this.#request(() => `/chats/${chat}/messages/${number}`);
  }

  /** @param {number} chat @param {string} query @param {AbortSignal} [signal]
   * @returns {Promise<{total: number, total_capped: boolean, messages: FoundMessage[]}>} */
  search(chat, query, signal) {
    const parameters = new URLSearchParams({ query, per_page: "50" });
    return this.#request(() => `/chats/${chat}/messages/search?${parameters}`, { signal });
  }

  /** Sends a message. Returns the message, or only its number and id if it takes longer than 5 seconds to store it.
   * @param {number} chat @param {{content: string, reply_to?: ?number, metadata?: Object}} message
   * @param {string} [key] names this message: sent again with the same key, also after a restart of the page, it is not
   *   created twice @returns {Promise<Message | {number: number, id: string, rev: number, status: string}>} */
  send(chat, message, key = randomKey()) {
    const headers = { "Idempotency-Key": key, Prefer: "wait=5" };
    return this.#request(() => `/chats/${chat}/messages`, { method: "POST", body: message, headers });
  }

  /** Changes the text of an own message. Returns the same as `send`.
   * @param {number} chat @param {number} number @param {string} content @param {string} [key] names this change, as in `send`
   * @returns {Promise<Message | {number: number, id: string, rev: number, status: string}>} */
  edit(chat, number, content, key = randomKey()) {
    const headers = { "Idempotency-Key": key, Prefer: "wait=5" };
    return this.#request(() => `/chats/${chat}/messages/${number}`, { method: "PATCH", body: { content }, headers });
  }

  /** Deletes an own message. @param {number} chat @param {number} number */
  delete(chat, number) {
    return this.#request(() => `/chats/${chat}/messages/${number}`, { method: "DELETE" });
  }

  /** Marks all messages up to this number as read. @param {number} chat @param {number} through */
  markRead(chat, through) {
    return this.#request(() => `/chats/${chat}/read`, { method: "PUT", body: { through } });
  }

  /** Tells the others that the user is typing. Call it at most every 3 seconds. @param {number} chat */
  typing(chat) {
    return this.#request(() => `/chats/${chat}/typing`, { method: "PUT" });
  }

  /**
   * Follows the changes of the user's chats until `signal` is aborted. Throws if the user may not follow them any more.
   * Nothing is received while the page is hidden; it catches up when it is shown again.
   *
   * @param {Object} listener
   * @param {() => any} listener.load reads what the page shows; called first, and again if events were lost
   * @param {(event: string, data: any) => void} listener.apply shows one change; called after `load`
   * @param {(connected: boolean) => void} [listener.status]
   * @param {AbortSignal} [listener.signal]
   */
  async follow({ load, apply, status = () => {}, signal }) {
    const reconnect = () => this.#connection.abort();
    document.addEventListener("visibilitychange", () => document.hidden && reconnect(), { signal });
    addEventListener("online", reconnect, { signal });
    signal?.addEventListener("abort", reconnect);
    let last = "";
    for (let attempt = 0; !signal?.aborted; attempt++) {
      await untilVisible();
      this.#connection = new AbortController();
      let retry = 0;
      try {
        for await (const event of this.#events(last, this.#connection)) {
          attempt = 0;
          retry = event.retry;
          status(true);
          if (!last || event.name === "reset") {
            // If this fails, the next connection begins here again.
            last = "";
            await load();
          } else if (event.name !== "position") {
            apply(event.name, event.data);
          }
          last = event.id || last;
        }
      } catch (/** @type {any} */ error) {
        if (!isTemporary(error)) throw error;
        if (!this.#connection.signal.aborted) console.warn("The chat connects again after", error);
        retry = error.retryAfterMs;
      }
      status(false);
      await pause(retry || backoff(attempt), this.#connection.signal);
    }
  }

  /** The events after this one, until the connection ends. @param {string} last @param {AbortController} connection */
  async *#events(last, connection) {
    const stream = new AbortController();
    const signal = AbortSignal.any([connection.signal, stream.signal]);
    const headers = { Accept: "text/event-stream", "Last-Event-ID": last };
    let watchdog = setTimeout(() => connection.abort(), ANSWER_MS);
    try {
      const response = await this.#authorized(open, () => "/events", { headers, signal });
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let text = ""; ; ) {
        clearTimeout(watchdog);
        watchdog = setTimeout(() => connection.abort(), SILENCE_MS);
        const { value, done } = await reader.read();
        // The time that the page needs for an event does not count.
        clearTimeout(watchdog);
        if (done) return;
        const blocks = (text + value).split("\n\n");
        text = blocks.pop() ?? "";
        yield* blocks.map(parseEvent);
      }
    } finally {
      clearTimeout(watchdog);
      stream.abort();
    }
  }

  /** @param {(user: string) => string} path @param {RequestOptions} [options] */
  #request(path, options = {}) {
    const attempt = (/** @type {AbortSignal} */ signal) => this.#authorized(send, path, { ...options, signal });
    // A network that has lost a request has also lost the stream.
    return untilAnswered(attempt, options.signal, () => this.#connection.abort());
  }

  /** Sends a request with the token, and once more with a new token if it was refused.
   * @param {(url: string, options: RequestOptions) => Promise<any>} how `send` or `open`
   * @param {(user: string) => string} path @param {RequestOptions} options */
  async #authorized(how, path, options) {
    for (let isNew = !this.#token; ; isNew = true) {
      const token = this.#token || (await this.#getToken());
      // Throws if this is no token, but for example an error page. It must not be kept, so that the next attempt gets another.
      const { aud, sub } = claims(token);
      this.#token = token;
      const headers = { ...options.headers, Authorization: `Bearer ${token}` };
      try {
        return await how(`${this.#address}/applications/${aud}${path(sub)}`, { ...options, headers });
      } catch (/** @type {any} */ error) {
        if (error.status !== 401 || isNew) throw error;
        if (this.#token === token) this.#token = "";
      }
    }
  }
}
