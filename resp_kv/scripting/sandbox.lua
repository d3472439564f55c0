-- The world of a script. Called once with the functions of the host; returns what the host calls.
--
-- Scripts share one state, so nothing that one of them can reach may be changed: each library is behind a proxy
-- that reads through and refuses writes, and so are the globals. What could look behind it (debug, getfenv, bytecode,
-- io, most of os, package, python) is not there. The host's functions are upvalues of functions here and raise nothing:
-- so no object of the host comes into a script's hands.

local host, libraries, bounded = ...
local debug, setfenv, rawget, rawset, rawequal, type, pairs, next = debug, setfenv, rawget, rawset, rawequal, type, pairs, next
local error, pcall, tostring, select, setmetatable, getmetatable = error, pcall, tostring, select, setmetatable, getmetatable
local format, sub, find = string.format, string.sub, string.find
local loadstring, collectgarbage, create, resume = loadstring, collectgarbage, coroutine.create, coroutine.resume
local concat, unpack, xpcall = table.concat, unpack, xpcall

local READONLY = "Attempt to modify a readonly table"

-- Read-only tables ---------------------------------------------------------------------------------

local behind = setmetatable({}, {__mode = "k"})       -- proxy -> the table that it shows

local function protect(shown, missing)
  local proxy = {}
  behind[proxy] = shown
  if missing then setmetatable(shown, {__index = missing}) end
  return setmetatable(proxy, {__index = shown, __newindex = function() error(READONLY, 2) end,
                              __sandbox = true})                -- for table.insert (guards.pyx)
end

local function copy(shown)
  local own = {}
  for name, value in next, shown do own[name] = value end
  return own
end

local globals = {}
local world = protect(globals, function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end)

-- Time and memory, also in coroutines (watch.pyx) ---------------------------------------------------

local located                   -- makes of an error what the host is told
local interruption              -- the last error that the clock has raised

local function look_at_clock()
  local problem = host.no_memory_left() and host.no_memory or host.look()
  if problem and debug.getinfo(2, "f").func ~= located then
    interruption = {err = problem}
    error(interruption, 0)
  end
end

local function passed_on(done, ...)
  if done then return ... end
  error((...), 3)
end

-- Lua's own functions, where they could reach too far -------------------------------------------------

local function compiled(text, name)
  local chunk, problem = loadstring(text, name)         -- that of guards.pyx, which refuses bytecode
  if chunk then setfenv(chunk, world) end
  return chunk, problem
end

for _, name in ipairs {"assert", "error", "ipairs", "rawequal", "select", "tonumber", "tostring", "type",
                       "unpack", "gcinfo", "_VERSION"} do
  globals[name] = _G[name]
end
globals._G = world

local function without_table(done, problem, ...)
  if not done and type(problem) == "table" and type(rawget(problem, "err")) == "string" then
    return false, problem.err
  end
  return done, problem, ...
end
function globals.pcall(...) return without_table(pcall(...)) end

-- The handler of an error from a hook runs inside that hook, where no instructions are counted.
function globals.xpcall(body, ...)
  local handler = ...
  if type(handler) ~= "function" then return xpcall(body, ...) end
  return xpcall(body, function(problem)
    if interruption and rawequal(problem, interruption) then return problem end
    return handler(problem)
  end)
end

function globals.next(of, key) return next(behind[of] and copy(behind[of]) or of, key) end
function globals.pairs(of)
  if behind[of] then return next, copy(behind[of]), nil end
  return pairs(of)
end
function globals.rawget(of, key) return rawget(behind[of] or of, key) end
function globals.rawset(to, key, value)
  if behind[to] then error(READONLY, 0) end
  return rawset(to, key, value)
end
function globals.setmetatable(to, meta)
  if behind[to] then error(READONLY, 0) end
  return setmetatable(to, meta)
end
local of_strings                -- what scripts see of the metatable of strings
function globals.getmetatable(of)
  if type(of) == "string" then return of_strings end
  if behind[of] or type(of) == "userdata" then return nil end     -- (all objects of the host share theirs)
  return getmetatable(of)
end
function globals.collectgarbage(what)
  if what == "count" then return collectgarbage("count") end
  return collectgarbage("step")
