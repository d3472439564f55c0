-- The libraries that Redis gives to scripts beside Lua's own: bit, struct, cjson, cmsgpack.
--
-- `host` has what Lua 5.1 lacks: bitwise operations on whole numbers, and floats as bytes.
-- Sources: the manuals of LuaBitOp, struct and lua-cjson; the MessagePack specification.

local host = ...
local type, error, tostring, tonumber, select = type, error, tostring, tonumber, select
local format, sub, byte, char, rep, find = string.format, string.sub, string.byte, string.char, string.rep, string.find
local concat, floor, huge, unpack = table.concat, math.floor, math.huge, unpack
local joined = host.joined      -- `..` for strings that may be long and alike (interning.pyx)

-- An error in the script that called, wherever in a library it is noticed. (The place is lost where the script
-- ends with the call: Lua forgets who makes a tail call.)
local getinfo = debug.getinfo
local function fail(text)
  for level = 3, 2000 do
    local place = getinfo(level, "Sl")
    if not place then break end
    if sub(place.source, 1, 6) == "@user_" then
      error(sub(place.source, 2) .. ":" .. place.currentline .. ": " .. text, 0)
    end
  end
  error(text, 0)
end

local function out_of_memory() error({err = host.no_memory}, 0) end

-- bit: numbers are taken modulo 2^32, results are signed -------------------------------------------

local bit = {}

local function signed(n) return n >= 2^31 and n - 2^32 or n end
local function whole(n)
  n = tonumber(n) or fail("number expected, got " .. type(n))
  n = floor(n + 0.5) % 2^32
  return n == n and n or 0                  -- what is no number, or infinite, has no bits
end

for _, name in ipairs {"band", "bor", "bxor"} do
  local combine = host[name]
  bit[name] = function(first, ...)
    local result = whole(first)
    for i = 1, select("#", ...) do result = combine(result, whole((select(i, ...)))) end
    return signed(result)
  end
end
function bit.tobit(n) return signed(whole(n)) end
function bit.bnot(n) return signed(2^32 - 1 - whole(n)) end
function bit.lshift(n, by) return signed(whole(n) * 2^(by % 32) % 2^32) end
function bit.rshift(n, by) return signed(floor(whole(n) / 2^(by % 32))) end
function bit.arshift(n, by) return floor(signed(whole(n)) / 2^(by % 32)) end
function bit.rol(n, by)
  n, by = whole(n), by % 32
  return signed((n * 2^by) % 2^32 + floor(n / 2^(32 - by)))
end
function bit.ror(n, by) return bit.rol(n, -by) end
function bit.bswap(n)
  n = whole(n)
  return signed(n % 256 * 2^24 + floor(n / 256) % 256 * 2^16 + floor(n / 2^16) % 256 * 256 + floor(n / 2^24))
end
function bit.tohex(n, digits)
  digits = digits or 8
  local text = format(digits < 0 and "%08X" or "%08x", whole(n))
  return sub(text, -math.min(8, math.abs(digits)))
end

-- Whole numbers as bytes ------------------------------------------------------------------------------

-- (A negative one is the complement of another: 256 ^ size would cost the last digits.)
local function to_bytes(n, size, little)
  local bytes, negative = {}, n < 0
  if negative then n = -n - 1 end
  for i = 1, size do
    bytes[little and i or size + 1 - i] = char(negative and 255 - n % 256 or n % 256)
    n = floor(n / 256)
  end
  return concat(bytes)
end

local function from_bytes(text, at, size, little, is_signed)
  local n, negative = 0, is_signed and byte(text, little and at + size - 1 or at) >= 128
  for i = 0, size - 1 do
    local digit = byte(text, little and at + size - 1 - i or at + i)
    n = n * 256 + (negative and 255 - digit or digit)
  end
  return negative and -n - 1 or n
end

-- struct: the letters of a format stand for values one behind another --------------------------------

local struct = {}
local SIZES = {b = 1, B = 1, h = 2, H = 2, l = 8, L = 8, T = 8, i = 4, I = 4, f = 4, d = 8, x = 1}

