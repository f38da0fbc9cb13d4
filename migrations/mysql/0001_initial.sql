-- The same tables as in migrations/sqlite, in the words of MySQL 8 and MariaDB 10.6. Tokens and
-- keys are ascii_bin, text is utf8mb4_bin. That pads the shorter text with spaces, so text that statements compare has a
-- collation without padding, which each server names differently. state: 0 live, 1 deleted. Times are
-- milliseconds since 1970. A row of chats or messages without a uid is a stub: something about it came
-- before its create. A row of messages with alias_of is a second number of the message with that number.
--
-- Each of these statements commits by itself, and any of them may be the last one before a kill: all can be
-- carried out again.

-- state is 2 once all other rows of a deleted application are removed. erased_at rises with each erasure, to at least its own.
CREATE TABLE IF NOT EXISTS applications (
    app_id BIGINT NOT NULL PRIMARY KEY,
    token VARCHAR(26) CHARACTER SET ascii COLLATE ascii_bin NOT NULL UNIQUE,
    name VARCHAR(200) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
    quota_chats BIGINT,
    quota_messages BIGINT,
    quota_bytes BIGINT,
    rate_limit VARCHAR(100) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT 'off',
    retention_days BIGINT,
    erased_at BIGINT NOT NULL DEFAULT 0,
    idem_salt BINARY(32) NOT NULL,
    idem_key VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin UNIQUE,
    idem_fingerprint BINARY(16),
    state SMALLINT NOT NULL,
    created_at BIGINT NOT NULL,
    updated_at BIGINT NOT NULL,
    KEY applications_by_age (state, created_at, app_id)
) ENGINE = InnoDB;

CREATE TABLE IF NOT EXISTS api_keys (
    key_id VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    app_id BIGINT NOT NULL,
    hash BINARY(32) NOT NULL,
    access VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    created_at BIGINT NOT NULL,
    expires_at BIGINT,
    revoked_at BIGINT,
    KEY api_keys_by_app (app_id),
    KEY api_keys_by_expiry (expires_at),
    KEY api_keys_by_revocation (revoked_at)
) ENGINE = InnoDB;

-- Normally, each uid has one chat. Only after a restore can a repeated create get a second number and chat.
-- external_key is "key" in the API. A stub with one binds it to its number before the create is published.
CREATE TABLE IF NOT EXISTS chats (
    app_id BIGINT NOT NULL,
    number BIGINT NOT NULL,
    uid BINARY(16),
    fingerprint BINARY(16),
    external_key VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */,
    name VARCHAR(200) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    name_rev BIGINT NOT NULL,
    metadata MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    metadata_rev BIGINT NOT NULL,
    hide_members SMALLINT NOT NULL DEFAULT 0,
    retention_days BIGINT,
    retention_rev BIGINT NOT NULL DEFAULT 0,
    truncated_through BIGINT NOT NULL DEFAULT 0,
    state SMALLINT NOT NULL,
    rev BIGINT NOT NULL,
    created_at BIGINT NOT NULL,
    updated_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, number),
    KEY chats_by_state (state, app_id, number),
    KEY chats_by_uid (uid),
    UNIQUE KEY chats_by_external_key (app_id, external_key)
) ENGINE = InnoDB;

-- Chat creates with an Idempotency-Key, bound to their number before they are published.
CREATE TABLE IF NOT EXISTS chat_keys (
    uid BINARY(16) NOT NULL PRIMARY KEY,
    app_id BIGINT NOT NULL,
    number BIGINT NOT NULL,
    fingerprint BINARY(16),
    KEY chat_keys_by_number (app_id, number)
) ENGINE = InnoDB;

-- No other index begins with app_id: MySQL would then read pages of a chat from its first message on.
CREATE TABLE IF NOT EXISTS messages (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    number BIGINT NOT NULL,
    alias_of BIGINT,
    uid BINARY(16),
    fingerprint BINARY(16),
    author VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */,
    content MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    content_rev BIGINT NOT NULL,
    backend_rev BIGINT NOT NULL DEFAULT 0,
    metadata MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    metadata_rev BIGINT NOT NULL,
    reply_to BIGINT,
    files TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    state SMALLINT NOT NULL,
    rev BIGINT NOT NULL,
    created_at BIGINT NOT NULL,
    accepted_at BIGINT NOT NULL,
    stored_at BIGINT NOT NULL,
    updated_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number, number),
    UNIQUE KEY messages_by_uid (uid, app_id),
    KEY messages_by_author (author, app_id, chat_number, number)
) ENGINE = InnoDB;

