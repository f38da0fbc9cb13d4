-- Returns the fencing token and the time in ms of this Redis process, then each cached application, or an empty string if
-- this process has not cached it. KEYS: the applications.
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local values = {}
for i, key in ipairs(KEYS) do
    local entry = redis.call('HMGET', key, 'r', 'value')
    values[i] = entry[1] == fencing_token and entry[2] or ''
end
return { fencing_token, now, values }
