"""The Lua scripts that an import runs at the target. A script is atomic, also across a failover.

A *fenced* script takes a time of the target's clock as its first argument, and does nothing after it. So a
call that was delayed, or that comes from a process that has lost the lease, has no effect.

A *held* deadline is stored with HOLD_MS added, which puts it beyond the year 4000 (deadlines.py).
"""

from hashlib import sha1
from typing import NamedTuple

HOLD_MS = (1 << 46) - (1 << 42)            # the deadline of a hash field must stay below 2^46
HELD_AHEAD_MS_MAX = 30 * 86_400_000        # no deadline further in the future is ever held
LATE, LOST = b"late", b"lost"
EXPIRE_FIELD_IF = b"@expire-field-if"      # key, field, stored deadline, GT or LT
RISK = b"@risk"                            # key, length: KEEP is needed if that string is longer
KEEP = b"@keep"                            # key: restore it if a command of this transaction fails
TRY = b"@try"                              # a command: ignore an error that is due to its words or keys
COST_BYTES_MAX = 4 << 20                   # a script takes no further transaction once it has written so much


class Script(NamedTuple):
    text: str
    sha: str


def script(*parts: str) -> Script:
    text = "".join(parts)
    return Script(text, sha1(text.encode(), usedforsecurity=False).hexdigest())


CLOCK = f"""
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local HOLD = {HOLD_MS}
local function real(stored)
  if stored >= HOLD and stored <= HOLD + now + {HELD_AHEAD_MS_MAX} then return stored - HOLD end
  return stored
end
"""
# The comment lets the target run the scripts of many slots side by side.
FENCE = CLOCK + """-- uses only KEYS
if now > tonumber(ARGV[1]) then return 'late' end
"""

# KEYS: the record. ARGV: owner, milliseconds, number of this call, state or '', and who may have the lease
# now: 'nobody' if there must be no record, 'anybody' whose time is over, or 'me'. Returns 0, the time and
# the owner; or 1, the time, the state, the field `switch`, and the number of the owner's call before.
# The tools of 0.6.0 wait for the verdict of a switch only if the field `verdicts` names the owner.
LEASE = script(CLOCK, """
local record = redis.call('HMGET', KEYS[1], 'owner', 'until', 'call')
local owner, me = record[1], ARGV[1]
if owner ~= me then
  local may_take = (not owner and ARGV[5] == 'nobody')
                   or (owner and ARGV[5] == 'anybody' and now > tonumber(record[2]))
  if not may_take then return {0, now, owner} end
  redis.call('HDEL', KEYS[1], 'switch', 'late')
  redis.call('HSET', KEYS[1], 'verdicts', me)
end
if owner ~= me or tonumber(ARGV[3]) >= tonumber(record[3]) then
  redis.call('HSET', KEYS[1], 'owner', me, 'until', now + ARGV[2], 'call', ARGV[3])
  if ARGV[4] ~= '' then redis.call('HSET', KEYS[1], 'state', ARGV[4]) end
end
local after = redis.call('HMGET', KEYS[1], 'state', 'switch')
return {1, now, after[1], after[2], owner == me and tonumber(record[3]) or 0}
""")

# KEYS: the record. ARGV: a field and its value.
SET_FIELD = script("""
if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('HSET', KEYS[1], ARGV[1], ARGV[2]) end
""")

STRING_BYTES = f"""
local COST_MAX = {COST_BYTES_MAX}
local function string_bytes(key)
  return redis.call('TYPE', key).ok == 'string' and redis.call('STRLEN', key)
end
"""

