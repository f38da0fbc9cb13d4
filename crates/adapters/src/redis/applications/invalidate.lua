-- Removes a cached application and blocks caching it. KEYS: the application. ARGV: for how long, in ms.
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'changing', 1)
redis.call('PEXPIRE', KEYS[1], ARGV[1])
