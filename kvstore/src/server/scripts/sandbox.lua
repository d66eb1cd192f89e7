-- Returns the globals of a script. Only what is listed at the end can be reached.
--
-- The hook counts instructions of Lua, and sees nothing of a function in C. So this file replaces each such function that could
-- work for longer than its memory is large, or that could catch the error of a limit.

local host, globals = ...
local catch, charge, fail, search, text = host.catch, host.charge, host.fail, host.search, host.text
local error, rawget, select, tonumber, type, pcall, unpack = error, rawget, select, tonumber, type, pcall, unpack
local abs, floor, concat, sub, rep = math.abs, math.floor, table.concat, string.sub, string.rep
local create, resume, insert, remove, sort = coroutine.create, coroutine.resume, table.insert, table.remove, table.sort
local find, char, format, max, min, modf = host.find, string.char, string.format, math.max, math.min, math.modf

-- Errors

local function bad_argument(name, position, problem)
    fail("bad argument #" .. position .. " to '" .. name .. "' (" .. problem .. ")")
end

-- The argument at `position` among the others, as an integer.
local function integer(name, position, ...)
    local value = select(position, ...)
    if tonumber(value) then return (modf(value)) end
    bad_argument(name, position, "number expected, got " .. (select("#", ...) < position and "no value" or type(value)))
end

local function checked(is_ok, ...)
    if is_ok then return true, ... end
    return false, catch((...))
end

local function with_text(is_ok, ...)
    if not is_ok and type((...)) == "table" and type(rawget((...), "err")) == "string" then return false, rawget((...), "err") end
    return is_ok, ...
end

function globals.pcall(...)
    return with_text(checked(pcall(...)))
end

-- The handler runs after the stack is unwound. Lua's own xpcall would run it inside the hook, where nothing is counted.
function globals.xpcall(body, handler)
    local function finish(is_ok, ...)
        if is_ok then return true, ... end
        return false, (select(2, checked(pcall(handler, ...))))
    end
    return finish(checked(pcall(body)))
end

-- Each coroutine counts for itself, and may end before its first check.
local function counted_resume(...)
    charge(50)
    return checked(resume(...))
end

local function rethrown(is_ok, ...)
    if is_ok then return ... end
    error((...), 0)
end

coroutine.resume = counted_resume

function coroutine.wrap(body)
    if type(body) ~= "function" then bad_argument("wrap", 1, "Lua function expected") end
    local thread = create(body)
    return function(...) return rethrown(counted_resume(thread, ...)) end
end

-- Functions with many arguments

local BYTES_PER_STEP = 16

-- These functions read a whole string to make a number of it, and thousands of arguments can be the same long string.
local function charge_strings(...)
    local values, bytes = {...}, 0
    for index = 1, select("#", ...) do
        if type(values[index]) == "string" then bytes = bytes + #values[index] end
    end
    if bytes >= BYTES_PER_STEP then charge(bytes / BYTES_PER_STEP) end
end

-- Lua's errors name a function by the variable that holds it, so each has its own line.
function math.max(...) charge_strings(...) return max(...) end
function math.min(...) charge_strings(...) return min(...) end
function string.char(...) charge_strings(...) return char(...) end
function string.format(...) charge_strings(...) return format(...) end

-- Strings

string.find, string.match = find, host.match

function string.rep(...)
    if (...) == "" and integer("rep", 2, ...) then return "" end
    return rep(...)
end

function string.gmatch(subject, pattern)
    subject, pattern = text("gmatch", 1, subject), text("gmatch", 2, pattern)
    local from = 1
    local function advance(first, last, ...)
        if not first then return nil end
        from = (last < first and first or last) + 1
        return ...
    end
    return function() return advance(search(subject, pattern, from, false)) end
end

string.gfind = string.gmatch

