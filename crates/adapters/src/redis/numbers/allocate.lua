-- Takes numbers for several requests, one after the other. Returns for each the next numbers of its scope, or why there
-- are none.
-- KEYS: for each request the sequences of a chat, or of an application's chats; then the claims of its application, if
-- it has one.
-- ARGV: an id of this call, size of a block, duration of a lease, how long the publish of a claimed number may take, how
-- long and how many claims are kept; then for each request the kind of scope, how many numbers at most, and the uid and
-- the fingerprint of its claim, or '' twice. A claim takes one number. Times are in milliseconds of this server's clock.
-- A claim is stored under its uid as state (A: confirmed, P: not confirmed), number, time, fingerprint, and id of the call
-- with the place of the request in it. The fields `removed` + 1 to `added` list time and uid of each claim, oldest first.
local call_id, block, lease = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
local publish_time, keep, max_claims = tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6])
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

-- Lua writes large numbers with an exponent.
local function whole(number)
    return string.format('%.0f', number)
end

local function unconfirmed(number, fingerprint, request)
    return table.concat({ 'P', number, whole(now), fingerprint, request }, ' ')
end

-- For each key of claims, how many this call has added.
local added = {}

local function add_claim(claim, record)
    local place = redis.call('HINCRBY', claim.key, 'added', 1)
    redis.call('HSET', claim.key, claim.uid, record, whole(place), whole(now) .. ' ' .. claim.uid)
    added[claim.key] = (added[claim.key] or 0) + 1
end

-- Removes up to `most` claims that are too many or too old.
local function remove_claims(key, most)
    local places = redis.call('HMGET', key, 'removed', 'added')
    local removed, last = tonumber(places[1] or 0), tonumber(places[2])
    for place = removed + 1, math.min(last, removed + most) do
        local since, uid = string.match(redis.call('HMGET', key, whole(place))[1], '^(%d+) (.+)$')
        if last - place < max_claims and since + keep > now then
            break
        end
        redis.call('HDEL', key, whole(place), uid)
        redis.call('HSET', key, 'removed', whole(place))
    end
    redis.call('PEXPIRE', key, keep)
end

-- The result of an earlier request with the same claim, if there was one.
local function claimed(claim, request)
    local record = redis.call('HMGET', claim.key, claim.uid)[1]
    if not record then
        return nil
    end
    local state, number, since, owner, taken_by = string.match(record, '^(%u) (%d+) (%d+) (%x+) (%x+)$')
    if owner ~= claim.fingerprint then
        return 'mismatch'
    end
    if state == 'A' then
        return 'replay ' .. number
    end
    -- The connection was lost, and the client has sent the same call again.
    if taken_by == request then
        return 'given ' .. number .. ' ' .. number
    end
    local left = since + publish_time - now
    -- The clock was set back, so the wait starts again.
    if left > publish_time then
        left = publish_time
        redis.call('HSET', claim.key, claim.uid, unconfirmed(number, owner, taken_by))
    end
    if left > 0 then
        return 'in-flight ' .. whole(left)
    end
    redis.call('HSET', claim.key, claim.uid, unconfirmed(number, owner, request))
    return 'unsettled ' .. number
end

-- Why a chat gets no numbers, if it gets none, by its field `x` (see `mark.lua`).
local function refusal(exists)
    if exists == '1' .. fencing_token then
        return nil
    end
    if exists == 'd' then
        return 'gone'
    end
    local live_until = exists and string.match(exists, '^%?(%d+)$')
    -- More than a second ahead: the clock was set back.
    if not live_until or tonumber(live_until) < now or tonumber(live_until) > now + 1000 then
        return 'no-chat'
    end
end

-- Only one caller at a time reserves a block. A lease that ends later than a new one would was written while the clock was
-- far ahead, and is ignored.
local function may_reserve(sequence, kind, leased)
    if leased and leased > now and leased <= now + lease then
        return false
    end
    redis.call('HSET', sequence, kind .. 'l', whole(now + lease))
    return true
end

local function allocate(sequence, kind, most, claim, request)
    local earlier = claim and claimed(claim, request)
    if earlier then
        return earlier
    end
    local fields = redis.call('HMGET', sequence, 'x', kind .. 'n', kind .. 'hi', kind .. 'r', kind .. 'l')
    local refused = kind ~= 'c' and refusal(fields[1])
    if refused then
        return refused
    end
    local last, hi, leased = tonumber(fields[2]), tonumber(fields[3]), tonumber(fields[5])

    -- The fence: a record that another Redis process wrote may be outdated, so it is not trusted.
    local ours = fields[4] == fencing_token and last and hi
    if not ours or last >= hi then
        if not may_reserve(sequence, kind, leased) then
            return 'wait'
        end
        return 'need ' .. fencing_token .. ' ' .. (fields[3] or 0) .. (ours and ' trusted' or ' fenced')
    end

    local take = math.min(most, hi - last)
    last = redis.call('HINCRBY', sequence, kind .. 'n', take)
    if claim then
        add_claim(claim, unconfirmed(whole(last), claim.fingerprint, request))
    end
    local given = 'given ' .. whole(last - take + 1) .. ' ' .. whole(last)
    if hi - last <= block / 2 and may_reserve(sequence, kind, leased) then
        return given .. ' ' .. fencing_token .. ' ' .. fields[3] .. ' trusted'
    end
    return given
end

local results, key = {}, 1
for first = 7, #ARGV, 4 do
    local kind, most, uid = ARGV[first], tonumber(ARGV[first + 1]), ARGV[first + 2]
    local claim = uid ~= '' and { key = KEYS[key + 1], uid = uid, fingerprint = ARGV[first + 3] }
    local request = string.format('%s%x', call_id, first)
    results[#results + 1] = allocate(KEYS[key], kind, most, claim, request)
    key = key + (claim and 2 or 1)
end
for claims, count in pairs(added) do
    remove_claims(claims, count + 100)
end
return results