end
globals.loadstring = compiled
function globals.load(pieces, name)
  local text = {}
  while true do
    local piece = pieces()
    if piece == nil or piece == "" then break end
    text[#text + 1] = piece
  end
  return compiled(concat(text), name or "=(load)")
end
for _, name in ipairs {"string", "table", "math", "coroutine"} do globals[name] = copy(_G[name]) end
for name, functions in next, bounded do
  for inner, own in next, functions do globals[name][inner] = own end
end
globals.math.random, globals.math.randomseed = host.random, host.randomseed
function globals.coroutine.wrap(body)
  local thread = create(body)
  return function(...) return passed_on(resume(thread, ...)) end
end

globals.os = {}
function globals.os.clock() return host.clock() end

-- redis ----------------------------------------------------------------------------------------------

local redis = {
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
}
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = host.version()
globals.redis = protect(redis)
globals.server = globals.redis         -- Valkey's name

local function words(...)
  local list = {...}
  for i = 1, select("#", ...) do
    local word = list[i]
    if type(word) == "number" then
      list[i] = format("%.17g", word)
    elseif type(word) ~= "string" then
      return nil
    end
  end
  return list
end

redis.call, redis.pcall = host.call, host.pcall

function redis.error_reply(...)
  local text = ...
  if select("#", ...) ~= 1 or type(text) ~= "string" then return {err = "ERR wrong number or type of arguments"} end
  if sub(text, 1, 1) == "-" then text = sub(text, 2) end
  return {err = find(text, " ", 1, true) and text or "ERR " .. text}
end

function redis.status_reply(...)
  local text = ...
  if select("#", ...) ~= 1 or type(text) ~= "string" then return {err = "ERR wrong number or type of arguments"} end
  return {ok = text}
end

function redis.sha1hex(...)
  if select("#", ...) ~= 1 then error({err = "ERR wrong number of arguments"}, 0) end
  local text = ...
  if type(text) ~= "string" and type(text) ~= "number" then text = "" end        -- as Redis has it
  return host.sha1hex(tostring(text))
end

function redis.log(level, ...)
  if select("#", ...) < 1 then error({err = "ERR redis.log() requires two arguments or more."}, 0) end
  if type(level) ~= "number" then error({err = "ERR First argument must be a number (log level)."}, 0) end
  if not (level >= 0 and level <= 3) then error({err = "ERR Invalid log level."}, 0) end
  local text = {}
  for i = 1, select("#", ...) do text[i] = tostring((select(i, ...))) end
  host.log(level, concat(text, " "))
end

function redis.setresp(...)
  local version = ...
  if select("#", ...) ~= 1 then error({err = "ERR redis.setresp() requires one argument."}, 0) end
  if version ~= 2 and version ~= 3 then error({err = "ERR RESP version must be 2 or 3."}, 0) end
  host.setresp(version)
end

function redis.acl_check_cmd(...)
  local list = words(...)
  local allowed
  if list and list[1] then allowed = host.allows(unpack(list)) end
  if allowed == nil then error({err = "ERR Invalid command passed to redis.acl_check_cmd()"}, 0) end
  return allowed
end

local REGISTERED = {function_name = "string", callback = "function", flags = "table", description = "string"}

-- `problem` has a place for the name of the function.
local function demand(holds, problem)
  if not holds then error({err = "ERR " .. format(problem, "redis.register_function")}, 0) end
end

local function named_arguments(given)
  demand(type(given) == "table",
         "calling %s with a single argument is only applicable to Lua table (representing named arguments).")
  for field, value in next, given do
    local kind = REGISTERED[field]
    demand(kind, "unknown argument given to %s")
    demand(type(value) == kind, field == "flags" and "flags argument to %s must be a table representing function flags"
                                or field .. " argument given to %s must be a " .. kind)
  end
  demand(given.function_name, "%s must get a function name argument")
  demand(given.callback, "%s must get a callback argument")
  return given.function_name, given.callback, given.flags, given.description
end

local function register_function(...)
  local count, name, body, flags, description = select("#", ...), ...
  demand(count == 1 or count == 2, "wrong number of arguments to %s")
  if count == 1 then name, body, flags, description = named_arguments(name) end
  demand(type(name) == "string", "first argument to %s must be a string")
  demand(type(body) == "function", "second argument to %s must be a function")
  local words = {}
  for _, flag in next, flags or {} do words[#words + 1] = type(flag) == "string" and flag or "" end
  local problem = host.register(name, body, description, unpack(words))
  if problem then error({err = problem}, 0) end
end

function redis.replicate_commands() return true end
function redis.set_repl() end
function redis.breakpoint() return false end
function redis.debug() end

-- What the host calls ----------------------------------------------------------------------------------

function located(problem)
  debug.sethook()
  if type(problem) ~= "table" then problem = {err = "ERR " .. tostring(problem)} end
  problem = behind[problem] or problem
  local text = rawget(problem, "err")                   -- no __tostring may run here, where nothing can end it
  local found = {err = (type(text) == "string" or type(text) == "number") and tostring(text) or "ERR unknown error"}
  for level = 2, 100 do
    local place = debug.getinfo(level, "Sl")
    if not place then break end
    if sub(place.source, 1, 6) == "@user_" then
      found.source, found.line = place.source, place.currentline
      break
    end
  end
  return found
end

for name, library in next, libraries do globals[name] = library end
for _, name in ipairs {"string", "table", "math", "coroutine", "os", "bit", "struct", "cjson", "cmsgpack"} do
  globals[name] = protect(globals[name])
end
getmetatable("").__index = globals.string
of_strings = protect {__index = globals.string}

local api = {}

-- The third result is the memory that it took. The collector takes no step between the two counts.
function api.compile(text, name)
  local before_kb = collectgarbage("count")
  local chunk, problem = compiled(text, name)
  return chunk, problem, (collectgarbage("count") - before_kb) * 1024
end

-- While a library is loaded it may register its functions.
function api.open_library(open) redis.register_function = open and register_function or nil end

-- State.execute runs scripts with the last four.
return api.compile, api.open_library, globals, look_at_clock, located, behind
