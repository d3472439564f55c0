-- Functions of Lua that may run for long, or take much memory, in a single step: nobody looks at the clock
-- meanwhile, since instructions are counted and a function of C is one. Here they are bounded, or give way to
-- others that look up (patterns.pyx). What they answer is the same.

local host = ...
local find, match, gmatch, gsub, sub, rep = string.find, string.match, string.gmatch, string.gsub, string.sub, string.rep
local foreach, foreachi, getmetatable = table.foreach, table.foreachi, getmetatable
local concat, sort, unpack, pcall, error, type = table.concat, table.sort, unpack, pcall, error, type
local tonumber, tostring, floor, huge, min = tonumber, tostring, math.floor, math.huge, math.min
local is_crowded, is_compiled, is_slow_to_sort = host.is_crowded, host.is_compiled, host.is_slow_to_sort

local STEPS_MAX = 1e6           -- that Lua's own matcher may need at worst: some milliseconds
local BYTES_MAX = 3e8           -- of a pattern or replacement that it may read in all its steps
local PATTERN_BYTES_MAX = 1000  -- of those that it gets: it recurses for each item, even on an empty text
local REPLACEMENT_BYTES_MAX = 100
local PATTERNS_MAX = 1000       -- that are remembered
local MATCHES = 10000           -- asked for at once

local strings, tables = {}, {}

-- An error of a function of C as if the script had called it: with its place and its name.
local function passed(name, done, ...)
  if done then return ... end
  local problem = ...
  if type(problem) ~= "string" then error(problem, 0) end
  if problem == "not enough memory" then error({err = host.no_memory}, 0) end
  error((gsub(problem, "'%?'", "'" .. name .. "'")), 3)
end

-- The function, as one of Lua: its instructions are counted when a function of C calls it again and again.
local function counted(called)
  if not is_compiled(called) then return called end
  return function(...) return passed("?", pcall(called, ...)) end
end

-- Patterns -------------------------------------------------------------------------------------------

