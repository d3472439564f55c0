"""Scripts whose later calls depend on earlier replies, in Lua and as functions of a model.Database.

A script runs the lines of its ARGV. A line is a command, or a *program* that replies with the replies to all
its calls. So the checker sees what a script has read, and can also run one whose outcome is unknown.

    TRANSFER K L N      move an amount from an account that is not overdrawn to another, by GET and SET
    CARRY K L V         give L the value of K with a suffix, or create K
    DRAIN K L           pop a few elements of K until there is none, and push each to L
    HMOVE K L M         move a field, if it is there
    TOGGLE K L M        move a member, or add it to K
    ZMOVE K L           move the member with the lowest score
    FOLLOW a | b | c    the reply to the command `a` points at the next one: `b` if it is even, and else `c`
"""

from itertools import groupby

LUA = """
local made
local function call(...)
  made[#made + 1] = redis.pcall(...)
  return made[#made]
end
local function is_text(reply) return type(reply) == 'string' end
local programs = {}
function programs.TRANSFER(K, L, N)
  local balance = tonumber(call('GET', K) or 0)
  if balance >= 0 then
    call('SET', K, balance - N)
    call('SET', L, (call('GET', L) or 0) + N)
  end
end
function programs.CARRY(K, L, V)
  local value = call('GET', K)
  if value then call('SET', L, value .. V) else call('SET', K, V) end
end
function programs.DRAIN(K, L)
  for _ = 1, 4 do
    local element = call('LPOP', K)
    if not is_text(element) then break end
    call('RPUSH', L, element)
  end
end
function programs.HMOVE(K, L, M)
  local value = call('HGET', K, M)
  if is_text(value) then
    call('HDEL', K, M)
    call('HSET', L, M, value)
  end
end
function programs.TOGGLE(K, L, M)
  call('SADD', call('SREM', K, M) == 1 and L or K, M)
end
function programs.ZMOVE(K, L)
  local popped = call('ZPOPMIN', K, 1)
  if popped[1] then call('ZADD', L, popped[2], popped[1]) end
end
local function words_of(line)
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  return unpack(words)
end
function programs.FOLLOW(...)
  local pointer, even, odd = table.concat({...}, ' '):match('(.*)|(.*)|(.*)')
  local reply = call(words_of(pointer))
  local number = is_text(reply) and reply:byte(-1) or tonumber(reply) or 0
  call(words_of(number % 2 == 0 and even or odd))
end
local function run(name, ...)
  made = {}
  if not programs[name] then return call(name, ...) end
  programs[name](...)
  return made
end
local replies = {}
for at, line in ipairs(ARGV) do replies[at] = run(words_of(line)) end
return replies
"""
DRAINED_MAX = 4


def run_line(database, words):
    """Return the reply of the model to a line."""
    if words[0] not in PROGRAMS:
        return database.run(words)
    made = []

    def call(*words):
        made.append(database.run(words))
        return made[-1]

    PROGRAMS[words[0]](call, *words[1:])
    return made


def transfer(call, source, target, amount):
    if (balance := int(call("GET", source) or 0)) >= 0:
        call("SET", source, str(balance - int(amount)))
        call("SET", target, str(int(call("GET", target) or 0) + int(amount)))


def carry(call, source, target, suffix):
    value = call("GET", source)
    call("SET", *((source, suffix) if value is None else (target, value + suffix)))


def drain(call, source, target):
    for _ in range(DRAINED_MAX):
        if not is_text(element := call("LPOP", source)):
            break
        call("RPUSH", target, element)


def move_field(call, source, target, field):
    if is_text(value := call("HGET", source, field)):
        call("HDEL", source, field)
        call("HSET", target, field, value)


def toggle(call, source, target, member):
    call("SADD", target if call("SREM", source, member) == 1 else source, member)


def move_lowest(call, source, target):
    if isinstance(popped := call("ZPOPMIN", source, "1"), list) and popped:
        call("ZADD", target, popped[1], popped[0])


def follow(call, *words):
    pointer, *branches = commands_in(words)
    call(*branches[parity_of(call(*pointer))])


def commands_in(words):
    """Return the three commands in the arguments of FOLLOW."""
    return [tuple(group) for is_bar, group in groupby(words, "|".__eq__) if not is_bar]


def parity_of(reply):
    return (ord(reply[-1]) if is_text(reply) else reply if isinstance(reply, int) else 0) % 2


def is_text(reply):
    """Return whether a reply of the model is a string, and not an error."""
    return isinstance(reply, str) and not (reply.startswith("-") and reply[1:].isalpha())


PROGRAMS = {"TRANSFER": transfer, "CARRY": carry, "DRAIN": drain, "HMOVE": move_field, "TOGGLE": toggle,
            "ZMOVE": move_lowest, "FOLLOW": follow}
