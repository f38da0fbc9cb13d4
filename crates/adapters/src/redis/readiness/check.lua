-- Returns what prevents this node from assigning numbers, or 'ok'. KEYS: any that this node serves.
local info = redis.pcall('INFO', 'server', 'replication', 'memory')
if type(info) ~= 'string' or not string.find(info, '\nrun_id:%x') or not string.find(info, '\nmaster_replid:%x') then
    return 'no-run-id'
end
local policy = string.match(info, '\nmaxmemory_policy:(%S+)')
if policy and policy ~= 'noeviction' then
    return 'evicts'
end
return 'ok'