-- When each live chat was last active: the highest created_at of its messages, or without any its own. last_number: its highest
-- message, or 0. Deleted messages count for both.
CREATE TABLE IF NOT EXISTS activity (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    last_number BIGINT NOT NULL,
    active_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number),
    KEY activity_by_time (app_id, active_at, chat_number)
) ENGINE = InnoDB;

-- The live messages that reply to another one. An index on messages would cost every message.
CREATE TABLE IF NOT EXISTS replies (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    reply_to BIGINT NOT NULL,
    number BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number, reply_to, number)
) ENGINE = InnoDB;

-- The highest rev wins. A removed reaction keeps its row for 30 days, against an older command that arrives late.
CREATE TABLE IF NOT EXISTS reactions (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    message_number BIGINT NOT NULL,
    user VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */ NOT NULL,
    emoji VARCHAR(32) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */ NOT NULL,
    rev BIGINT NOT NULL,
    state SMALLINT NOT NULL,
    removed_at BIGINT,
    PRIMARY KEY (app_id, chat_number, message_number, user, emoji),
    KEY reactions_by_emoji (app_id, chat_number, message_number, state, emoji, user),
    KEY reactions_by_user (user, app_id, state, chat_number, message_number, emoji),
    KEY reactions_by_removal (removed_at)
) ENGINE = InnoDB;

-- How many live reactions a message has with each emoji, and with the emoji '' how many replies.
CREATE TABLE IF NOT EXISTS message_counts (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    message_number BIGINT NOT NULL,
    emoji VARCHAR(32) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */ NOT NULL,
    n BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number, message_number, emoji)
) ENGINE = InnoDB;

-- Whether the condition of the edit or delete with this rev held (1) or not (0) when a worker checked it.
CREATE TABLE IF NOT EXISTS preconditions (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    rev BIGINT NOT NULL,
    held SMALLINT NOT NULL,
    checked_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number, rev),
    KEY preconditions_by_age (checked_at)
) ENGINE = InnoDB;

-- Deleted chats that may still have live messages. The purge continues after the message purged_through. mark is
-- random, and changes whenever the purge has to start again.
CREATE TABLE IF NOT EXISTS purges (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    purged_through BIGINT NOT NULL,
    mark BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number)
) ENGINE = InnoDB;

-- When retention looks at a chat next. A chat without retention has a row only for its first day.
CREATE TABLE IF NOT EXISTS truncations (
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    due_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, chat_number),
    KEY truncations_by_time (due_at)
) ENGINE = InnoDB;

-- Rows that belong to something deleted, and are removed page by page from due_at on. kind 0: the members of a
-- chat, 1: its files, reactions, replies and message_counts, 2: the reactions of one message. Only kind 2 has a message_number above 0.
-- kind 3 removes nothing: it makes the chats from chat_number on due in truncations.
CREATE TABLE IF NOT EXISTS cleanups (
    app_id BIGINT NOT NULL,
    kind SMALLINT NOT NULL,
    chat_number BIGINT NOT NULL,
    message_number BIGINT NOT NULL,
    due_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, kind, chat_number, message_number),
    KEY cleanups_by_time (due_at)
) ENGINE = InnoDB;

-- kind: 0 chats of an application (chat_number 0), 1 messages of a chat. The count at any moment is the
-- row here plus the open rows of count_ledger. n: live rows, bytes: the size of their texts and metadata,
-- in kind 0 also that of profiles, and in kind 1 that of the members, reactions and files of the chat.
-- kind 2 is the total of an application (chat_number 0): the sum of n of kind 1, and of bytes of both. It has
-- no rows in count_ledger. kind 3 is the number of members of a chat. It has none either.
CREATE TABLE IF NOT EXISTS counts (
    kind SMALLINT NOT NULL,
    app_id BIGINT NOT NULL,
    chat_number BIGINT NOT NULL,
    n BIGINT NOT NULL,
    bytes BIGINT NOT NULL,
    PRIMARY KEY (kind, app_id, chat_number)
) ENGINE = InnoDB;