# What a command has cost beyond its words. A change of a string writes all of it. That counts `repeats` times
# less if this script has changed it before.
COST = STRING_BYTES + """
local REWRITTEN = {SETBIT = 1, SETRANGE = 1, APPEND = 1, BITFIELD = 1, PEXPIREAT = 1, PERSIST = 1, BITOP = 2,
                   COPY = 2, RENAME = 2}
local ITEM_BYTES, COLLECTION_BYTES, counted = 64, 65536, {}
local function cost_of(name, at, reply, repeats)
  if REWRITTEN[name] then
    local key = ARGV[at + REWRITTEN[name]]
    local size, before = string_bytes(key), counted[key] or 0
    counted[key] = size
    if size then return math.max(size - before, size / repeats) end
    return REWRITTEN[name] == 2 and COLLECTION_BYTES or 0
  end
  local stores = type(reply) == 'number' and (name == 'SORT' or string.sub(name, -5) == 'STORE')
  return stores and reply * ITEM_BYTES or 0
end
"""

# A script's error undoes nothing. `kept` has the old values of a transaction that is at risk, or is nil.
UNDO = """
local kept
local function keep(key)
  local payload = redis.pcall('DUMP', key)
  if type(payload) == 'table' then
    kept = nil
  else
    kept[key] = {payload, math.max(redis.call('PEXPIRETIME', key), 0)}
  end
end
local function undo()
  for key, old in pairs(kept) do
    local reply = old[1] and redis.pcall('RESTORE', key, old[2], old[1], 'REPLACE', 'ABSTTL')
                  or redis.pcall('DEL', key)
    if type(reply) == 'table' and reply.err then return false end
  end
  return true
end
"""

# KEYS: the marker, and the keys of the commands. ARGV: the fence, the least position that the marker must
# have, `repeats` for the costs, and then each command as its position, the number of its words, and those.
# Position 0 is always run. A negative number of words continues a transaction.
# Returns how many commands of whole transactions are done. If one has failed, also its index, 1 if a part of
# its transaction stays applied, and its error. The marker is -1 meanwhile, so it is noticed if the script
# itself fails halfway.
APPLY = script(FENCE, COST, UNDO, """
local function expire_field_if(key, field, stored, condition)
  local times = redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, field)
  if times.err then return times end
  local old, new = real(times[1]), real(tonumber(stored))
  if (condition == 'GT' and old >= 0 and new > old) or (condition == 'LT' and (old == -1 or new < old)) then
    return redis.pcall('HPEXPIREAT', key, stored, 'FIELDS', 1, field)
  end
end
local function is_due_to_data(error)
  return string.find(error, '^ERR ') or string.find(error, '^WRONGTYPE ')
end
local done = redis.call('GET', KEYS[1]) or '0'
local skipped, repeats = tonumber(done), tonumber(ARGV[3])
if skipped < tonumber(ARGV[2]) then return 'lost' end
local at, index, cost, is_marked, result, first, done_before, is_begun = 4, 0, 0, false
while at <= #ARGV do
  local position, count, name = tonumber(ARGV[at]), tonumber(ARGV[at + 1]), string.upper(ARGV[at + 2])
  local last, is_due, reply = at + 1 + math.abs(count), position == 0 or position > skipped
  if count > 0 then
    if cost >= COST_MAX then break end
    first, done_before, is_begun, kept = index, done, false, nil
  end
  if name == '@RISK' then
    if is_due and (string_bytes(ARGV[at + 3]) or 0) > tonumber(ARGV[last]) then kept = {} end
  elseif name == '@KEEP' then
    if kept then keep(ARGV[last]) end
  elseif is_due then
    if position > 0 and not is_marked then
      redis.call('SET', KEYS[1], '-1')
      is_marked = true
    end
    local may_fail = name == '@TRY'
    local name_at = may_fail and at + 3 or at + 2
    if may_fail then name = string.upper(ARGV[name_at]) end
    if name == '@EXPIRE-FIELD-IF' then
      reply = expire_field_if(unpack(ARGV, name_at + 1, last))
    else
      reply = redis.pcall(unpack(ARGV, name_at, last))
    end
    if type(reply) == 'table' and reply.err and not (may_fail and is_due_to_data(reply.err)) then
      if is_begun and kept and undo() then done, is_begun = done_before, false end
      result = {first, index, is_begun and 1 or 0, reply.err}
      break
    end
    cost, is_begun = cost + cost_of(name, name_at, reply, repeats), true
    if position > 0 then done = ARGV[at] end
  else
    is_begun = true
  end
  at, index = last + 1, index + 1
end
if is_marked then redis.call('SET', KEYS[1], done) end
return result or {index}
""")

