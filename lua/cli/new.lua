-- cli/new.lua: writes a first service, its spec, and a scenario with a cluster that runs it; or a hook and its spec.
local pages = require 'tidelock.pages'
local sys, from, types = require 'tidelock.sys', require 'cli.new_from', require 'internal.service_types'

local MODULE = [[
-- NAME.lua: counts things by name. A beginning: change it into what you need.
--
--   tidelock dev NAME.lua --data .NAME.dev     three nodes on this machine, which keep their data
--   . .NAME.dev/env                            in another terminal: use these nodes
--   tidelock call NAME.add apples 3
--   tidelock query NAME.get apples
--   tidelock check NAME.lua                    what would be refused
--   tidelock test                              NAME_spec.lua
--   tidelock test --check-determinism NAME.lua
--   tidelock sim NAME.lua --seeds 1..20        real nodes on virtual time, under faults
--   tidelock sim NAME_scenario.lua             a leader that is killed; `tidelock run` it, and the nodes are real

---@type tidelock.module
local NAME = { name = 'NAME', version = 1, commands = {}, queries = {}, state = {
  counts = { row = ':int(0..)' }, -- a whole number for each name
} }

NAME.commands.add = {
  args = 'name n:int(1..)=1', returns = ':int', help = 'count; the new number',
  ---@param ctx NAME.ctx
  run = function(ctx, name, n)
    local counts = ctx.state.counts -- whatever a command changes in ctx.state is replicated
    counts[name] = (counts[name] or 0) + n
    ctx.emit('added', name, counts[name])
    return counts[name]
  end,
}

NAME.commands.take = {
  args = 'name n:int(1..)=1', returns = ':int', help = 'take some away; what is left',
  ---@param ctx NAME.ctx
  run = function(ctx, name, n)
    local counts = ctx.state.counts
    if (counts[name] or 0) < n then return ctx.fail('TOO_FEW', 'there are not so many') end
    counts[name] = counts[name] - n
    return counts[name]
  end,
}

NAME.queries.get = {
  args = 'name', returns = ':int', help = 'how many',
  ---@param ctx NAME.ctx
  run = function(ctx, name) return ctx.state.counts[name] or 0 end,
}

NAME.queries.list = {
  args = '', returns = 'list of name count:int', help = 'the first 100 names and their counts',
  ---@param ctx NAME.ctx
  run = function(ctx)
    -- ctx.db has the same rows, and adds lists, ranges, indexes and expiry.
    return ctx.db.counts:list { keys = ctx.all, limit = 100, row = function(name, count) return { name = name, count = count } end }
  end,
}

-- What a client of the simulator does next.
function NAME.workload(ctx) return { ctx.random(2) == 1 and 'add' or 'take', 'thing ' .. ctx.random(4), ctx.random(5) } end

-- What the simulator holds every node to, after every entry.
function NAME.invariant(ctx)
  for name, count in pairs(ctx.state.counts) do
    if count < 0 then return false, name .. ' is below zero' end
  end
end

return NAME
]]

local SPEC = [[
-- NAME_spec.lua: tidelock test NAME_spec.lua
local test = require 'tidelock.test'

describe('NAME', function()
  local h
  before_each(function()
    h = test.host 'NAME.lua'
    h:always(function(query) return query('get', 'apples') >= 0 end)
  end)

  it('counts', function()
    assert.equal(3, h:call('add', 'apples', 3))
    assert.equal(4, h:call('add', 'apples'))
    assert.emitted(h, 'added', 'apples', 4)
    assert.same({ { name = 'apples', count = 4 } }, h:query 'list')
  end)

  it('gives no more than there is, and then changes nothing', function()
    h:call('add', 'apples', 2)
    local _, err = h:call('take', 'apples', 3)
    assert.equal('TOO_FEW', err.code)
    assert.holds(h, 'counts', { apples = 2 })
  end)

  it('is the same after a snapshot', function()
    h:call('add', 'apples', 2)
    h:through_snapshot()
    assert.equal(1, h:call('take', 'apples'))
  end)
end)
]]