-- The writer chooses the id, because AUTO_INCREMENT would repeat its values on each shard.
CREATE TABLE IF NOT EXISTS count_ledger (
    app_id BIGINT NOT NULL,
    id BIGINT NOT NULL,
    kind SMALLINT NOT NULL,
    chat_number BIGINT NOT NULL,
    n BIGINT NOT NULL,
    bytes BIGINT NOT NULL,
    PRIMARY KEY (app_id, id),
    KEY count_ledger_by_counted (app_id, kind, chat_number, n)
) ENGINE = InnoDB;

-- The users who can access a chat. since is the position in the log at which the user joined.
CREATE TABLE IF NOT EXISTS members (
    app_id BIGINT NOT NULL,
    user VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */ NOT NULL,
    chat_number BIGINT NOT NULL,
    since BIGINT NOT NULL,
    role VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    read_through BIGINT NOT NULL,
    muted SMALLINT NOT NULL,
    PRIMARY KEY (app_id, user, chat_number),
    KEY members_by_chat (app_id, chat_number, user)
) ENGINE = InnoDB;

-- How users are shown. A user without a profile has no row.
CREATE TABLE IF NOT EXISTS profiles (
    app_id BIGINT NOT NULL,
    user VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */ NOT NULL,
    name VARCHAR(200) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    image TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    metadata MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    PRIMARY KEY (app_id, user)
) ENGINE = InnoDB;

-- The bytes are in the store for files. state 0: being uploaded, 1: unused, 2: bound to a message that is queued, 3: attached, 4: removed,
-- until its bytes are deleted. description: JSON, as in messages.files. With state 0 and 4 it is NULL, and size is 0.
CREATE TABLE IF NOT EXISTS files (
    app_id BIGINT NOT NULL,
    id BINARY(16) NOT NULL,
    chat_number BIGINT NOT NULL,
    uploader VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */,
    message_uid BINARY(16),
    description TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    size BIGINT NOT NULL,
    state SMALLINT NOT NULL,
    changed_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, id),
    KEY files_by_id (id),
    KEY files_by_chat (app_id, chat_number, state),
    KEY files_by_uploader (app_id, uploader, state),
    KEY files_by_message (app_id, message_uid),
    KEY files_by_time (state, changed_at)
) ENGINE = InnoDB;

-- What a user has sent up to erased_at is removed. Once that is done, only a keyed hash of the name stays, for 30 days.
CREATE TABLE IF NOT EXISTS erasures (
    app_id BIGINT NOT NULL,
    user_hash BINARY(32) NOT NULL,
    user VARCHAR(200) CHARACTER SET utf8mb4 COLLATE /*!80017 utf8mb4_0900_bin */ /*M! utf8mb4_nopad_bin */,
    erased_at BIGINT NOT NULL,
    done_at BIGINT,
    PRIMARY KEY (app_id, user_hash),
    KEY erasures_by_progress (done_at, app_id, erased_at)
) ENGINE = InnoDB;

-- The position of the last change of each application.
CREATE TABLE IF NOT EXISTS feeds (
    app_id BIGINT NOT NULL PRIMARY KEY,
    last BIGINT NOT NULL
) ENGINE = InnoDB;

-- The log of changes. A row has those that one transaction made to one application, at the positions first to last.
CREATE TABLE IF NOT EXISTS changes (
    app_id BIGINT NOT NULL,
    last BIGINT NOT NULL,
    first BIGINT NOT NULL,
    mark BIGINT NOT NULL,
    noted_at BIGINT NOT NULL,
    items MEDIUMTEXT CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    PRIMARY KEY (app_id, last),
    KEY changes_by_time (noted_at)
) ENGINE = InnoDB;

-- Where the changes of an application are sent. last and mark: the last change that the receiver has accepted. lease rises with
-- each write of the row; until leased_until, only the worker that has set it sends. events: names with spaces between them, or NULL
-- for all. With unread_after_seconds, last is where a step begins, and sent_through the position up to which that is sent.
CREATE TABLE IF NOT EXISTS webhooks (
    uid BINARY(16) NOT NULL PRIMARY KEY,
    app_id BIGINT NOT NULL,
    url VARCHAR(2000) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    secret BINARY(32) NOT NULL,
    old_secret BINARY(32),
    old_secret_until BIGINT NOT NULL,
    events VARCHAR(500) CHARACTER SET ascii COLLATE ascii_bin,
    unread_after_seconds BIGINT,
    last BIGINT NOT NULL,
    mark BIGINT NOT NULL,
    sent_through BIGINT NOT NULL,
    enabled SMALLINT NOT NULL,
    test_requested SMALLINT NOT NULL,
    failures BIGINT NOT NULL,
    failing_since BIGINT,
    next_attempt_at BIGINT NOT NULL,
    last_success_at BIGINT,
    last_error VARCHAR(500) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
    lease BIGINT NOT NULL,
    leased_until BIGINT NOT NULL,
    created_at BIGINT NOT NULL,
    updated_at BIGINT NOT NULL,
    KEY webhooks_by_app (app_id),
    KEY webhooks_by_attempt (enabled, next_attempt_at)
) ENGINE = InnoDB;

