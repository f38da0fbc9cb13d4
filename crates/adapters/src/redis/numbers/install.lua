-- Puts a reserved block into use. Must never be sent twice: if Redis was flushed in between, the second
-- run would give the same numbers again.
-- KEYS: the sequences. ARGV: kind of scope, lo, hi, fencing token the block was reserved for.
local sequence = KEYS[1]
local kind, lo, hi, reserved_for = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
if reserved_for ~= fencing_token then
    return 0
end
local fields = redis.call('HMGET', sequence, kind .. 'hi', kind .. 'r', kind .. 'l')
-- Without the lease, the block may have been taken for lost (see `last.lua`).
if fields[2] ~= fencing_token and not fields[3] then
    return 0
end
-- Even an outdated record proves that the numbers up to its `hi` were reserved. The database may have lost that.
if tonumber(lo) < tonumber(fields[1] or 0) then
    return 0
end
if not (fields[2] == fencing_token and lo == fields[1]) then
    redis.call('HSET', sequence, kind .. 'n', lo, kind .. 'r', fencing_token)
end
redis.call('HSET', sequence, kind .. 'hi', hi)
redis.call('HDEL', sequence, kind .. 'l')
return 1
