-- tidy_spec.lua: the shape of the source is tested: floors, doors, purity, sizes, and that comments name files that are there.
local comments = require 'spec.support.comments'
local graph = require 'spec.support.call_graph'

local BUILD = os.getenv('TIDELOCK_BUILD') or 'build/release'

local function lines_of(command)
  local out, pipe = {}, assert(io.popen(command))
  for line in pipe:lines() do out[#out + 1] = line end
  pipe:close()
  return out
end

-- The rooms that each room may include, beside itself: an include points down only.
local below = {
  base = '', raft = 'base', state = 'base', wire = 'base raft', storage = 'base raft wire', rows = 'base state wire',
  script = 'base state wire rows', machine = 'base raft state wire storage rows script',
  replica = 'base raft state wire storage rows script machine', net = 'base raft wire',
  node = 'base raft state wire storage rows script machine replica net',
  history = 'base',
  sim = 'base raft state wire storage rows script machine replica history',
  cli = 'base raft state wire storage rows script machine replica net node history sim',
}

-- Folders within a room, the lowest first: a file includes and calls only what is beside it or below it. Files in no folder stand above all
-- of them, but their headers are everybody's.
local order = { sim = 'disk cores lab cluster swarm workload', script = 'language module host extension testing',
  machine = 'apply membership code snapshot', replica = 'shared log snapshot members mend state requests links restore' }

-- The files of a room that call each other in a circle: how many the longest circle has. A room that is not named has none. Where a
-- change makes one shorter, write the new number here; none may grow.
local circles = { raft = 9, script = 3, machine = 2, node = 2, sim = 6, cli = 2 }

-- Each foreign library has one door.
local doors = { ['ev.h'] = 'net node', ['lua.h'] = 'script cli', ['lauxlib.h'] = 'script cli', ['lualib.h'] = 'script cli',
  ['luajit.h'] = 'script cli', ['pthread.h'] = 'node', ['threads.h'] = 'node', ['xxhash.h'] = 'base', ['zstd.h'] = 'storage',
  ['zstd_errors.h'] = 'storage', ['llhttp.h'] = 'wire', ['histedit.h'] = 'cli', ['libaio.h'] = 'node' }

local sources = lines_of("find src -name '*.[ch]' | sort")

local function each_line(f)
  for _, path in ipairs(sources) do
    local number = 0
    for line in io.lines(path) do
      number = number + 1
      f(path, number, line)
    end
  end
end

local function read(path)
  local file = assert(io.open(path, 'rb'))
  local text = file:read('*a')
  file:close()
  return text
end

local function has(list, word) return (' ' .. list .. ' '):find(' ' .. word .. ' ', 1, true) ~= nil end

describe('the source', function()
  it('includes downward only', function()
    local wrong = {}
    each_line(function(path, number, line)
      local room, to = path:match('^src/(%w+)/'), line:match('^#include "(%w+)/')
      if to and to ~= room and not has(below[room], to) then wrong[#wrong + 1] = path .. ':' .. number .. ' ' .. line end
    end)
    assert.same({}, wrong)
  end)

  it('includes and calls downward only between the folders of a room', function()
    local wrong = {}
    for room, folders in pairs(order) do
      local rank, count = {}, 0
      for folder in folders:gmatch('%a+') do rank[folder], count = count, count + 1 end
      local function rank_of(file)
        local folder = file:match(room .. '/(%w+)/')
        return folder and assert(rank[folder], folder) or count
      end
      local function check(file, does, to)
        if rank_of(file) < rank_of(to) then wrong[#wrong + 1] = file .. does .. to end
      end
      for file, calls in pairs(graph.read(BUILD, room)) do for to in pairs(calls) do check(file, ' calls ', to) end end
      each_line(function(path, _, line)
        local to = path:find('^src/' .. room .. '/') and line:match('^#include "(' .. room .. '/%w+/.-)"')
        if to then check(path, ' includes ', to) end
      end)
    end
    assert.same({}, wrong)
  end)

  it('has no longer circles of files than it had', function()
    local found = {}
    for room in pairs(below) do
      local longest = graph.circles(graph.read(BUILD, room))[1]
      found[room] = longest and #longest
    end
    assert.same(circles, found)
  end)

  it('reaches each library through its door', function()
    local wrong = {}
    each_line(function(path, number, line)
      local room, header = path:match('^src/(%w+)/'), line:match('^#include <([%w/_.]+)>')
      if header and doors[header] and not has(doors[header], room) then wrong[#wrong + 1] = path .. ':' .. number .. ' ' .. header end
      if header and header:find('^openssl/') and room ~= 'base' and room ~= 'net' then
        wrong[#wrong + 1] = path .. ':' .. number .. ' ' .. header
      end
      if header and header:find('^msgpack') and room ~= 'wire' then wrong[#wrong + 1] = path .. ':' .. number .. ' ' .. header end
    end)
    assert.same({}, wrong)
  end)

  it('keeps raft/ and state/ pure: no symbol but their own, base, and memcpy and its kin', function()
    for _, room in ipairs { 'raft', 'state' } do
      local allowed, wrong = { memcpy = true, memmove = true, memset = true, memcmp = true, memchr = true,
        _GLOBAL_OFFSET_TABLE_ = true, __stack_chk_fail = true }, {}
      for _, line in ipairs(lines_of(('nm --defined-only %s/%s/*.o %s/base/*.o'):format(BUILD, room, BUILD))) do
        local name = line:match('^%x+ [TDBR] (.+)$')
        if name then allowed[name] = true end
      end
      for _, line in ipairs(lines_of(('nm -u %s/%s/*.o'):format(BUILD, room))) do
        local name = line:match('^%s+U (.+)$')
        if name and not allowed[name] then wrong[#wrong + 1] = room .. ' ' .. name end
      end
      assert.same({}, wrong)
    end
  end)

  -- FFI looks a name up when the call comes, and the linker passes over one that is nowhere.
  it('declares and exports the C functions that lua/internal/native/ calls', function()
    local C, there, wrong, count = require('spec.support.core').load('cli/native.h'), {}, {}, 0
    for _, line in ipairs(lines_of('nm -D --defined-only ' .. BUILD .. '/tidelock')) do there[line:match('%S+$')] = true end
    for _, name in ipairs(lines_of("grep -rohE '\\<C\\.[A-Za-z]\\w*' lua/internal/native* | sort -u")) do
      name, count = name:sub(3), count + 1
      if not pcall(function() return C[name] end) or not (there[name] or name:find('^%u')) then wrong[#wrong + 1] = name end
    end
    assert.same({}, wrong)
    assert(count > 60, count)
  end)

  it('gives the machine its jobs through one gate', function()
    local wrong = {}
    each_line(function(path, number, line)
      if path ~= 'src/replica/shared/gate.c' and line:find('env.apply(', 1, true) then wrong[#wrong + 1] = path .. ':' .. number end
    end)
    assert.same({}, wrong)
  end)

  it('allocates through base/ alone', function()
    local wrong = {}
    each_line(function(path, number, line)
      if not path:find('^src/base/') and (line:find('[^_%w]malloc%(') or line:find('[^_%w]calloc%(')
        or line:find('[^_%w]realloc%(') or line:find('[^_%w]abort%(')) then wrong[#wrong + 1] = path .. ':' .. number end
    end)
    assert.same({}, wrong)
  end)

  it('has no function over 75 lines', function()
    local wrong = {}
    for _, path in ipairs(sources) do
      local number, start, name = 0, nil, nil
      for line in io.lines(path) do
        number = number + 1
        if line:find('^[%a].*%)$') or line:find('^[%a].*[,(]$') then name = line end
        if line:find('^{') then start = number end
        if line:find('^}') and start then
          if number - start > 75 and path:find('%.c$') then wrong[#wrong + 1] = path .. ': ' .. tostring(name) end
          start = nil
        end
      end
    end
    assert.same({}, wrong)
  end)

  it('begins each file with a comment that names it, and has no tabs or trailing blanks', function()
    local wrong = {}
    each_line(function(path, number, line)
      if number == 1 and not line:find('^/%* ' .. path:gsub('^src/', ''):gsub('%p', '%%%0')) then wrong[#wrong + 1] = path end
      if line:find('\t') or line:find('%s$') then wrong[#wrong + 1] = path .. ':' .. number end
    end)
    assert.same({}, wrong)
  end)

  -- A path may begin at the top, in src/, lua/ or spec/, or in a folder that the file itself is in. Within a room of src/ a name of C
  -- without a folder is a file of that room.
  it('names in comments and in its pages only files that exist', function()
    local there, wrong, count = {}, {}, 0
    for _, path in ipairs(lines_of('find *.md src lua spec examples -type f')) do
      there[path] = true
      local room, name = path:match('^src/(%w+)/'), path:match('[^/]+$')
      there[':' .. name] = true
      if room then there[room .. ':' .. name] = true end
    end
    local function exists(name, path)
      local room = path:match('^src/(%w+)/')
      if name:find('%.[ch]$') and not name:find('/') then return there[(room or '') .. ':' .. name] end
      local folder = path
      repeat
        folder = folder:match('^(.*)/[^/]*$')
        if there[folder and folder .. '/' .. name or name] then return true end
      until not folder
      return there['src/' .. name] or there['lua/' .. name] or there['spec/' .. name]
    end
    for _, path in ipairs(lines_of("find src lua spec -name '*.[ch]' -o -name '*.lua' -o -name README.md | sort")) do
      local text, number = read(path), 0
      if not path:find('%.md$') then text = comments.only(text, path:find('%.lua$') and 'lua' or 'c') end
      for line in text:gmatch('([^\n]*)\n') do
        number = number + 1
        for _, name in ipairs(comments.files(line)) do
          count = count + 1
          if not exists(name, path) then wrong[#wrong + 1] = path .. ':' .. number .. ' ' .. name end
        end
      end
    end
    assert.same({}, wrong)
    assert(count > 1000, count)
  end)

  it('is as src/README.md says: what a directory may include, and the names of functions', function()
    local page, names, above, told, wrong = read('src/README.md'), {}, {}, {}, {}
    for room, cell in page:gmatch('\n| `(%a+)/` |[^\n]*|([^|\n]*)|') do
      local rooms = {}
      for name in cell:gmatch('`(%a+)`') do rooms[name] = true end
      if cell:find('all above', 1, true) then
        local but = rooms
        rooms = {}
        for name in pairs(above) do rooms[name] = not but[name] or nil end
      end
      above[room], told[room] = true, rooms
    end
    local truth = {}
    for room, list in pairs(below) do
      truth[room] = {}
      for name in list:gmatch('%a+') do truth[room][name] = true end
    end
    assert.same(truth, told)
    for _, path in ipairs(sources) do
      for name in read(path):gmatch('%l+_[%l_]+') do names[name] = true end
    end
    for name in page:gmatch('`(%l+_[%l_]+)[`(]') do if not names[name] then wrong[#wrong + 1] = name end end
    assert.same({}, wrong)
  end)

  it('has Lua that luacheck finds nothing in', function()
    assert.same({}, lines_of('make -s tidy-lua 2>&1 | grep -E "^    (lua|examples|spec)/"'))
  end)

  it('has C that clang-tidy finds nothing in', function()
    assert.same({}, lines_of("make tidy-c 2>&1 | grep -E 'error:|^make: .*Error'"))
  end)

  it('is formatted (make fmt)', function()
    -- Versions of clang-format disagree about a few constructs, so no source can satisfy all of them.
    if not lines_of('clang-format --version')[1]:find 'version 14%.' then return pending 'the format is that of clang-format 14' end
    assert.same({}, lines_of("find src -name '*.[ch]' | xargs clang-format --dry-run 2>&1 | sed -n 's/: warning.*//p' | head -20"))
  end)

  it('cites the paper in every file of raft/', function()
    for _, path in ipairs(lines_of("ls src/raft/*.c src/raft/*.h")) do
      local file = io.open(path)
      local text = file:read('*a')
      file:close()
      assert.truthy(text:find('§', 1, true) or text:find('Figure', 1, true) or text:find('paper', 1, true), path)
    end
  end)
end)