-- The only source of numbers. kind and chat_number name a scope: 0 the chats of an application (chat_number 0), 1 the messages
-- of a chat, 2 its revisions. hi is the end of the last block given out. raised: how much of restores.raised it contains.
CREATE TABLE IF NOT EXISTS sequences (
    app_id BIGINT NOT NULL,
    kind SMALLINT NOT NULL,
    chat_number BIGINT NOT NULL,
    hi BIGINT NOT NULL,
    raised BIGINT NOT NULL DEFAULT 0,
    PRIMARY KEY (app_id, kind, chat_number)
) ENGINE = InnoDB;

-- A block that did not continue the one before it starts after "at".
CREATE TABLE IF NOT EXISTS number_jumps (
    app_id BIGINT NOT NULL,
    kind SMALLINT NOT NULL,
    chat_number BIGINT NOT NULL,
    at BIGINT NOT NULL,
    PRIMARY KEY (app_id, kind, chat_number, at)
) ENGINE = InnoDB;

-- Numbers lo to hi were given and will never be stored.
CREATE TABLE IF NOT EXISTS number_gaps (
    app_id BIGINT NOT NULL,
    kind SMALLINT NOT NULL,
    chat_number BIGINT NOT NULL,
    lo BIGINT NOT NULL,
    hi BIGINT NOT NULL,
    cause VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    noted_at BIGINT NOT NULL,
    PRIMARY KEY (app_id, kind, chat_number, lo)
) ENGINE = InnoDB;

-- How far the gap pass has come: every number up to explained is a row, an alias or a gap. seen is the last number that was
-- assigned at seen_at. Without seen, a seen_at of 0 says that the scope has changed.
CREATE TABLE IF NOT EXISTS gap_watermarks (
    app_id BIGINT NOT NULL,
    kind SMALLINT NOT NULL,
    chat_number BIGINT NOT NULL,
    explained BIGINT NOT NULL,
    seen BIGINT,
    seen_at BIGINT,
    PRIMARY KEY (app_id, kind, chat_number),
    KEY gap_watermarks_by_time (seen_at, app_id, kind, chat_number)
) ENGINE = InnoDB;

-- The position of each sweep: the key of the last row that it has read.
CREATE TABLE IF NOT EXISTS sweeps (
    job VARCHAR(32) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    position VARCHAR(100) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    PRIMARY KEY (job)
) ENGINE = InnoDB;

-- The next three tables have rows for each partition, which are on the same shard as its applications, and go back with them.
--
-- Each time that the database went back, for each of the 64 possible partitions. raised: by how much this and all earlier ones
-- raise every sequence.
CREATE TABLE IF NOT EXISTS restores (
    partition_id BIGINT NOT NULL,
    raised BIGINT NOT NULL,
    restored_at BIGINT NOT NULL,
    PRIMARY KEY (partition_id, raised)
) ENGINE = InnoDB;

-- The transactions of the last hour that the journal has an entry for. Ids rise with time. A transaction has a row in each
-- partition that it changes; copies says how many those are.
CREATE TABLE IF NOT EXISTS commits (
    id BINARY(16) NOT NULL,
    partition_id BIGINT NOT NULL,
    copies BIGINT NOT NULL,
    PRIMARY KEY (id, partition_id)
) ENGINE = InnoDB;

-- The last entry of the journal that was compared with commits, and which worker does that. partitions: how many there were
-- when the row was written.
CREATE TABLE IF NOT EXISTS journal_cursor (
    partition_id BIGINT NOT NULL,
    partitions BIGINT NOT NULL,
    entry_offset BIGINT,
    written_at BIGINT,
    checked_through BIGINT NOT NULL,
    is_replaying SMALLINT NOT NULL,
    too_short_at BIGINT NOT NULL,
    lease_holder BINARY(16) NOT NULL,
    leased_until BIGINT NOT NULL,
    PRIMARY KEY (partition_id)
) ENGINE = InnoDB;
