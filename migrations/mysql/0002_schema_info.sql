-- One row: the schema's version, and the lowest version of a program that can still use it. A migration
-- that only adds leaves readable_from as it is; one that takes away sets it to the first version whose
-- program does without.

CREATE TABLE IF NOT EXISTS schema_info (
    version BIGINT NOT NULL PRIMARY KEY,
    readable_from BIGINT NOT NULL
) ENGINE = InnoDB;
DELETE FROM schema_info;
INSERT INTO schema_info (version, readable_from) VALUES (2, 1);

-- At most one row: the ChatSystem that uses this database, as namespace/name.

CREATE TABLE IF NOT EXISTS owner (
    name VARCHAR(320) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY
) ENGINE = InnoDB;

-- One row, which the program that migrates adds: the random id of this system. Keys in Redis, indices and messages
-- in RabbitMQ carry it.

CREATE TABLE IF NOT EXISTS system_id (
    id VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY
) ENGINE = InnoDB;
