-- The same tables as in migrations/mysql, in SQLite's words. state: 0 live, 1 deleted. Times are
-- milliseconds since 1970. A row of chats or messages without a uid is a stub: something about it came
-- before its create. A row of messages with alias_of is a second number of the message with that number.

-- state is 2 once all other rows of a deleted application are removed. erased_at rises with each erasure, to at least its own.
CREATE TABLE applications (
    app_id INTEGER NOT NULL PRIMARY KEY,
    token TEXT NOT NULL UNIQUE,
    name TEXT NOT NULL,
    quota_chats INTEGER,
    quota_messages INTEGER,
    quota_bytes INTEGER,
    rate_limit TEXT NOT NULL DEFAULT 'off',
    retention_days INTEGER,
    erased_at INTEGER NOT NULL DEFAULT 0,
    idem_salt BLOB NOT NULL,
    idem_key TEXT UNIQUE,
    idem_fingerprint BLOB,
    state INTEGER NOT NULL,
    created_at INTEGER NOT NULL,
    updated_at INTEGER NOT NULL
) STRICT;
CREATE INDEX applications_by_age ON applications (state, created_at, app_id);

CREATE TABLE api_keys (
    key_id TEXT NOT NULL PRIMARY KEY,
    app_id INTEGER NOT NULL,
    hash BLOB NOT NULL,
    access TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    expires_at INTEGER,
    revoked_at INTEGER
) STRICT;
CREATE INDEX api_keys_by_app ON api_keys (app_id);
CREATE INDEX api_keys_by_expiry ON api_keys (expires_at);
CREATE INDEX api_keys_by_revocation ON api_keys (revoked_at);

-- Normally, each uid has one chat. Only after a restore can a repeated create get a second number and chat.
-- external_key is "key" in the API. A stub with one binds it to its number before the create is published.
CREATE TABLE chats (
    app_id INTEGER NOT NULL,
    number INTEGER NOT NULL,
    uid BLOB,
    fingerprint BLOB,
    external_key TEXT,
    name TEXT,
    name_rev INTEGER NOT NULL,
    metadata TEXT,
    metadata_rev INTEGER NOT NULL,
    hide_members INTEGER NOT NULL DEFAULT 0,
    retention_days INTEGER,
    retention_rev INTEGER NOT NULL DEFAULT 0,
    truncated_through INTEGER NOT NULL DEFAULT 0,
    state INTEGER NOT NULL,
    rev INTEGER NOT NULL,
    created_at INTEGER NOT NULL,
    updated_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, number)
) STRICT, WITHOUT ROWID;
CREATE INDEX chats_by_state ON chats (state, app_id, number);
CREATE INDEX chats_by_uid ON chats (uid);
CREATE UNIQUE INDEX chats_by_external_key ON chats (app_id, external_key);

-- Chat creates with an Idempotency-Key, bound to their number before they are published.
CREATE TABLE chat_keys (
    uid BLOB NOT NULL PRIMARY KEY,
    app_id INTEGER NOT NULL,
    number INTEGER NOT NULL,
    fingerprint BLOB
) STRICT, WITHOUT ROWID;
CREATE INDEX chat_keys_by_number ON chat_keys (app_id, number);

CREATE TABLE messages (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    number INTEGER NOT NULL,
    alias_of INTEGER,
    uid BLOB,
    fingerprint BLOB,
    author TEXT,
    content TEXT,
    content_rev INTEGER NOT NULL,
    backend_rev INTEGER NOT NULL DEFAULT 0,
    metadata TEXT,
    metadata_rev INTEGER NOT NULL,
    reply_to INTEGER,
    files TEXT,
    state INTEGER NOT NULL,
    rev INTEGER NOT NULL,
    created_at INTEGER NOT NULL,
    accepted_at INTEGER NOT NULL,
    stored_at INTEGER NOT NULL,
    updated_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number, number)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX messages_by_uid ON messages (uid, app_id);
CREATE INDEX messages_by_author ON messages (author, app_id, chat_number, number) WHERE author IS NOT NULL;

