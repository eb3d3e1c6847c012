-- cli/demo.lua: lists, prints, copies and runs the demos that the binary embeds (examples/demos).
local pages, shell, sys = require 'tidelock.pages', require 'internal.shell', require 'tidelock.sys'

local demo = {
  summary = 'list the demos, or run one: a failover, a partition, a deploy', part = 'Start', pages = 'demos', raw = true,
  forms = { { 'tidelock demo [NAME] [--show[=PORT]] [--mode live|sim] [--seed N]' }, { 'tidelock demo NAME --source | --copy DIR' } },
  examples = { { 'tidelock demo', 'list the demos' }, { 'tidelock demo failover --show', 'run one, and watch it in a browser' } },
  paragraphs = { 'A demo exits with 0 if its checks hold. It runs in a temporary directory, and leaves no files.' },
  options = {
    { '--show[=PORT]', 'serve a page that follows the demo, as tidelock run does' },
    { '--mode live|sim', 'start real processes, or simulate the nodes on virtual time; by default, as the demo says' },
    { '--seed N', 'the seed of the simulation' },
    { '--source', "print the demo's script" },
    { '--copy DIR', 'write the script and the services that it uses into DIR; existing files are never replaced' },
  },
}

local FOLDER = 'examples/demos/'
local GRACE_SECONDS = 3 -- for an interrupted demo to stop its nodes

---@return string[] names in alphabetical order
function demo.names()
  local names = {}
  for _, name in ipairs(pages.topics(FOLDER, '.lua')) do names[#names + 1] = not name:find '/' and name or nil end
  return names
end

---@param name string
---@return string summary from the first line of the script
function demo.about(name) return pages.file(FOLDER .. name .. '.lua'):match '^[^:]*: ([^\n]*)%.\n' end

-- Writes a script, and the embedded files that its strings name, under their own paths. Several demos can share one directory.
---@param script string its embedded path
---@param dir string
---@return boolean? done
---@return string? why
local function extract(script, dir)
  local paths = { script }
  for path in pages.file(script):gmatch "(examples/[%w_/]+%.%l+)'" do paths[#paths + 1] = path end
  return require 'cli.example_files'.write(paths, dir)
end

-- Runs tidelock in `dir`, on this terminal. It needs its own process because a signal ends a script on virtual time at once, and the
-- directory must still be removed.
---@param dir string also takes the nodes' data
---@param words string[]
---@return integer code
local function run_in(dir, words)
  local ffi = require 'ffi'
  ffi.cdef 'int execvp(const char *file, const char *const words[]);'
  local line = { 'sh', '-c', 'cd -- "$0" && TMPDIR=$PWD exec "$@"', dir, sys.exe(), unpack(words) }
  sys.on_interrupt()
  local pid = assert(sys.fork(function()
    local argv = ffi.new('const char *[?]', #line + 1)
    for i, word in ipairs(line) do argv[i - 1] = word end
    ffi.C.execvp('sh', argv)
  end))
  local code = sys.wait(pid, true) -- a signal ends the wait
  -- Ctrl-C reaches the demo too. A signal to this process alone does not, so it is forwarded if the demo keeps running.
  local deadline = sys.now() + GRACE_SECONDS
  while not code and sys.now() < deadline do
    sys.sleep(0.02)
    code = sys.wait(pid, false)
  end
  if not code then sys.kill(pid, 'TERM') end
  while not code do code = sys.wait(pid, true) end
  return sys.interrupted() and code ~= 0 and 130 or code
end

---@param given string[]
---@param cli table
---@return integer
function demo.run(given, cli)
  local show -- its value is optional, which cli.parse does not support
  for i = #given, 1, -1 do
    if given[i]:find '^%-%-show=' then show, given[i] = given[i], '--show' end
  end
  local options, words = cli.parse(demo, given)
  if options.help then return cli.print_help(demo) end
  local name, names = words[1], table.concat(demo.names(), ', ')
  if words[2] or not name and next(options) then cli.stop(2, 'name one demo: ', names) end
  if not name then
    for _, one in ipairs(demo.names()) do io.stdout:write(('%-11s%s\n'):format(one, demo.about(one))) end
    io.stdout:flush()
    cli.say 'Run one with `tidelock demo NAME`, and add --show to watch it in a browser.'
    return 0
  end
  local script = FOLDER .. name .. '.lua'
  if name:find '/' or not pages.file(script) then cli.stop(2, 'there is no demo ', name, '; choose from: ', names) end
  if options.source then
    io.stdout:write(pages.file(script))
    return 0
  end
  if options.copy then
    if options.copy == '' then cli.stop(2, '--copy needs a directory') end
    local done, why = extract(script, options.copy)
    if not done then cli.stop(1, why) end
    cli.say('Copied. Run it with: cd ', shell.quote(options.copy), ' && tidelock run ', script)
    return 0
  end
  local line = { 'run', options.mode and '--mode=' .. options.mode }
  line[#line + 1] = options.seed and '--seed=' .. options.seed
  line[#line + 1] = show or options.show and '--show'
  line[#line + 1] = script
  local dir, why = sys.tmpdir()
  if not dir then cli.stop(1, why) end
  local code
  code, why = extract(script, dir)
  code = code and run_in(dir, line)
  if code == 130 and sys.isatty(1) then io.stdout:write '\n\27[J' end -- erases the view of the nodes, if the demo could not
  os.execute('rm -rf -- ' .. shell.quote(dir))
  return code or cli.stop(1, why)
end

return demo
