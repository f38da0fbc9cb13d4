/**
 * What the page knows about the chats of its user, kept up to date by events as docs/live.md describes it. No effects: it
 * neither sends requests nor draws anything.
 *
 * @typedef {import("./client.js").Chat} Chat
 * @typedef {import("./client.js").Message & {deleted?: boolean, isSaving?: boolean}} Message
 * @typedef {{key: string, chat: number, content: string, reply_to: ?number, created_at: string, id?: string, edits?: number,
 *   problem?: string}} Draft a message that is being sent. `id` is known once it is accepted, or from the beginning if the
 *   draft changes the message with the number `edits`.
 */

const TYPING_MS = 5_000;
/** The server counts unread messages up to this number. */
const MAX_UNREAD = 100;

export class Store {
  /** @type {Map<number, Chat>} */
  chats = new Map();
  /** The messages of each chat by id. Deleted ones stay, so that an older response cannot bring them back.
   * @type {Map<number, Map<string, Message>>} */
  messages = new Map();
  /** The range of numbers of each chat in which all messages are known. It has no end if it includes the newest.
   * @type {Map<number, {from: number, to: number}>} */
  ranges = new Map();
  /** @type {Draft[]} */
  outbox = [];
  /** Who is typing where, and until when this is shown. @type {Map<number, Map<string, number>>} */
  typing = new Map();

  /** @param {string} user */
  constructor(user) {
    this.user = user;
  }

  /** Replaces the list of chats, and forgets those that are not in it. @param {Chat[]} chats */
  setChats(chats) {
    this.chats = new Map(chats.map((chat) => [chat.number, chat]));
  }

  /** After a loss of events: everything has to be read again. */
  forgetMessages() {
    this.messages.clear();
    this.ranges.clear();
  }

  /** The chats with the latest message first. */
  sortedChats() {
    const time = (/** @type {Chat} */ chat) => chat.last_message?.created_at ?? chat.created_at;
    return [...this.chats.values()].sort((a, b) => time(b).localeCompare(time(a)) || b.number - a.number);
  }

  /** The messages that can be shown without a hole, in ascending order. @param {number} chat */
  shownMessages(chat) {
    const { from, to } = this.ranges.get(chat) ?? { from: Infinity, to: 0 };
    const known = [...(this.messages.get(chat)?.values() ?? [])];
    const shown = known.filter(({ number, deleted }) => !deleted && from <= number && number <= to);
    return shown.map((message) => this.#edited(message)).sort((a, b) => a.number - b.number);
  }

  /** The message with the change that is being sent, if there is one. @param {Message} message @returns {Message} */
  #edited(message) {
    const edit = this.outbox.findLast((draft) => draft.edits && draft.id === message.id);
    return edit ? { ...message, content: edit.content, isSaving: true } : message;
  }

  /** @param {number} chat @param {number} number */
  message(chat, number) {
    return [...(this.messages.get(chat)?.values() ?? [])].find((message) => message.number === number);
  }

  /** What is being sent to a chat and is not yet among its messages. @param {number} chat */
  pending(chat) {
    const known = this.messages.get(chat);
    return this.outbox.filter((draft) => draft.chat === chat && !known?.has(draft.id ?? ""));
  }

  /** Adds messages, or replaces those of a lower revision. @param {Message[]} messages */
  add(messages) {
    for (const message of messages) {
      const chat = entry(this.messages, message.chat_number, () => new Map());
      const known = chat.get(message.id);
      if (!known || (!known.deleted && known.rev <= message.rev)) chat.set(message.id, message);
    }
  }

  /** Applies an event. Returns whether the list of chats has to be read again, because only the server can tell how many
   * messages are unread now. @param {string} event @param {any} data */
  apply(event, data) {
    const chat = this.chats.get(data.chat_number ?? data.number);
    switch (event) {
      case "message.created":
        this.#claimDraft(data);
        this.typing.get(data.chat_number)?.delete(data.author);
        this.add([data]);
        return !chat || !this.#count(chat, data);
      case "message.edited":
        this.add([data]);
        if (chat && chat.last_message?.id === data.id) chat.last_message = data;
        return false;
      case "message.deleted":
        this.add([{ ...data, deleted: true }]);
        return true;
      case "chat.edited":
        if (chat && chat.rev <= data.rev) Object.assign(chat, data);
        return !chat;
      case "chat.truncated":
        for (const message of this.messages.get(data.chat_number)?.values() ?? []) {
          if (message.number <= data.through) message.deleted = true;
        }
        return true;
      case "chat.deleted":
        this.chats.delete(data.number);
        return false;
      case "member.joined":
      case "member.left":
        if (data.user !== this.user) return false;
        // What happened while the user was not a member is not known.
        this.messages.delete(data.chat_number);
        this.ranges.delete(data.chat_number);
        if (event === "member.left") this.chats.delete(data.chat_number);
        return event === "member.joined";
      case "member.changed":
        return data.user === this.user;
      case "reaction.added":
      case "reaction.removed":
        return false;
      case "read":
        return data.user === this.user && !!chat && !this.#markRead(chat, data.read_through);
      case "typing":
        entry(this.typing, data.chat_number, () => new Map()).set(data.user, Date.now() + TYPING_MS);
        return false;
      default:
        return true;
    }
  }

  /** Counts a new message. Returns false if it may have been counted before. @param {Chat} chat @param {Message} message */
  #count(chat, message) {
    if (message.number <= (chat.last_message?.number ?? 0)) return false;
    chat.last_message = message;
    chat.messages_count++;
    const isUnread = message.author !== this.user && message.number > chat.read_through;
    if (isUnread) chat.unread = Math.min(chat.unread + 1, MAX_UNREAD);
    return true;
  }

  /** Returns false if some messages are still unread. @param {Chat} chat @param {number} through */
  #markRead(chat, through) {
    chat.read_through = Math.max(chat.read_through, through);
    if (chat.read_through < (chat.last_message?.number ?? 0)) return false;
    chat.unread = 0;
    return true;
  }

  /** The event of an own message can arrive before the response to its request. Its draft must not be shown beside it.
   * @param {Message} message */
  #claimDraft({ id, author, chat_number, content, reply_to }) {
    if (author !== this.user || this.outbox.some((draft) => draft.id === id)) return;
    const isSame = (/** @type {Draft} */ draft) =>
      !draft.id && draft.chat === chat_number && draft.content === content && draft.reply_to === reply_to;
    const draft = this.outbox.find(isSame);
    if (draft) draft.id = id;
  }
}

/** @template K, V @param {Map<K, V>} map @param {K} key @param {() => V} create @returns {V} */
function entry(map, key, create) {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