-- Fills in %0 to %9.
local function expand(template, whole, ...)
    local pieces, from = {}, 1
    while true do
        local at = find(template, "%", from, true)
        if not at then return concat(pieces) .. sub(template, from) end
        local piece = sub(template, at + 1, at + 1)
        local index = tonumber(piece)
        if index then piece = index == 0 and whole or (select(index, ...)) or fail("invalid capture index") end
        pieces[#pieces + 1] = sub(template, from, at - 1) .. piece
        from = at + 2
    end
end

function string.gsub(subject, pattern, replacement, most)
    subject, pattern = text("gsub", 1, subject), text("gsub", 2, pattern)
    local kind, is_anchored = type(replacement), sub(pattern, 1, 1) == "^"
    if kind == "number" then kind, replacement = "string", replacement .. "" end
    if kind ~= "string" and kind ~= "table" and kind ~= "function" then
        bad_argument("gsub", 3, "string/function/table expected")
    end
    most = most == nil and #subject + 1 or integer("gsub", 4, subject, pattern, replacement, most)
    local is_constant = kind == "string" and not find(replacement, "%", 1, true)
    local pieces, count, from, copied = {}, 0, 1, 0
    local function replace(first, last, ...)
        if not first then return false end
        local new
        if is_constant then new = replacement
        elseif kind == "string" then new = expand(replacement, sub(subject, first, last), ...)
        elseif kind == "table" then new = replacement[(...)]
        else new = replacement(...) end
        if new then
            if type(new) ~= "string" and type(new) ~= "number" then fail("invalid replacement value (a " .. type(new) .. ")") end
            pieces[#pieces + 1] = sub(subject, copied + 1, first - 1) .. new
            copied = last
        end
        count, from = count + 1, (last < first and first or last) + 1
        return not is_anchored
    end
    while count + 1 <= most and replace(search(subject, pattern, from, true)) do end
    return concat(pieces) .. sub(subject, copied + 1), count
end

-- Tables

-- No list that fits into the memory is longer. A table with holes can have any length, and C cuts numbers to 32 bits.
local LONGEST = 2 ^ 23

local function check_index(index)
    index = tonumber(index) or 0
    if not (abs(index) <= LONGEST) then fail("the index is too large") end
    return index
end

local function charge_shift(list, position)
    if type(list) == "table" then charge(abs(check_index(#list) - check_index(position)) / 4) end
end

function table.insert(list, ...)
    if select("#", ...) == 2 then charge_shift(list, (...)) end
    return insert(list, ...)
end

function table.remove(list, position)
    if position then charge_shift(list, position) end
    return remove(list, position)
end

-- One call can format millions of numbers. The memory bounds it, and the charge keeps several from passing between two checks.
function table.concat(...)
    local joined = concat(...)
    charge(#joined / BYTES_PER_STEP)
    return joined
end

function table.sort(list, is_less)
    if is_less == nil then return sort(list, function(a, b) return a < b end) end
    return sort(list, type(is_less) == "function" and function(a, b) return is_less(a, b) end or is_less)
end

function globals.unpack(...)
    local _, first, last = ...
    check_index(first)
    check_index(last)
    return unpack(...)
end

table.foreach, table.foreachi = nil, nil

-- The generator of the C library is shared by the whole process. This one is srand48 and lrand48 of POSIX, as in Redis.

local HALF, LARGEST, state = 2 ^ 24, 2 ^ 31 - 1, nil

function math.randomseed(...)
    local seed = integer("randomseed", 1, ...)
    state = (abs(seed) < 2 ^ 63 and seed % 2 ^ 32 or 0) * 2 ^ 16 + 0x330E
end

math.randomseed(host.seed)

-- The next state is (0x5DEECE66D * state + 11) % 2 ^ 48. A number has only 53 bits, so the factors are split into halves.
local function next_fraction()
    local upper, lower = floor(state / HALF), state % HALF
    state = ((0x5DE * lower + 0xECE66D * upper) % HALF * HALF + 0xECE66D * lower + 11) % 2 ^ 48
    return floor(state / 2 ^ 17) % LARGEST / LARGEST
end

function math.random(...)
    local fraction, count = next_fraction(), select("#", ...)
    if count == 0 then return fraction end
    if count > 2 then fail("wrong number of arguments") end
    local low, high = count == 2 and integer("random", 1, ...) or 1, integer("random", count, ...)
    if low > high then bad_argument("random", count, "interval is empty") end
    return low + floor(fraction * (high - low + 1))
end

-- Other settings could make each allocation a full collection.
function globals.collectgarbage(option)
    if option == nil or option == "collect" or option == "count" or option == "step" then return collectgarbage(option) end
    return 0
end

-- Globals

local environment = setmetatable({}, {
    __index = setmetatable(globals, {
        __index = function(_, name) error(host.missing_global .. " '" .. tostring(name) .. "'", 2) end,
    }),
    __newindex = function() error("Attempt to modify a readonly table", 2) end,
    __metatable = false,
})

function globals.loadstring(code, name)
    local chunk, problem = host.compile(text("loadstring", 1, code), text("loadstring", 2, name or code))
    if chunk then return setfenv(chunk, environment) end
    return nil, problem
end

-- Without newproxy a script cannot make userdata, and Lua 5.1 calls __gc for nothing else.
for _, name in ipairs({
    "_VERSION", "assert", "coroutine", "error", "gcinfo", "getmetatable", "ipairs", "math", "next", "pairs", "rawequal", "rawget",
    "rawset", "select", "setmetatable", "string", "table", "tonumber", "tostring", "type",
}) do
    globals[name] = _G[name]
end
globals._G = environment
return environment