-- The longest text for Lua's own matcher. The length has a power in the steps of a search: each item that repeats
-- tries every length, and unless the search is anchored it begins at every place.
local function text_bytes_max(pattern, anchored)
  if #pattern > PATTERN_BYTES_MAX then return -1 end
  local _, repeated = gsub(pattern, "[*+?-]", "")
  local _, long = gsub(pattern, "%%[b%d]", "")
  local steps = BYTES_MAX / (#pattern + 1)
  if repeated + long > 0 then steps = min(steps, STEPS_MAX) end
  return steps ^ (1 / (repeated + long + (anchored and 0 or 1))) - 1
end

local limits, known = {}, 0
local function may_take_long(text, pattern)
  if type(text) ~= "string" or type(pattern) ~= "string" then return false end
  local limit = limits[pattern]
  if not limit then
    limit = text_bytes_max(pattern, sub(pattern, 1, 1) == "^")
    if known == PATTERNS_MAX then limits, known = {}, 0 end
    if limit >= 0 then limits[pattern], known = limit, known + 1 end
  end
  return #text > limit
end

-- What patterns.pyx has found: {next place, captures of a match, start, end, start of a capture, its end, ...}.
local function matches(text, pattern, at, anchored, wanted)
  local found, problem, killed = host.matches(text, pattern, at, anchored, wanted)
  if found then return found end
  if killed then error({err = problem}, 0) end
  error(problem, 4)
end

local function captures(text, found, place, or_all)
  local count, values = found[2], {}
  if count == 0 then
    if or_all then return sub(text, found[place] + 1, found[place + 1]) end
    return
  end
  for i = 1, count do
    local start, stop = found[place + 2 * i], found[place + 2 * i + 1]
    values[i] = stop == -1 and start + 1 or sub(text, start + 1, stop)
  end
  return unpack(values, 1, count)
end

local function without_anchor(pattern)
  if sub(pattern, 1, 1) == "^" then return sub(pattern, 2), true end
  return pattern, false
end

-- Lua's own functions refuse such a position or count before they search.
local function is_refused(number)
  return number ~= nil and not tonumber(number)
end

local function first(text, pattern, from)
  from = tonumber(from) or 1
  from = from <= -1 and #text - floor(-from) + 1 or floor(from)
  from = min(from < 1 and 1 or from, #text + 1)
  local items, anchored = without_anchor(pattern)
  local found = matches(text, items, from - 1, anchored, 1)
  return found[3] and found
end

local SPECIAL = "^[^%z]-[%^$*+?.(%[%%-]"         -- without such a character, `find` searches plainly (guards.pyx)

function strings.find(...)
  local text, pattern, from, plain = ...
  if type(text) == "number" then text = tostring(text) end
  if plain or not may_take_long(text, pattern) or is_refused(from) or not find(pattern, SPECIAL) then
    return passed("find", pcall(find, ...))
  end
  local found = first(text, pattern, from)
  if not found then return nil end
  return found[3] + 1, found[4], captures(text, found, 3, false)
end

function strings.match(...)
  local text, pattern, from = ...
  if type(text) == "number" then text = tostring(text) end
  if not may_take_long(text, pattern) or is_refused(from) then return passed("match", pcall(match, ...)) end
  local found = first(text, pattern, from)
  if not found then return nil end
  return captures(text, found, 3, true)
end

function strings.gmatch(...)
  local text, pattern = ...
  if type(text) == "number" then text = tostring(text) end
  local has_caret = type(pattern) == "string" and sub(pattern, 1, 1) == "^"        -- which is no anchor here
  if not may_take_long(text, has_caret and "%" .. pattern or pattern) then
    return passed("gmatch", pcall(gmatch, ...))
  end
  local found, place = {0, 0}, 3
  return function()
    if not found[place] then
      found, place = matches(text, pattern, found[1], false, MATCHES), 3
      if not found[place] then return nil end
    end
    local here = place
    place = place + 2 + 2 * found[2]
    return captures(text, found, here, true)
  end
end
strings.gfind = strings.gmatch

-- The value in place of a match, nil or false to leave it.
local function replacement(new, text, found, place)
  if type(new) == "function" then return new(captures(text, found, place, true)) end
  if type(new) == "table" then return new[(captures(text, found, place, true))] end
  if not find(new, "%", 1, true) then return new end
  local all, groups = sub(text, found[place] + 1, found[place + 1]), {captures(text, found, place, true)}
  return (gsub(new, "%%(.?)", function(letter)
    if letter == "" then return "\0" end
    local number = tonumber(letter)
    if not number then return letter end
    return tostring(number == 0 and all or groups[number] or error("invalid capture index", 0))
  end))
end

local REPLACING = {string = true, number = true, ["function"] = true, table = true}

function strings.gsub(...)
  local text, pattern, new, left = ...
  if type(text) == "number" then text = tostring(text) end
  -- Where the text is one of many similar ones, so is the result: `concat` does not search them (interning.pyx).
  local stepwise = may_take_long(text, pattern) or is_crowded(text) and type(pattern) == "string"
  local kind = type(new)
  if kind == "string" and #new > REPLACEMENT_BYTES_MAX and type(text) == "string" and type(pattern) == "string" then
    -- It is read at each match, and may consist of captures that are empty.
    stepwise = stepwise or #text * #new > BYTES_MAX and find(new, "%", 1, true)
  end
  if not stepwise or not REPLACING[kind] or is_refused(left) then
    if kind == "function" then return gsub(text, pattern, counted(new), left) end
    if kind ~= "table" or not getmetatable(new) then return gsub(...) end
    return gsub(text, pattern, function(key) return new[key] end, left)
  end
  if kind == "number" then new = tostring(new) end
  left = tonumber(left) or huge
  local items, anchored = without_anchor(pattern)
  local pieces, copied, count, at = {}, 0, 0, 0
  while left > 0 do
    local wanted = min(left, MATCHES)
    local found = matches(text, items, at, anchored, wanted)
    local place, before = 3, count
    while found[place] do
      local value = replacement(new, text, found, place)
      if value then
        if type(value) ~= "string" and type(value) ~= "number" then
          error("invalid replacement value (a " .. type(value) .. ")", 2)
        end
        pieces[#pieces + 1] = sub(text, copied + 1, found[place])
        pieces[#pieces + 1] = value
        copied = found[place + 1]
      end
      count, place = count + 1, place + 2 + 2 * found[2]
    end
    at, left = found[1], left - wanted
    if anchored or count - before < wanted then break end
  end
  pieces[#pieces + 1] = sub(text, copied + 1)
  return concat(pieces), count
end

-- Sizes ----------------------------------------------------------------------------------------------

function strings.rep(...)
  local text, count = ...
  local size, times = #tostring(text), tonumber(count) or 0
  if size * times > host.memory_kb_max * 1024 then error({err = host.no_memory}, 0) end
  if size == 0 and times ~= 0 then return passed("rep", pcall(rep, text, 1)) end       -- Lua goes round all the same
  return passed("rep", pcall(rep, ...))
end

local function is_less(one, other) return one < other end

-- With a function of Lua to compare by, instructions are counted.
function tables.sort(list, ...)
  if ... ~= nil then return sort(list, counted((...))) end
  if is_slow_to_sort(list) then return sort(list, is_less) end
  return sort(list)
end

function tables.foreach(items, called) return foreach(items, counted(called)) end
function tables.foreachi(list, called) return foreachi(list, counted(called)) end

return {string = strings, table = tables}
