-- Puts a reserved block into use. Must never be sent twice: if Redis was flushed in between, the second
-- run would give the same numbers again.
-- KEYS: the sequences. ARGV: kind of scope, lo, hi, fencing token the block was reserved for.
local sequence = KEYS[1]
local kind, lo, hi, reserved_for = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
if reserved_for ~= fencing_token then
    return 0
end
local fields = redis.call('HMGET', sequence, kind .. 'hi', kind .. 'r')
local ours = fields[2] == fencing_token
if ours and tonumber(lo) < tonumber(fields[1]) then
    return 0
end
if not (ours and lo == fields[1]) then
    redis.call('HSET', sequence, kind .. 'n', lo, kind .. 'r', fencing_token)
end
redis.call('HSET', sequence, kind .. 'hi', hi)
redis.call('HDEL', sequence, kind .. 'l')
return 1