-- Each option of a format: letter, size, byte order, padding before it.
local function options(text, caller)
  local at, little, align, offset = 1, true, 1, 0
  return function(step)
    if step then offset = offset + step end
    while at <= #text do
      local letter = sub(text, at, at)
      at = at + 1
      local digits = text:match("^%d+", at)
      if letter == "<" then little = true
      elseif letter == ">" then little = false
      elseif letter == " " then
      elseif letter == "!" then
        align = tonumber(digits) or 8
        at = at + #(digits or "")
      elseif letter == "c" or letter == "s" or SIZES[letter] then
        local size = SIZES[letter]
        if digits and find("iIc", letter, 1, true) then
          size, at = tonumber(digits), at + #digits
        elseif letter == "c" then
          size = 1
        end
        if find("iI", letter, 1, true) and size > 32 then fail("integral size " .. size .. " is larger than limit of 32") end
        local unit = letter ~= "c" and letter ~= "s" and letter ~= "x" and size > 1 and math.min(size, align) or 1
        local padding = (unit - offset % unit) % unit
        offset = offset + padding
        return letter, size, little, padding
      else
        fail("bad argument #1 to '" .. caller .. "' (invalid format option '" .. letter .. "')")
      end
    end
  end
end

function struct.pack(form, ...)
  local values, taken, parts, read, last = {...}, 0, {}, options(form, "pack"), 0
  local total = 0
  while true do
    local letter, size, little, padding = read(last)
    if not letter then break end
    local text
    if letter == "x" then
      text = "\0"
    else
      taken = taken + 1
      local value = values[taken]
      if letter == "s" then
        text = joined(tostring(value), "\0")
      elseif letter == "c" then
        text = tostring(value)
        if size == 0 then size = #text end
        if #text < size then fail("string too short") end
        text = sub(text, 1, size)
      elseif type(tonumber(value)) ~= "number" then
        fail("bad argument #" .. taken + 1 .. " to 'pack' (number expected, got " ..
             (value == nil and "no value" or type(value)) .. ")")
      elseif letter == "f" or letter == "d" then
        text = host.float_bytes((little and "<" or ">") .. letter, tonumber(value))
      else
        value = tonumber(value)
        text = to_bytes(value < 0 and -floor(-value) or floor(value), size, little)
      end
    end
    parts[#parts + 1] = joined(rep("\0", padding), text)
    last, total = #text, total + #text
    if total > host.memory_kb_max * 1024 then out_of_memory() end
  end
  return concat(parts)
end

function struct.unpack(form, text, at)
  local values, count, read, last = {}, 0, options(form, "unpack"), 0
  at = at or 1
  if not (at + 0 >= 1) then fail("bad argument #3 to 'unpack' (offset must be 1 or greater)") end
  while true do
    local letter, size, little, padding = read(last)
    if not letter then break end
    at = at + padding
    if letter == "s" then
      local stop = find(text, "\0", at, true) or fail("unfinished string in data")
      count, last = count + 1, stop - at + 1
      values[count] = sub(text, at, stop - 1)
    else
      if letter == "c" and size == 0 then
        size = values[count]
        if type(size) ~= "number" then fail("format 'c0' needs a previous size") end
        count = count - 1
      end
      if size < 0 or at + size - 1 > #text then fail("bad argument #2 to 'unpack' (data string too short)") end
      last = size
      if letter ~= "x" then
        count = count + 1
        if letter == "c" then
          values[count] = sub(text, at, at + size - 1)
        elseif letter == "f" or letter == "d" then
          values[count] = host.bytes_float((little and "<" or ">") .. letter, sub(text, at, at + size - 1))
        else
          values[count] = from_bytes(text, at, size, little, find("bhli", letter, 1, true) ~= nil)
        end
      end
    end
    at = at + last
  end
  values[count + 1] = at
  return unpack(values, 1, count + 1)
end

function struct.size(form)
  local total, read, last = 0, options(form, "size"), 0
  while true do
    local letter, size, _, padding = read(last)
    if not letter then return total end
    if letter == "s" then fail("variable-size format in 'size'") end
    if letter == "c" and size == 0 then fail("variable-length format") end
    total, last = total + padding + size, size
  end
end

-- cjson ------------------------------------------------------------------------------------------------

-- The host writes all values and reads what is plain, here and in cmsgpack (cjson.pyx, cmsgpack.pyx).
local PLAIN_DEPTH = 100

local NULL = newproxy()
local UNESCAPES = {['"'] = '"', ["\\"] = "\\", ["/"] = "/", b = "\b", t = "\t", n = "\n", f = "\f", r = "\r"}

local function utf8(code)
  if code < 0x80 then return char(code) end
  if code < 0x800 then return char(0xC0 + floor(code / 64), 0x80 + code % 64) end
  if code < 0x10000 then return char(0xE0 + floor(code / 4096), 0x80 + floor(code / 64) % 64, 0x80 + code % 64) end
  return char(0xF0 + floor(code / 2^18), 0x80 + floor(code / 4096) % 64, 0x80 + floor(code / 64) % 64, 0x80 + code % 64)
end

-- Settings outlast their script, so they take plain values only. The metamethods of a table would run in the
-- scripts of other users, with their permissions.
local INT_MAX = 2^31 - 1
local SWITCHES = {[true] = true, [false] = false, on = true, off = false}

local function integer_setting(name, given, present, least, most)
  if given == nil then return present end
  local n = tonumber(given)
  if not (n and n >= least and n <= most) then
    fail(format("bad argument #1 to '%s' (expected integer between %d and %d)", name, least, most))
  end
  return floor(n)
end

local function switch_setting(name, given, present)
  if given == nil then return present end
  if SWITCHES[given] == nil then fail("bad argument #1 to '" .. name .. "' (invalid option)") end
  return SWITCHES[given]
end

local function new_cjson()
  local cjson = {_NAME = "cjson", _VERSION = "2.1.0", null = NULL}
  local precision, depth_encode, depth_decode = 14, 1000, 1000
  local convert, ratio, safe = false, 2, 10
  local invalid_encode, invalid_decode = false, true
  local read

  local function unexpected(expected, text, at)
    local found = sub(text, at, at)
    local what = at > #text and "T_END" or find(found, "[%]]") and "T_ARR_END" or found == "}" and "T_OBJ_END"
      or found == "," and "T_COMMA" or found == ":" and "T_COLON" or found == "{" and "T_OBJ_BEGIN"
      or found == "[" and "T_ARR_BEGIN" or found == '"' and "T_STRING" or find(found, "[%d-]") and "T_NUMBER"
      or "invalid token"
    fail("Expected " .. expected .. " but found " .. what .. " at character " .. at)
  end

  local function string_at(text, at)
    local parts, from = {}, at + 1
    while true do
      local stop = find(text, '["\\%c]', from)
      if not stop then fail("Expected value but found unexpected end of string at character " .. #text + 1) end
      parts[#parts + 1] = sub(text, from, stop - 1)
      local mark = sub(text, stop, stop)
      if mark == '"' then return concat(parts), stop + 1 end
      if mark ~= "\\" then
        if mark == "\0" then fail("Expected value but found unexpected end of string at character " .. stop) end
        parts[#parts + 1], from = mark, stop + 1
      else
        local letter = sub(text, stop + 1, stop + 1)
        if letter == "u" then
          local code = tonumber(text:match("^%x%x%x%x", stop + 2) or "x", 16)
          from = stop + 6
          if code and code >= 0xD800 and code < 0xDC00 then
            local low = tonumber(text:match("^\\u(%x%x%x%x)", from) or "x", 16)
            code = low and low >= 0xDC00 and low < 0xE000 and 0x10000 + (code - 0xD800) * 1024 + low - 0xDC00 or nil
            from = from + 6
          elseif code and code >= 0xDC00 and code < 0xE000 then
            code = nil
          end
          if not code then fail("Expected value but found invalid unicode escape code at character " .. stop) end
          parts[#parts + 1] = utf8(code)
        elseif UNESCAPES[letter] then
          parts[#parts + 1], from = UNESCAPES[letter], stop + 2
        else
          fail("Expected value but found invalid escape code at character " .. stop)
        end
      end
    end
  end

  local function skip(text, at) return find(text, "[^ \t\r\n]", at) or #text + 1 end

  local function array_at(text, at, depth)
    local items, count = {}, 0
    at = skip(text, at + 1)
    if sub(text, at, at) == "]" then return items, at + 1 end
    while true do
      count = count + 1
      items[count], at = read(text, at, depth)
      at = skip(text, at)
      local mark = sub(text, at, at)
      if mark == "]" then return items, at + 1 end
      if mark ~= "," then unexpected("comma or array end", text, at) end
      at = skip(text, at + 1)
    end
  end

  local function object_at(text, at, depth)
    local items, key = {}, nil
    at = skip(text, at + 1)
    if sub(text, at, at) == "}" then return items, at + 1 end
    while true do
      if sub(text, at, at) ~= '"' then unexpected("object key string", text, at) end
      key, at = string_at(text, at)
      at = skip(text, at)
      if sub(text, at, at) ~= ":" then unexpected("colon", text, at) end
      items[key], at = read(text, skip(text, at + 1), depth)
      at = skip(text, at)
      local mark = sub(text, at, at)
      if mark == "}" then return items, at + 1 end
      if mark ~= "," then unexpected("comma or object end", text, at) end
      at = skip(text, at + 1)
    end
  end

  function read(text, at, depth)
    local mark = sub(text, at, at)
    if mark == '"' then return string_at(text, at) end
    if mark == "{" or mark == "[" then
      if depth > depth_decode then
        fail("Found too many nested data structures (" .. depth .. ") at character " .. at)
      end
      return (mark == "{" and object_at or array_at)(text, at, depth + 1)
    end
    if sub(text, at, at + 3) == "true" then return true, at + 4 end
    if sub(text, at, at + 4) == "false" then return false, at + 5 end
    if sub(text, at, at + 3) == "null" then return NULL, at + 4 end
    local digits = text:match("^-?0[xX]%x+", at) or text:match("^-?%d+%.?%d*[eE][+-]?%d+", at)
      or text:match("^-?%d+%.?%d*", at) or invalid_decode and sub(text, at, at + 3):lower():match("^-?inf")
      or invalid_decode and sub(text, at, at + 2):lower():match("^nan")
    if not digits then unexpected("value", text, at) end
    local value = tonumber(digits)
    if not value then value = digits == "nan" and 0 / 0 or digits == "-inf" and -huge or huge end
    return value, at + #digits
  end

  local function one(name, count, expected)
    if count ~= 1 then fail("bad argument #1 to '" .. name .. "' (" .. expected .. ")") end
  end
  function cjson.encode(...)
    one("encode", select("#", ...), "expected 1 argument")
    local text, problem = host.json_encoded((...), NULL, precision, depth_encode, invalid_encode, convert, ratio, safe)
    return text or problem and fail(problem) or out_of_memory()
  end
  function cjson.decode(...)
    one("decode", select("#", ...), "expected 1 argument")
    local text = tostring((...))
    if depth_decode >= PLAIN_DEPTH then
      local plain = host.json_decoded(text, NULL)
      if plain ~= nil then return plain end
    end
    local value, at = read(text, skip(text, 1), 1)
    at = skip(text, at)
    if at <= #text then unexpected("the end", text, at) end
    return value
  end
  function cjson.encode_number_precision(n)
    precision = integer_setting("encode_number_precision", n, precision, 1, 17)
    return precision
  end
  function cjson.encode_max_depth(n)
    depth_encode = integer_setting("encode_max_depth", n, depth_encode, 1, INT_MAX)
    return depth_encode
  end
  function cjson.decode_max_depth(n)
    depth_decode = integer_setting("decode_max_depth", n, depth_decode, 1, INT_MAX)
    return depth_decode
  end
  function cjson.encode_keep_buffer(keep) return keep == nil or keep end
  function cjson.encode_invalid_numbers(allowed)
    invalid_encode = allowed == "null" and allowed or switch_setting("encode_invalid_numbers", allowed, invalid_encode)
    return invalid_encode
  end
  function cjson.decode_invalid_numbers(allowed)
    invalid_decode = switch_setting("decode_invalid_numbers", allowed, invalid_decode)
    return invalid_decode
  end
  function cjson.encode_sparse_array(converted, new_ratio, new_safe)
    convert = switch_setting("encode_sparse_array", converted, convert)
    ratio = integer_setting("encode_sparse_array", new_ratio, ratio, 0, INT_MAX)
    safe = integer_setting("encode_sparse_array", new_safe, safe, 0, INT_MAX)
    return convert, ratio, safe
  end
  cjson.new = new_cjson
  return cjson
end

-- cmsgpack ---------------------------------------------------------------------------------------------

local cmsgpack = {_NAME = "cmsgpack", _VERSION = "lua-cmsgpack 0.4.0"}

function cmsgpack.pack(...)
  local text = host.msgpack_packed(...)
  if text == "" then fail("bad argument #0 to 'pack' (MessagePack pack needs input.)") end
  return text or out_of_memory()
end

local unpacked
local function need(text, at, size)
  if at + size - 1 > #text then fail("Missing bytes in input.") end
end
local function items_at(text, at, size)
  local items = {}
  for i = 1, size do items[i], at = unpacked(text, at) end
  return items, at
end
local function pairs_at(text, at, size)
  local items, key = {}, nil
  for _ = 1, size do
    key, at = unpacked(text, at)
    local value
    value, at = unpacked(text, at)
    if key ~= nil then items[key] = value end
  end
  return items, at
end
local function text_at(text, at, size)
  need(text, at, size)
  return sub(text, at, at + size - 1), at + size
end

local WHOLE = {[0xCC] = 1, [0xCD] = 2, [0xCE] = 4, [0xCF] = 8, [0xD0] = 1, [0xD1] = 2, [0xD2] = 4, [0xD3] = 8}
local SIZED = {[0xC4] = {1, text_at}, [0xC5] = {2, text_at}, [0xC6] = {4, text_at},
               [0xD9] = {1, text_at}, [0xDA] = {2, text_at}, [0xDB] = {4, text_at},
               [0xDC] = {2, items_at}, [0xDD] = {4, items_at}, [0xDE] = {2, pairs_at}, [0xDF] = {4, pairs_at}}

function unpacked(text, at)
  need(text, at, 1)
  local mark = byte(text, at)
  at = at + 1
  if mark < 0x80 then return mark, at end
  if mark < 0x90 then return pairs_at(text, at, mark - 0x80) end
  if mark < 0xA0 then return items_at(text, at, mark - 0x90) end
  if mark < 0xC0 then return text_at(text, at, mark - 0xA0) end
  if mark >= 0xE0 then return mark - 256, at end
  if mark == 0xC0 then return nil, at end
  if mark == 0xC2 or mark == 0xC3 then return mark == 0xC3, at end
  if mark == 0xCA or mark == 0xCB then
    local size = mark == 0xCA and 4 or 8
    need(text, at, size)
    return host.bytes_float(size == 4 and ">f" or ">d", sub(text, at, at + size - 1)), at + size
  end
  local size = WHOLE[mark]
  if size then
    need(text, at, size)
    return from_bytes(text, at, size, false, mark >= 0xD0), at + size
  end
  if not SIZED[mark] then fail("Bad data format in input.") end
  size = SIZED[mark][1]
  need(text, at, size)
  return SIZED[mark][2](text, at + size, from_bytes(text, at, size, false, false))
end

local function unpack_some(text, limit, at)
  local values, count = {}, 0
  while at <= #text and count < limit do
    count = count + 1
    values[count], at = unpacked(text, at)
  end
  return values, count, at
end
local function or_one_by_one(text, ...)
  if select("#", ...) > 0 then return ... end
  local values, count = unpack_some(text, huge, 1)
  return unpack(values, 1, count)
end
function cmsgpack.unpack(text)
  if type(text) ~= "string" then return or_one_by_one(text) end
  return or_one_by_one(text, host.msgpack_unpacked(text))
end
function cmsgpack.unpack_limit(text, limit, offset)
  offset = (offset or 0) + 0
  if offset < 0 or limit < 0 then
    fail(format("Invalid request to unpack with offset of %d and limit of %d.", offset, limit))
  end
  if offset > #text then fail(format("Start offset %d greater than input length %d.", offset, #text)) end
  local values, count, at = unpack_some(text, limit, offset + 1)
  return at > #text and -1 or at - 1, unpack(values, 1, count)
end
function cmsgpack.unpack_one(text, offset) return cmsgpack.unpack_limit(text, 1, offset) end

return {bit = bit, struct = struct, cjson = new_cjson(), cmsgpack = cmsgpack}