-- When each live chat was last active: the highest created_at of its messages, or without any its own. last_number: its highest
-- message, or 0. Deleted messages count for both.
CREATE TABLE activity (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    last_number INTEGER NOT NULL,
    active_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number)
) STRICT, WITHOUT ROWID;
CREATE INDEX activity_by_time ON activity (app_id, active_at, chat_number);

-- The live messages that reply to another one. An index on messages would cost every message.
CREATE TABLE replies (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    reply_to INTEGER NOT NULL,
    number INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number, reply_to, number)
) STRICT, WITHOUT ROWID;

-- The highest rev wins. A removed reaction keeps its row for 30 days, against an older command that arrives late.
CREATE TABLE reactions (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    message_number INTEGER NOT NULL,
    user TEXT NOT NULL,
    emoji TEXT NOT NULL,
    rev INTEGER NOT NULL,
    state INTEGER NOT NULL,
    removed_at INTEGER,
    PRIMARY KEY (app_id, chat_number, message_number, user, emoji)
) STRICT, WITHOUT ROWID;
CREATE INDEX reactions_by_emoji ON reactions (app_id, chat_number, message_number, state, emoji, user);
CREATE INDEX reactions_by_user ON reactions (user, app_id, state, chat_number, message_number, emoji);
CREATE INDEX reactions_by_removal ON reactions (removed_at);

-- How many live reactions a message has with each emoji, and with the emoji '' how many replies.
CREATE TABLE message_counts (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    message_number INTEGER NOT NULL,
    emoji TEXT NOT NULL,
    n INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number, message_number, emoji)
) STRICT, WITHOUT ROWID;

-- Whether the condition of the edit or delete with this rev held (1) or not (0) when a worker checked it.
CREATE TABLE preconditions (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    rev INTEGER NOT NULL,
    held INTEGER NOT NULL,
    checked_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number, rev)
) STRICT, WITHOUT ROWID;
CREATE INDEX preconditions_by_age ON preconditions (checked_at);

-- Deleted chats that may still have live messages. The purge continues after the message purged_through. mark is
-- random, and changes whenever the purge has to start again.
CREATE TABLE purges (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    purged_through INTEGER NOT NULL,
    mark INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number)
) STRICT, WITHOUT ROWID;

-- When retention looks at a chat next. A chat without retention has a row only for its first day.
CREATE TABLE truncations (
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    due_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, chat_number)
) STRICT, WITHOUT ROWID;
CREATE INDEX truncations_by_time ON truncations (due_at);

-- Rows that belong to something deleted, and are removed page by page from due_at on. kind 0: the members of a
-- chat, 1: its files, reactions, replies and message_counts, 2: the reactions of one message. Only kind 2 has a message_number above 0.
-- kind 3 removes nothing: it makes the chats from chat_number on due in truncations.
CREATE TABLE cleanups (
    app_id INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    message_number INTEGER NOT NULL,
    due_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, kind, chat_number, message_number)
) STRICT, WITHOUT ROWID;
CREATE INDEX cleanups_by_time ON cleanups (due_at);

-- kind: 0 chats of an application (chat_number 0), 1 messages of a chat. The count at any moment is the
-- row here plus the open rows of count_ledger. n: live rows, bytes: the size of their texts and metadata,
-- in kind 0 also that of profiles, and in kind 1 that of the members, reactions and files of the chat.
-- kind 2 is the total of an application (chat_number 0): the sum of n of kind 1, and of bytes of both. It has
-- no rows in count_ledger. kind 3 is the number of members of a chat. It has none either.
CREATE TABLE counts (
    kind INTEGER NOT NULL,
    app_id INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    n INTEGER NOT NULL,
    bytes INTEGER NOT NULL,
    PRIMARY KEY (kind, app_id, chat_number)
) STRICT, WITHOUT ROWID;

