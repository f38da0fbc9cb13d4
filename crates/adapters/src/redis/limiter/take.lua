-- Counts requests against rate limit buckets. The requests of a group share their buckets. Each counts against one bucket
-- after the other, up to the first that refuses it. Decides the same as `model::rates::take`, in whole microseconds.
-- KEYS: the buckets of all groups. ARGV: for each group the time in microseconds, or empty to use this server's clock;
-- the number of requests; the number of buckets; then interval and burst of each bucket, and how many requests it has
-- allowed that were not counted here.
-- Returns for each group, request and bucket: whether it allows the request, and how many microseconds it takes to empty.
local time = redis.call('TIME')
local server_now = time[1] * 1000000 + time[2]

local function take(bucket, now)
    local after = bucket.empty_at + bucket.interval
    local allowed = after - now <= bucket.interval * bucket.burst
    if allowed then
        bucket.empty_at, bucket.changed = after, true
    end
    return allowed, { allowed and 1 or 0, bucket.empty_at - now }
end

local function take_each(buckets, requests, now)
    local verdicts = {}
    for request = 1, requests do
        local verdict = {}
        for i, bucket in ipairs(buckets) do
            local allowed
            allowed, verdict[i] = take(bucket, now)
            if not allowed then
                break
            end
        end
        verdicts[request] = verdict
    end
    for _, bucket in ipairs(buckets) do
        if bucket.changed then
            -- By then the bucket is empty, which is the same as no bucket. Ten seconds more in case the clock is set back.
            local keep = math.ceil(math.max(bucket.empty_at - now, 0) / 1000) + 10000
            redis.call('SET', bucket.key, string.format('%.0f', bucket.empty_at), 'PX', keep)
        end
    end
    return verdicts
end

local results, key, argument = {}, 1, 1
while argument <= #ARGV do
    local now = tonumber(ARGV[argument]) or server_now
    local requests, count = tonumber(ARGV[argument + 1]), tonumber(ARGV[argument + 2])
    argument = argument + 3
    local buckets = {}
    for i = 1, count do
        local interval, burst = tonumber(ARGV[argument]), tonumber(ARGV[argument + 1])
        local uncounted = tonumber(ARGV[argument + 2])
        local stored = tonumber(redis.call('GET', KEYS[key]) or 0)
        if stored < now or stored - now > 2 * interval * burst then
            stored = now
        end
        local empty_at = stored + uncounted * interval
        buckets[i] = { key = KEYS[key], interval = interval, burst = burst, empty_at = empty_at, changed = uncounted > 0 }
        key, argument = key + 1, argument + 3
    end
    results[#results + 1] = take_each(buckets, requests, now)
end
return results
