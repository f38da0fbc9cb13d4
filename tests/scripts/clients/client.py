"""Uses the chat with the client of openapi-python-client, and follows it with httpx-sse."""

import os
import signal
import time

import httpx_sse
from chat_system_client import AuthenticatedClient, models
from chat_system_client.api.applications import create_application
from chat_system_client.api.chats import create_chat
from chat_system_client.api.events import follow_events
from chat_system_client.api.messages import create_message, delete_message, list_messages
from chat_system_client.api.search import search_chat

signal.alarm(60)
client = AuthenticatedClient(os.environ["CHAT_URL"], os.environ["CHAT_ADMIN_KEY"], raise_on_unexpected_status=True)


def send(content):
    body = models.MessageBody.from_dict({"content": content, "metadata": {"tags": ["a"]}})
    return create_message.sync(token, chat, client=client, body=body, prefer="wait=10")


def events_after(after, count):
    events = []
    while len(events) < count:
        page = follow_events.sync(token, client=client, after=after, prefer="wait=10")
        events, after = events + page.data, page.next_
    return events


# Create.
token = create_application.sync(client=client, body=models.ApplicationBody(name="python")).token
start = follow_events.sync(token, client=client).next_
chat = create_chat.sync(token, client=client, body=models.ChatBody(name="Billing")).number
assert send("The invoice arrived twice").content == "The invoice arrived twice"

# List.
[listed] = list_messages.sync(token, chat, client=client).data
assert (listed.content, listed.metadata["tags"]) == ("The invoice arrived twice", ["a"]), listed

# Search, until the index has the message.
while not search_chat.sync(token, chat, client=client, query="invioce").messages:
    time.sleep(0.05)

# Follow page by page. The name of an event decides the type of its data.
created = events_after(start, 2)
delete_message.sync(token, chat, listed.number, client=client)
[deleted] = events_after(created[-1].id, 1)
types = [type(event.data) for event in [*created, deleted]]
assert types == [models.Chat, models.MessageWithUsers, models.DeletedMessage], types
assert created[1].data.content == "The invoice arrived twice"

# Follow a stream. The data of each of its events is JSON.
with httpx_sse.connect_sse(client.get_httpx_client(), "GET", f"/api/v1/applications/{token}/events") as source:
    events = ((event.event, event.json()) for event in source.iter_sse())
    assert next(events) == ("position", {})
    send("live")
    name, data = next(event for event in events if event[0] != "position")
    assert (name, models.Message.from_dict(data).content) == ("message.created", "live")
