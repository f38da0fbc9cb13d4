-- Caches an application that was read from the store, unless it may have changed since.
-- KEYS: the application. ARGV: the value; fencing token and time in ms that `find.lua` returned before the store
-- was read; how old that time may be; how long to keep the entry.
local time = redis.call('TIME')
local age = time[1] * 1000 + math.floor(time[2] / 1000) - ARGV[3]
if ARGV[2] ~= fencing_token or age < 0 or age > tonumber(ARGV[4]) then
    return 0
end
if redis.call('HEXISTS', KEYS[1], 'changing') == 1 then
    return 0
end
redis.call('HSET', KEYS[1], 'r', fencing_token, 'value', ARGV[1])
redis.call('PEXPIRE', KEYS[1], ARGV[5])
return 1
