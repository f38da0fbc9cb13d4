-- `fencing_token` changes whenever the data may have been replaced by an older copy: with each start of a Redis process
-- (`run_id`) and each promotion of a replica (`master_replid`). It is read here, because behind a proxy or after a failover
-- the next command may reach another process.
local info = redis.call('INFO', 'server', 'replication')

-- A replica would answer a script that only reads, for example with the last number from before its demotion.
if string.find(info, '\nrole:slave', 1, true) then
    return redis.error_reply('READONLY this node is a replica')
end

-- Half of the 40 random digits. Redis stores a record of numbers in a compact form only if no value is longer than 64 bytes.
local function id(name)
    -- Finding plain text is much faster than matching a pattern.
    local _, last = string.find(info, name, 1, true)
    return string.sub(info, last + 1, last + 20)
end

local fencing_token = id('\nrun_id:') .. id('\nmaster_replid:')
