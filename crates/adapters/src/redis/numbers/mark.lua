-- Records whether a chat exists. Deleted is final. KEYS: the sequences. ARGV: '1' for live, 'd' for deleted or
-- '?' for about to be deleted; how long a deleted chat is remembered, in milliseconds.
-- For a live chat, `x` is '1' and the fencing token, because an older copy of the data may lack the deletion.
-- While a chat is about to be deleted, `x` is '?' and the time until which it counts as live.
local known = redis.call('HMGET', KEYS[1], 'x')[1]
if ARGV[1] == 'd' then
    redis.call('HSET', KEYS[1], 'x', 'd')
    redis.call('PEXPIRE', KEYS[1], ARGV[2])
elseif ARGV[1] == '?' then
    if known ~= 'd' then
        redis.call('HSET', KEYS[1], 'x', '?0')
    end
elseif not known or string.sub(known, 1, 1) == '1' then
    redis.call('HSET', KEYS[1], 'x', '1' .. fencing_token)
elseif string.sub(known, 1, 1) == '?' then
    local time = redis.call('TIME')
    local second = time[1] * 1000 + math.floor(time[2] / 1000) + 1000
    redis.call('HSET', KEYS[1], 'x', string.format('?%.0f', second))
end
