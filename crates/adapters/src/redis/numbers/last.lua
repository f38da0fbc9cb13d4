-- Returns for each scope the last number that this Redis process gave, or nothing if it has no block of its own.
-- KEYS: the sequences. ARGV: '1' if the caller will record missing numbers as gaps, then the kind of each scope.
local is_for_gaps = ARGV[1] == '1'
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local last = {}
for index, key in ipairs(KEYS) do
    local kind = ARGV[index + 1]
    local fields = redis.call('HMGET', key, kind .. 'n', kind .. 'r', kind .. 'l')
    last[index] = fields[2] == fencing_token and fields[1]
    -- A block may be reserved and not installed yet. Either it does not count as given, or it is never installed.
    if is_for_gaps and not last[index] and fields[3] then
        if tonumber(fields[3]) > now then
            last[index] = '0'
        else
            redis.call('HDEL', key, kind .. 'l')
        end
    end
end
return last