# KEYS: a marker, which is not used, and one key for each deadline. ARGV: the fence, two times, and for each
# deadline '' if it is the key's, or '+' and a field. Those from the first time to before the second are held,
# and all others are released. Returns for each the real deadline, or -1 if there is none any more.
# It ends early when it has written enough.
SETTLE = script(FENCE, STRING_BYTES, """
local from, before, deadlines, cost = tonumber(ARGV[2]), tonumber(ARGV[3]), {}, 0
for at = 2, #KEYS do
  if cost >= COST_MAX then break end
  local key, is_field, field, stored = KEYS[at], ARGV[at + 2] ~= '', string.sub(ARGV[at + 2], 2)
  if is_field then
    stored = redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, field)[1] or -1
  else
    stored = redis.call('PEXPIRETIME', key)
  end
  local deadline = real(stored)
  if deadline < 0 or deadline >= HOLD then
    deadline = -1
  else
    local is_held = deadline < before and (is_field or deadline >= from)
    local wanted = is_held and deadline + HOLD or deadline
    if wanted ~= stored and is_field then
      redis.call('HPEXPIREAT', key, wanted, 'FIELDS', 1, field)
    elseif wanted ~= stored then
      cost = cost + (string_bytes(key) or 0)
      redis.call('PEXPIREAT', key, wanted)
    end
    if not is_held and deadline <= now then deadline = -1 end
  end
  deadlines[at - 1] = deadline
end
return deadlines
""")

# These surround a script that a source before Redis 7 has replicated as it is. Such a script may not write
# after TTL, so held deadlines do not change its effect. Those that it sets are held when it ends. Returns the
# keys that it may have given one and the words of its calls, or an error if it used what the target cannot
# repeat. Words that are too long for a key are cut. Its own errors have happened at the source too.
BEFORE_VERBATIM = CLOCK + """
local server, touched, calls, problem = redis, {}, {}, nil
local SETS = {set = 1, setex = 1, psetex = 1, getex = 1, expire = 1, pexpire = 1, expireat = 1, pexpireat = 1,
              restore = 1, rename = 2, renamenx = 2, copy = 2}
local UNSUPPORTED = {select = true, move = true, swapdb = true, flushdb = true, flushall = true}
local function wrapped(must_raise)
  return function(name, ...)
    name = string.lower(name)
    if UNSUPPORTED[name] then
      problem = 'it calls ' .. name
      error(problem)
    end
    if SETS[name] then touched[#touched + 1] = (select(SETS[name], ...)) end
    local words = {name, ...}
    for at, word in ipairs(words) do words[at] = string.sub(tostring(word), 1, 65536) end
    calls[#calls + 1] = words
    local reply = server.pcall(name, ...)
    if type(reply) == 'table' and reply.err then
      for _, limit in ipairs({'slot', 'max%-', 'non local key', 'MISCONF', 'OOM'}) do
        if string.find(reply.err, limit) then problem = reply.err end
      end
      if must_raise then error(reply) end
    end
    return reply
  end
end
local redis = setmetatable({call = wrapped(true), pcall = wrapped(false)}, {__index = server})
pcall(function()
"""
AFTER_VERBATIM = """
end)
if problem then return server.error_reply('ERR ' .. problem) end
for at, key in ipairs(touched) do
  local stored = server.call('PEXPIRETIME', key)
  if stored > 0 and stored < now + 86400000 then server.call('PEXPIREAT', key, stored + HOLD) end
  touched[at] = tostring(key)
end
return {touched, calls}
"""
