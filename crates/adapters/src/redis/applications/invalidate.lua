-- Removes a cached application and blocks caching it. KEYS: the application. ARGV: for how long, in ms.
-- The key is not deleted first: while its slot moves to another node, it could not be created again here.
redis.call('HSET', KEYS[1], 'changing', 1)
redis.call('HDEL', KEYS[1], 'r', 'value')
redis.call('PEXPIRE', KEYS[1], ARGV[1])