-- The writer chooses the id, because AUTO_INCREMENT would repeat its values on each shard.
CREATE TABLE count_ledger (
    app_id INTEGER NOT NULL,
    id INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    n INTEGER NOT NULL,
    bytes INTEGER NOT NULL,
    PRIMARY KEY (app_id, id)
) STRICT, WITHOUT ROWID;
CREATE INDEX count_ledger_by_counted ON count_ledger (app_id, kind, chat_number, n);

-- The users who can access a chat. since is the position in the log at which the user joined.
CREATE TABLE members (
    app_id INTEGER NOT NULL,
    user TEXT NOT NULL,
    chat_number INTEGER NOT NULL,
    since INTEGER NOT NULL,
    role TEXT NOT NULL,
    read_through INTEGER NOT NULL,
    muted INTEGER NOT NULL,
    PRIMARY KEY (app_id, user, chat_number)
) STRICT, WITHOUT ROWID;
CREATE INDEX members_by_chat ON members (app_id, chat_number, user);

-- How users are shown. A user without a profile has no row.
CREATE TABLE profiles (
    app_id INTEGER NOT NULL,
    user TEXT NOT NULL,
    name TEXT,
    image TEXT,
    metadata TEXT,
    PRIMARY KEY (app_id, user)
) STRICT, WITHOUT ROWID;

-- The bytes are in the store for files. state 0: being uploaded, 1: unused, 2: bound to a message that is queued, 3: attached, 4: removed,
-- until its bytes are deleted. description: JSON, as in messages.files. With state 0 and 4 it is NULL, and size is 0.
CREATE TABLE files (
    app_id INTEGER NOT NULL,
    id BLOB NOT NULL,
    chat_number INTEGER NOT NULL,
    uploader TEXT,
    message_uid BLOB,
    description TEXT,
    size INTEGER NOT NULL,
    state INTEGER NOT NULL,
    changed_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, id)
) STRICT, WITHOUT ROWID;
CREATE INDEX files_by_id ON files (id);
CREATE INDEX files_by_chat ON files (app_id, chat_number, state);
CREATE INDEX files_by_uploader ON files (app_id, uploader, state);
CREATE INDEX files_by_message ON files (app_id, message_uid);
CREATE INDEX files_by_time ON files (state, changed_at);

-- What a user has sent up to erased_at is removed. Once that is done, only a keyed hash of the name stays, for 30 days.
CREATE TABLE erasures (
    app_id INTEGER NOT NULL,
    user_hash BLOB NOT NULL,
    user TEXT,
    erased_at INTEGER NOT NULL,
    done_at INTEGER,
    PRIMARY KEY (app_id, user_hash)
) STRICT, WITHOUT ROWID;
CREATE INDEX erasures_by_progress ON erasures (done_at, app_id, erased_at);

-- The position of the last change of each application.
CREATE TABLE feeds (
    app_id INTEGER NOT NULL PRIMARY KEY,
    last INTEGER NOT NULL
) STRICT;

-- The log of changes. A row has those that one transaction made to one application, at the positions first to last.
CREATE TABLE changes (
    app_id INTEGER NOT NULL,
    last INTEGER NOT NULL,
    first INTEGER NOT NULL,
    mark INTEGER NOT NULL,
    noted_at INTEGER NOT NULL,
    items TEXT NOT NULL,
    PRIMARY KEY (app_id, last)
) STRICT, WITHOUT ROWID;
CREATE INDEX changes_by_time ON changes (noted_at);

