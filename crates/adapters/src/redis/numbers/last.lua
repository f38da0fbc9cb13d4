-- Returns the last number that this Redis process gave, or nothing if it has no block of its own.
-- KEYS: the sequences. ARGV: kind of scope.
local fields = redis.call('HMGET', KEYS[1], ARGV[1] .. 'n', ARGV[1] .. 'r')
return fields[2] == fencing_token and fields[1]
