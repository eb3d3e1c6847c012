-- spec/support/needs.lua: holds a spec file to the programs and releases that it declares, whatever else the machine has.
--
-- A line "-- Needs: NAME ..." in the file, or in needs.txt of its folder, names groups of src/package/needs.mk and the previous release.
-- spec/spec.mk provides those. A run that leaves some out names them in SPEC_WITHOUT, and helper.lua skips the cases tagged #NAME.
-- Without the git history, every run leaves out the release, and the cases tagged #history.
local ffi = require 'ffi'
local sh = require 'spec.support.sh'

-- Specs declare these functions too, so they get other names here.
ffi.cdef [[
int needs_setenv(const char *name, const char *value, int overwrite) asm("setenv");
int needs_unsetenv(const char *name) asm("unsetenv");
]]

local needs = {}

-- The commands of specs name the compiler as $CC, which make sets. This serves a run of busted by hand.
ffi.C.needs_setenv('CC', 'cc', 0)

local function read(path)
  local file = io.open(path)
  if not file then return '' end
  local text = file:read '*a'
  file:close()
  return text
end

local function set_of(words)
  local set = {}
  for word in words:gmatch '%S+' do set[word] = true end
  return set
end

---@type table<string, boolean>
needs.LEFT_OUT = set_of(os.getenv 'SPEC_WITHOUT' or '')

local latest, commit = read 'spec/support/released.mk':match '\nRELEASES := (%S+):(%S+)\n'
---@type string the previous release, which is the only one that specs run
needs.LATEST = assert(latest, 'RELEASES in spec/support/released.mk must be one VERSION:COMMIT')
---@type table<string, string> by version
needs.COMMITS = { [latest] = commit }

---@type boolean
needs.HAS_HISTORY = sh(('git cat-file -e %s 2> /dev/null'):format(commit)) == 0
if not needs.HAS_HISTORY then needs.LEFT_OUT.history, needs.LEFT_OUT[latest] = true, true end

-- The group of each command. The lab's tools are not among them, because clang may be the compiler of any build.
local GROUPS = {}
for group, list in read 'src/package/needs.mk':gsub('\\\n', ''):gmatch '\nNEEDS_(%S+) *:=([^\n]*)' do
  for file in list:gmatch ' ([^%s:]+):' do
    local command = file:match '^/usr/s?bin/(.*)' or file:match '^[^/]*$'
    if command and not command:find '%.[ah]$' then GROUPS[command] = group end
  end
end

local PATH = os.getenv 'PATH'
local declared -- by the current file; nil if it may use anything

---@param name string a group or a version
---@return boolean
function needs.has(name)
  return not needs.LEFT_OUT[name] and (declared == nil or declared[name] == true)
end

---@param name string a group or a version, which the caller is about to use
function needs.check(name)
  assert(declared == nil or declared[name], ('the spec uses %s: add it to the line "-- Needs:" of its file'):format(name))
  assert(not needs.LEFT_OUT[name], ('this run leaves out %s: put #%s into the title of the case or its group'):format(name, name))
end

-- Returns a folder for PATH, in which the command only fails.
local function hide(root, group, command)
  local folder = ('%s/build/hidden/%s'):format(root, group)
  if read(folder .. '/' .. command) == '' then
    os.execute(("mkdir -p '%s' && ln -s ../../../spec/support/undeclared.sh '%s/%s' 2> /dev/null"):format(folder, folder, command))
  end
  return folder
end

-- Reads the declarations of a file that is about to run, and hides the other programs from the processes that it starts.
-- Files with other names than *_spec.lua have make targets of their own, which provide for them.
---@param path string
function needs.enter(path)
  declared = nil
  if path:find '_spec%.lua$' then
    local text = '\n' .. read(path) .. '\n' .. read((path:gsub('[^/]*$', 'needs.txt', 1)))
    local names = 'busted'
    for line in text:gmatch '\n%-%- Needs:([^\n]*)' do names = names .. line end
    declared = set_of(names)
  end
  local _, root = sh 'printf %s "$PWD"'
  local hidden, search = {}, PATH
  for command, group in pairs(GROUPS) do
    if not needs.has(group) then hidden[hide(root, group, command)] = true end
  end
  for folder in pairs(hidden) do search = folder .. ':' .. search end
  ffi.C.needs_setenv('PATH', search, 1)
  -- Specs start Debian's Python by its path. It cannot start without its home, and prints this value.
  if needs.has 'python' then
    ffi.C.needs_unsetenv 'PYTHONHOME'
  else
    ffi.C.needs_setenv('PYTHONHOME', '/add python to the Needs line of the spec', 1)
  end
end

return needs