-- Where the changes of an application are sent. last and mark: the last change that the receiver has accepted. lease rises with
-- each write of the row; until leased_until, only the worker that has set it sends. events: names with spaces between them, or NULL
-- for all. With unread_after_seconds, last is where a step begins, and sent_through the position up to which that is sent.
CREATE TABLE webhooks (
    uid BLOB NOT NULL PRIMARY KEY,
    app_id INTEGER NOT NULL,
    url TEXT NOT NULL,
    secret BLOB NOT NULL,
    old_secret BLOB,
    old_secret_until INTEGER NOT NULL,
    events TEXT,
    unread_after_seconds INTEGER,
    last INTEGER NOT NULL,
    mark INTEGER NOT NULL,
    sent_through INTEGER NOT NULL,
    enabled INTEGER NOT NULL,
    test_requested INTEGER NOT NULL,
    failures INTEGER NOT NULL,
    failing_since INTEGER,
    next_attempt_at INTEGER NOT NULL,
    last_success_at INTEGER,
    last_error TEXT,
    lease INTEGER NOT NULL,
    leased_until INTEGER NOT NULL,
    created_at INTEGER NOT NULL,
    updated_at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX webhooks_by_app ON webhooks (app_id);
CREATE INDEX webhooks_by_attempt ON webhooks (enabled, next_attempt_at);

-- The only source of numbers. kind and chat_number name a scope: 0 the chats of an application (chat_number 0), 1 the messages
-- of a chat, 2 its revisions. hi is the end of the last block given out. raised: how much of restores.raised it contains.
CREATE TABLE sequences (
    app_id INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    hi INTEGER NOT NULL,
    raised INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (app_id, kind, chat_number)
) STRICT, WITHOUT ROWID;

-- A block that did not continue the one before it starts after "at".
CREATE TABLE number_jumps (
    app_id INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    at INTEGER NOT NULL,
    PRIMARY KEY (app_id, kind, chat_number, at)
) STRICT, WITHOUT ROWID;

-- Numbers lo to hi were given and will never be stored.
CREATE TABLE number_gaps (
    app_id INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    lo INTEGER NOT NULL,
    hi INTEGER NOT NULL,
    cause TEXT NOT NULL,
    noted_at INTEGER NOT NULL,
    PRIMARY KEY (app_id, kind, chat_number, lo)
) STRICT, WITHOUT ROWID;

-- How far the gap pass has come: every number up to explained is a row, an alias or a gap. seen is the last number that was
-- assigned at seen_at. Without seen, a seen_at of 0 says that the scope has changed.
CREATE TABLE gap_watermarks (
    app_id INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    chat_number INTEGER NOT NULL,
    explained INTEGER NOT NULL,
    seen INTEGER,
    seen_at INTEGER,
    PRIMARY KEY (app_id, kind, chat_number)
) STRICT, WITHOUT ROWID;
CREATE INDEX gap_watermarks_by_time ON gap_watermarks (seen_at, app_id, kind, chat_number);

-- The position of each sweep: the key of the last row that it has read.
CREATE TABLE sweeps (
    job TEXT NOT NULL,
    position TEXT NOT NULL,
    PRIMARY KEY (job)
) STRICT, WITHOUT ROWID;

-- The next three tables have rows for each partition, which are on the same shard as its applications, and go back with them.
--
-- Each time that the database went back, for each of the 64 possible partitions. raised: by how much this and all earlier ones
-- raise every sequence.
CREATE TABLE restores (
    partition_id INTEGER NOT NULL,
    raised INTEGER NOT NULL,
    restored_at INTEGER NOT NULL,
    PRIMARY KEY (partition_id, raised)
) STRICT, WITHOUT ROWID;

-- The transactions of the last hour that the journal has an entry for. Ids rise with time. A transaction has a row in each
-- partition that it changes; copies says how many those are.
CREATE TABLE commits (
    id BLOB NOT NULL,
    partition_id INTEGER NOT NULL,
    copies INTEGER NOT NULL,
    PRIMARY KEY (id, partition_id)
) STRICT, WITHOUT ROWID;

-- The last entry of the journal that was compared with commits, and which worker does that. partitions: how many there were
-- when the row was written.
CREATE TABLE journal_cursor (
    partition_id INTEGER NOT NULL,
    partitions INTEGER NOT NULL,
    entry_offset INTEGER,
    written_at INTEGER,
    checked_through INTEGER NOT NULL,
    is_replaying INTEGER NOT NULL,
    too_short_at INTEGER NOT NULL,
    lease_holder BLOB NOT NULL,
    leased_until INTEGER NOT NULL,
    PRIMARY KEY (partition_id)
) STRICT, WITHOUT ROWID;
