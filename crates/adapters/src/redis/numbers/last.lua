-- Returns for each scope the last number that this Redis process gave, or nothing if it has no block of its own.
-- KEYS: the sequences. ARGV: the kind of each scope.
local last = {}
for index, key in ipairs(KEYS) do
    local fields = redis.call('HMGET', key, ARGV[index] .. 'n', ARGV[index] .. 'r')
    last[index] = fields[2] == fencing_token and fields[1]
end
return last