local SCENARIO = [[
-- NAME_scenario.lua: the leader is killed while clients call; nothing is lost.
--
--   tidelock sim NAME_scenario.lua --seeds 1..20      on virtual time, as each seed has it
--   tidelock run NAME_scenario.lua                    three real processes
local here = arg[0]:match('^(.*/)') or ''
local c = require 'tidelock.cluster' { nodes = 3, machines = { NAME = here .. 'NAME.lua' } }

BEFORE
c:step('clients call, and the leader is killed', function()
  for client = 1, 3 do
    c:go(function()
      for _ = 1, 10 do MEANWHILE end -- some may end unknown
    end)
  end
  local old = c:leader():kill()
  c:wait_leader { not_node = old }
  old:start()
end)
c:step('all nodes are equal, and what was acknowledged is there', function()
  c:wait_equal()
  AFTER
end)
]]

local PAGE = [[
<!doctype html>
<!-- NAME.html: a live page for NAME.lua. `tidelock dev NAME.lua` serves it; other nodes need --http-files NAME.html. -->
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>NAME</title>
<style>
  html { color-scheme: light dark }
  body { font: 1rem/1.6 system-ui, sans-serif; max-width: 30rem; margin: 2rem auto; padding: 0 1rem }
  [role=alert] { color: light-dark(#c00, #f99) }
  #state:not(:empty) ~ ul { opacity: .5 }
</style>
<h1>NAME</h1>
<p id="user" role="status"></p>
<p id="state" role="status"></p>
<form>
  <label>Name <input name="thing" value="apples" required></label>
  <button value="add">Add</button>
  <button value="take">Take</button>
</form>
<p id="error" role="alert"></p>
<p id="waiting" role="status"></p>
<ul></ul>
<p id="list-error" role="alert"></p>

<script type="module">
  import { connect } from '../client.js' // relative, so that it also works below a proxy's path

  const isLoopback = ['127.0.0.1', 'localhost', '[::1]'].includes(location.hostname)
  const form = document.querySelector('form')
  const showError = error => { document.querySelector('#error').textContent = error?.message ?? '' }

  function showUser(user, isRefused) {
    const advice = isRefused ? 'If tidelock dev was restarted, open the new link that it has printed.'
      : 'Under tidelock dev, calls still run, but without ctx.user. To log in, open a link that it has printed.'
    document.querySelector('#user').textContent = user ? `Logged in as ${user}` : `Not logged in.${isLoopback ? ` ${advice}` : ''}`
  }
  showUser()

  function showState(state, error) {
    document.querySelector('#state').textContent = state === 'connected' ? '' : 'Not connected, so this page may be out of date.'
    if (error?.code === 'DENIED') showUser(undefined, true)
  }

  // The client finds the other nodes, and runs each command once, even across a failover. Each tab keeps its own login.
  const db = connect(undefined, { keepLogin: true, onUser: showUser, onState: showState })

  // `tidelock dev` prints a login link for each of its users. On a public host, such a link could put a visitor into a stranger's account.
  function logInFromLink() {
    const credential = new URLSearchParams(location.hash.slice(1)).get('tidelock_dev_login')
    if (!credential) return
    history.replaceState(null, '', location.pathname + location.search) // keeps the credential out of bookmarks and copied addresses
    if (isLoopback) db.logIn(credential).then(() => showError(), showError)
    else showError(new Error('A login link works only on localhost. Open the address that tidelock dev prints.'))
  }
  logInFromLink()
  addEventListener('hashchange', logInFromLink)

  function showList(rows, error) {
    const items = rows.map(row => Object.assign(document.createElement('li'), { textContent: `${row.name}: ${row.count}` }))
    document.querySelector('ul').replaceChildren(...items)
    document.querySelector('#list-error').textContent = error?.message ?? ''
  }

  // A callback runs again whenever the result changes, in every open tab.
  db.live('NAME.list', [], rows => showList(rows), error => showList([], error))

  let waiting = 0
  form.onsubmit = async event => {
    event.preventDefault()
    showError()
    waiting++
    document.querySelector('#waiting').textContent = 'Waiting for the answer …'
    await db.call(`NAME.${event.submitter.value}`, [form.elements.thing.value]).catch(showError)
    if (--waiting === 0) document.querySelector('#waiting').textContent = ''
  }
</script>

<script type="module">
  // During development, reload when this file is saved. It is a script of its own, so that it survives an error above.
  let loaded
  while (['127.0.0.1', 'localhost'].includes(location.hostname)) {
    const saved = await fetch(location.href, { cache: 'no-store' }).then(answer => answer.ok ? answer.text() : loaded, () => loaded)
    if (saved !== (loaded ??= saved)) location.reload()
    await new Promise(resolve => setTimeout(resolve, 500))
  }
</script>
</html>
]]

-- For lua-language-server. tidelock_types.lua is lua/tidelock/types.lua, followed by SPEC_TYPES.
local LUARC = '{ "runtime.version": "LuaJIT" }\n'
local SPEC_TYPES = [[

-- The globals of specs.
---@type fun(title: string, body?: function), fun(title: string, body: function), fun(title: string, body?: function)
it, describe, pending = nil, nil, nil
---@type fun(f: function), fun(f: function), fun(f: function), fun(f: function), fun(f: function)
before_each, after_each, setup, teardown, finally = nil, nil, nil, nil, nil
---@type any
assert = nil
]]

local COUNTS = { "assert(c:call('NAME.add', 'apples', 3))", "c:call('NAME.add', 'pears')",
  "assert(c:query('NAME.get', 'apples') == 3)\n  assert(c:query('NAME.get', 'pears') <= 30)" }

-- Puts the name where a text has NAME, and what its first lines say of commands into one column.
local function named(text, name)
  local function said(line) return line:match '^(%-%-   %S.-)   *(%S.*)$' end
  local lines, wide, head = {}, 0, true
  for line in text:gsub('NAME', name):gmatch '([^\n]*)\n' do
    head = head and line:find '^%-%-' ~= nil
    lines[#lines + 1] = line
    if head and said(line) then wide = math.max(wide, #said(line)) end
  end
  for i, line in ipairs(lines) do
    if not line:find '^%-%-' then break end
    local command, text_of = said(line)
    if command then lines[i] = command .. (' '):rep(wide - #command + 3) .. text_of end
  end
  return table.concat(lines, '\n') .. '\n'
end

-- Names that the host uses as mounts, and a function that the module's file would hide from itself.
local taken = { tidelock = true, watch = true, status = true, batch = true, require = true }

local function exists(path)
  local file = io.open(path, 'rb')
  return file ~= nil and file:close()
end

-- Writes all files and the types of a service, or none. -> the paths; nil, why
local function write_all(files, name, is_service)
  local made = {}
  local function undo(why)
    for _, path in ipairs(made) do os.remove(path) end
    return nil, why
  end
  for i, file in ipairs(files) do
    local out, why = io.open(file.path, 'wb')
    if not out then return undo(why) end
    made[i] = file.path
    local written, bad = out:write(file.shared and file[2] or named(file[2], name))
    local closed, late = out:close()
    if not (written and closed) then return undo(file.path .. ': ' .. (bad or late or 'cannot be written')) end
  end
  if not is_service then return made end
  local path, why = types.write_beside(files[1].path)
  if not path then return undo(why) end
  made[#made + 1] = path
  return made
end

-- Copies examples as they are, or lists them.
local function copy_examples(options, cli)
  local example_files = require 'cli.example_files'
  if options.web or options.policy or options.format then cli.stop(2, 'new: --web, --policy and --format need a NAME, and no --from') end
  if options.from == 'list' then return io.stdout:write(table.concat(example_files.names(), '\n'), '\n') and 0 end
  local names = {}
  for name in options.from:gmatch '[^,]+' do names[#names + 1] = name end
  local paths, unknown = example_files.find(names)
  if not paths or not paths[1] then cli.stop(2, "new: there is no example '", unknown or '', "'; see tidelock new --from list") end
  local done, why, is_there = example_files.write(paths, options.dir or '.')
  if not done then cli.stop(is_there and 6 or 1, why) end
  for _, path in ipairs(paths) do io.stdout:write(options.dir and options.dir .. '/' or '', path, '\n') end
  return 0
end

return {
  summary = 'create a service with a spec, a scenario and types', part = 'Start', pages = 'tutorial services testing',
  forms = { { 'tidelock new NAME [--from SERVICE | --web | --policy | --format] [--dir DIR]' },
    { 'tidelock new --from EXAMPLE,...|list [--dir DIR]' } },
  examples = {
    { 'tidelock new stock', 'create a service, test it, simulate it, and run it' },
    { 'tidelock test stock_spec.lua' },
    { 'tidelock sim stock_scenario.lua' },
    { 'tidelock dev stock.lua' },
    { 'tidelock new board --web', 'create a service with a web page' },
    { 'tidelock new jobs --from queue', 'begin with a copy of the service queue' },
    { 'tidelock new --from seats,proxies', 'copy these examples and their files to examples/' },
  },
  paragraphs = { [[Writes NAME.lua, a module with a workload and an invariant for the simulator, NAME_spec.lua, NAME_scenario.lua, a script that
    drives a cluster of it, and NAME_types.lua, types for your editor (tidelock help types). Exit 6 if one of them exists. It adds
    tidelock_types.lua and .luarc.json for lua-language-server, unless they exist.]],
    [[Without NAME, --from copies examples unchanged to examples/, where the manual expects them, with their specs and the files they name.
    `--from list` lists them; a folder, such as formats, demos, containers, proxies or embed, means all of it. Exit 6 if a file exists with
    other contents.]] },
  options = {
    { '--from SERVICE', 'begin with a service that comes with tidelock, and with its spec: ' .. table.concat(from.names, ' ') },
    { '--web', [[also write NAME.html, a live page, and let logged-in users call the service. tidelock dev NAME.lua serves the page, and
      prints a link to it for each of --users (tidelock help shipping)]] },
    { '--policy', 'write a membership policy and its spec instead of a service (tidelock help policies)' },
    { '--format', 'write a snapshot format and its spec instead of a service (tidelock help formats)' },
    { '--dir DIR', 'write the files there (.)' },
  },
  run = function(options, words, cli)
    local name = words[1]
    if options.from and not name then return copy_examples(options, cli) end
    if #words ~= 1 or not name:match('^[a-z][a-z0-9_]*$') or #name > 48 then
      cli.stop(2, 'new: wants a name like stock: a to z, digits and _, at most 48')
    end
    if taken[name] or require 'tidelock.node'.parse('local ' .. name) == nil then
      cli.stop(2, 'new: ', name, ' cannot be the name of a service: it is a word of Lua, or one that tidelock keeps for itself')
    end
    if options.web and options.from then cli.stop(2, 'new: the page of --web is for the default service; omit --from') end
    if options.policy and options.format then cli.stop(2, 'new: give either --policy or --format') end
    local hook = options.policy and 'policy' or options.format and 'format'
    if hook and (options.web or options.from) then cli.stop(2, 'new: --web and --from are for services; omit them or --', hook) end
    local texts = hook and require('cli.new_' .. hook) or { module = MODULE, spec = SPEC }
    local module, spec, acts = texts.module, texts.spec, COUNTS
    if options.web then module = module:gsub('\n  args = ', "\n  allow = 'users', args = ") end
    if options.from then
      module, spec, acts = from.texts(options.from)
      if not module then
        cli.stop(2, "new: --from: there is no service '", options.from, "'; there are ", table.concat(from.names, ' '),
          '. To copy any other example, omit the name: tidelock new --from list')
      end
    end
    local scenario = SCENARIO:gsub('%u+', { BEFORE = acts[1], MEANWHILE = acts[2], AFTER = acts[3] })
    if not acts[2]:find 'client' then scenario = scenario:gsub('for client =', 'for _ =') end
    local directory = options.dir or '.'
    if options.dir then
      local ok, why = sys.mkdir(directory, true)
      if not ok then cli.stop(1, why) end
    end
    local files = {}
    for _, file in ipairs { { name .. '.lua', module }, { name .. '_spec.lua', spec }, { name .. '_scenario.lua', scenario, skip = hook },
      { name .. '_types.lua', skip = hook }, { '.luarc.json', LUARC, shared = true },
      { 'tidelock_types.lua', pages.file 'lua/tidelock/types.lua' .. SPEC_TYPES, shared = true },
      options.web and { name .. '.html', PAGE } or nil } do
      file.path = (options.dir and directory .. '/' or '') .. file[1]
      local there = exists(file.path)
      if there and not file.shared and not file.skip then cli.stop(6, file.path, ': there is such a file already') end
      if file[2] and not there and not file.skip then files[#files + 1] = file end -- the types are made from the service
    end
    local made, why = write_all(files, name, not hook)
    if not made then cli.stop(1, cli.lines(why)) end
    io.stdout:write(table.concat(made, '\n'), '\n')
    local quote = require 'internal.shell'.quote
    if hook then
      local path = quote(files[1].path)
      cli.say('next: tidelock test ', quote(files[2].path), '; tidelock check ', path, '; tidelock deploy --', hook, ' ', path)
      return
    end
    cli.say('next: tidelock test ', quote(files[2].path), '; tidelock sim ', quote(files[3].path), '; tidelock dev ', quote(files[1].path),
      ' --data ', quote((files[1].path:gsub('([^/]*)%.lua$', '.%1.dev'))), options.web and ' --users ann,bob' or '')
  end,
}
