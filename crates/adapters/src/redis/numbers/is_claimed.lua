-- KEYS: the claims of an application. ARGV: the uid of a claim.
return redis.call('HEXISTS', KEYS[1], ARGV[1])
