// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the scripts of PowerDNS's LUA records in a sandbox. It uses `wasmoon`, a Lua compiled to
 * WebAssembly, whose allocator can be limited.
 *
 * Invariants
 *   S1  A script reaches nothing but pure functions and those of its host (the simulated PowerDNS),
 *       and leaves nothing behind.
 *   S2  A run has limited steps and memory. There is no `pcall` that could catch their errors.
 *   S3  Reading a global that nobody has set is an error: in PowerDNS it may be an input, such as
 *       `bestwho`, or come from another record.
 */
import { Unconvertible } from "../clients.ts";

/**
 * Handles a script's call of a PowerDNS function. The arguments are JSON values. For `include` it
 * returns scripts, which are then run. Throws Unconvertible.
 */
export type Host = (name: string, args: readonly unknown[]) => string | boolean | readonly string[];

/** Runs a script, and returns its result. Throws Unconvertible. */
export type RunLua = (code: string, host: Host) => unknown;

/** The most Lua instructions of one run. PowerDNS allows 1,000 by default. */
const STEPS_MAX = 200_000;
const MEMORY_MAX = 16 * 1024 * 1024;

/**
 * The Lua side of the sandbox. Values cross as JSON that Lua writes itself, so that the limits on
 * steps and memory (S2) also hold for a table of any shape. Its `run` returns JSON, or `!` and an
 * error message. Its parts, in order: `json` writes every scalar as a string. The string functions
 * are wrapped, so that they refuse work whose estimated cost is too high: for a search, the text's
 * length to the power of the pattern's repetitions. `shared` has all that a script may use.
 * `chunkOf` compiles a script once, and binds it to the globals of the current run. `run` makes new
 * globals, which copy a shared table at its first use (S1) and refuse unknown names (S3). It runs
 * the script in a coroutine whose hook counts the steps.
 */
const PRELUDE = String.raw`
local host, names, library, gsub = host, names, library, string.gsub
local function escape(char) return ("\\u%04x"):format(char:byte()) end
local function json(value, depth)
  local kind = type(value)
  if kind ~= "table" then
    if kind == "nil" then return "null" end
    if kind == "function" then error("a function is no answer", 0) end
    return '"' .. gsub(tostring(value), '[%c"\\]', escape) .. '"'
  end
  if depth > 8 then error("its tables are nested too deeply", 0) end
  local parts, count = {}, 0
  for _ in pairs(value) do count = count + 1 end
  if count == #value then
    for i = 1, count do parts[i] = json(value[i], depth + 1) end
    return "[" .. table.concat(parts, ",") .. "]"
  end
  for key, part in pairs(value) do
    parts[#parts + 1] = json(tostring(key)) .. ":" .. json(part, depth + 1)
  end
  table.sort(parts)
  return "{" .. table.concat(parts, ",") .. "}"
end

local function tooLong() error("it takes more than ${STEPS_MAX} steps", 0) end
-- Loops inside of the library count as one step, so their worst case is estimated before.
for _, name in ipairs({ "find", "gmatch", "gsub", "match" }) do
  local search = string[name]
  string[name] = function(text, pattern, ...)
    local _, loops = gsub(pattern, "%f[%%*+?-][*+?-]", "")
    if (#tostring(text) + 1) ^ (loops + 1) * #tostring(pattern) > 1e9 then tooLong() end
    return search(text, pattern, ...)
  end
end
local rep = string.rep
function string.rep(text, count, ...)
  if count > ${STEPS_MAX} then tooLong() end
  return rep(text, count, ...)
end
string.dump, table.move, math.random, math.randomseed = nil

local function ignore() end
local shared = {
  assert = assert, error = error, ipairs = ipairs, next = next, pairs = pairs, select = select,
  tonumber = tonumber, tostring = tostring, type = type, unpack = table.unpack,
  math = math, string = string, table = table, print = ignore, pdnslog = ignore,
}
for _, name in ipairs(names) do
  shared[name] = function(...)
    local value = host(name, json({ ... }, 0))
    if value == nil then error("refused", 0) end
    return value
  end
end

local chunks = setmetatable({}, { __mode = "v" })
local function chunkOf(code, globals)
  local chunk, problem = chunks[code]
  if not chunk then chunk, problem = load(code, "=line", "t", {}) end
  if not chunk then error(problem, 0) end
  chunks[code] = chunk
  debug.setupvalue(chunk, 1, globals)
  return chunk
end

function run(code)
  local globals, declared = {}, {}
  function globals.include(name)
    for _, part in ipairs(shared.include(name)) do chunkOf(part, globals)() end
  end
  setmetatable(globals, {
    __newindex = function(_, name, value) declared[name] = true; rawset(globals, name, value) end,
    __index = function(_, name)
      if declared[name] then return nil end
      local value = shared[name]
      if value == nil then error("it uses " .. name .. ", which is not known at import", 0) end
      if type(value) ~= "table" then return value end
      globals[name] = {}
      for key, part in pairs(value) do globals[name][key] = part end
      return globals[name]
    end,
  })
  local thread = coroutine.create(function()
    for _, part in ipairs(library) do chunkOf(part, globals)() end
    return json(chunkOf(code, globals)(), 0)
  end)
  debug.sethook(thread, tooLong, "", ${STEPS_MAX})
  local isDone, result = coroutine.resume(thread)
  if isDone then return result end
  coroutine.close(thread)
  thread, globals = nil
  collectgarbage()
  return "!" .. tostring(result):sub(1, 200)
end
`;

/** `names` are the functions that a `Host` provides. `library` runs before each script. */
export async function openSandbox(
  names: readonly string[],
  library: readonly string[],
): Promise<RunLua> {
  const { LuaFactory } = await import("wasmoon");
  const engine = await new LuaFactory().createEngine({
    enableProxy: false,
    traceAllocations: true,
  });

  let currentHost: Host;
  // An error of the host cannot pass through Lua. It is kept here, and the nil result makes Lua end
  // the run.
  let hostError: unknown;
  engine.global.set("names", names);
  engine.global.set("library", library);
  engine.global.set("host", (name: string, args: string) => {
    try {
      return currentHost(name, Object.values(JSON.parse(args)));
    } catch (error) {
      hostError = error;
      return undefined;
    }
  });

  engine.doStringSync(PRELUDE);
  engine.global.setMemoryMax(MEMORY_MAX);
  const run: (code: string) => string = engine.global.get("run");

  return (code, host) => {
    // A script may have a sixteenth of the memory, 1 MiB.
    if (code.length > MEMORY_MAX / 16) throw new Unconvertible("it is too long");

    currentHost = host;
    hostError = undefined;
    const result = run(code);
    if (result.startsWith("!")) throw hostError ?? new Unconvertible(result.slice(1));
    return JSON.parse(result);
  };
}
