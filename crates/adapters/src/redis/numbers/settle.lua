-- Records how the publishes of claims ended. KEYS: for each claim, those of its application. ARGV: for each, its uid, 'A' for
-- confirmed or 'P' for refused, and its number.
local function settle(key, uid, outcome, published)
    local record = redis.call('HMGET', key, uid)[1] or ''
    local state, number, fingerprint = string.match(record, '^(%u) (%d+) %d+ (%x+)')
    -- If this server has lost the claim, a repetition has got another number, whose publish may still fail.
    if number ~= published then
        return
    end
    if outcome == 'A' then
        redis.call('HSET', key, uid, 'A' .. string.sub(record, 2))
    elseif state == 'P' then
        -- Time 0: the deadline of the publish has passed, so a retry gets the same number without waiting. The id of the
        -- call goes too, because that retry is another one.
        redis.call('HSET', key, uid, 'P ' .. number .. ' 0 ' .. fingerprint .. ' 0')
    end
end

for i, key in ipairs(KEYS) do
    settle(key, ARGV[3 * i - 2], ARGV[3 * i - 1], ARGV[3 * i])
end
