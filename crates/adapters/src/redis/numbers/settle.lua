-- Records how the publishes of claims ended. KEYS: the claims. ARGV: for each, 'A' for confirmed or 'P' for refused, and its
-- number.
local function settle(claim, outcome, published)
    local record = redis.call('GET', claim) or ''
    local state, number, fingerprint = string.match(record, '^(%u) (%d+) %d+ (%x+)')
    -- If this server has lost the claim, a repetition has got another number, whose publish may still fail.
    if number ~= published then
        return
    end
    if outcome == 'A' then
        redis.call('SET', claim, 'A' .. string.sub(record, 2), 'KEEPTTL')
    elseif state == 'P' then
        -- Time 0: the deadline of the publish has passed, so a retry gets the same number without waiting. The id of the
        -- call goes too, because that retry is another one.
        redis.call('SET', claim, 'P ' .. number .. ' 0 ' .. fingerprint .. ' 0', 'KEEPTTL')
    end
end

for i, claim in ipairs(KEYS) do
    settle(claim, ARGV[2 * i - 1], ARGV[2 * i])
end
