-- The manual (README.md, lua/help): its shell examples run on real nodes, its Lua is Lua, and it lists each request, limit, error and page.
--
-- The commands in blocks marked `sh` or `console` run on nodes of this spec (support/console.lua), but for those in `not_run`.
local P, console = require 'spec.support.processes', require 'spec.support.console'
local sh = P.sh

local function read(path)
  local file = assert(io.open(path, 'rb'))
  local text = file:read('*a')
  file:close()
  return text
end

local pages = {}
for name in select(2, sh 'ls lua/help'):gmatch('(%S+)%.md') do pages[name] = read('lua/help/' .. name .. '.md') end

-- The blocks of one kind in a page.
local function blocks(text, kind)
  local list = {}
  for block in text:gmatch('\n```' .. kind .. '\n(.-)\n```') do list[#list + 1] = block end
  return list
end

-- Returns a page without its code.
local function prose(text) return (text:gsub('```.-```', ''):gsub('`.-`', '')) end

-- Returns the set of the anchors that a repository's browser gives to the headings of a page.
local function anchors(text)
  local set = {}
  for heading in text:gsub('```.-```', ''):gmatch '\n#+ ([^\n]+)' do set[heading:lower():gsub('[^%w _-]', ''):gsub(' ', '-')] = true end
  return set
end

-- Returns the names in the first cells of a page's tables, where they are names between commas, with how often each is there.
local function listed(text)
  local found = {}
  for cell in text:gmatch('\n| ([^|]+) |') do
    for name in (cell:gsub('`', '') .. ', '):gmatch('(.-), ') do found[name] = (found[name] or 0) + 1 end
  end
  return found
end

local function hold_all(names, page)
  local found, wrong = listed(pages[page]), {}
  for name in names:gmatch('%S+') do
    if found[name] ~= 1 then wrong[#wrong + 1] = ('%s is listed %d times'):format(name, found[name] or 0) end
  end
  assert.same({}, wrong, page)
end

-- Returns the names that a pattern finds in a source file, each once.
local function named(path, pattern)
  local list, seen = {}, {}
  for name in read(path):gmatch(pattern) do
    if not seen[name] then seen[name], list[#list + 1] = true, name end
  end
  assert.is_true(#list > 3, path)
  return table.concat(list, ' ')
end

describe('the manual', function()
  it("creates no client in a React component's file, which a hot reload runs again", function()
    local components = blocks(pages.clients, 'tsx')
    assert.is_true(#components > 0)
    for _, block in ipairs(components) do assert.is_nil(block:find('connect[<(]'), block) end
  end)

  it('names every page in README.md', function()
    local readme = read 'README.md'
    for name in pairs(pages) do assert.truthy(readme:find('(lua/help/' .. name .. '.md)', 1, true), name) end
  end)

  it('has a table in README.md with the parts and pages in their order', function()
    local script = 'for _, part in ipairs(require [[cli.manual]].parts) do print(part.title, table.concat(part.topics, [[, ]])) end'
    local rows = {}
    for title, links in read 'README.md':match '\n## The manual\n(.*)':gmatch '\n| ([^|]+) | (%[[^|]+) |' do
      rows[#rows + 1] = ('%s\t%s\n'):format(title, (links:gsub('%[(.-)%]%b()', '%1')))
    end
    assert.same({ 0, table.concat(rows) }, { sh(("%s run -e '%s'"):format(P.BIN, script)) })
  end)

  it('refers to pages by links, whose files and headings exist', function()
    local files, wrong, count = { 'README.md' }, {}, 0
    for name in pairs(pages) do files[#files + 1] = 'lua/help/' .. name .. '.md' end
    for _, path in ipairs(files) do
      for target in prose(read(path)):gmatch '%]%((.-)%)' do
        local file, anchor = target:match '^([^#]*)#?(.*)'
        local exists, text = pcall(read, file == '' and path or path:gsub('[^/]*$', '') .. file)
        if not exists or anchor ~= '' and not anchors(text)[anchor] then wrong[#wrong + 1] = path .. ' links to ' .. target end
        count = count + 1
      end
      wrong[#wrong + 1] = read(path):find '`tidelock%s+help%s+%l+`' and path .. ' names a page by its command; write a link' or nil
    end
    assert.same({}, wrong)
    assert.truthy(count > 200, count)
  end)

  it('speaks of versions and runtimes only in the pages on upgrading', function()
    local wrong = {}
    local exempt = { changelog = true, compatibility = true, upgrading = true, ['old-versions'] = true }
    for name, text in pairs(pages) do
      text = prose(text)
      for _, mark in ipairs(exempt[name] and {} or { '%[%d%]', '[Rr]untimes?%s+%d', '%f[%d.]0%.%d+%.%d' }) do
        for found in text:gmatch(mark) do wrong[#wrong + 1] = name .. ': ' .. found end
      end
    end
    assert.same({}, wrong)
  end)

  it('prints links as commands', function()
    local script = "io.write(require [[cli.page]].links [=[%s]=])"
    for markdown, text in pairs {
      ['see [HTTP](http.md)'] = 'see `tidelock help http`',
      ['see [Selectors](api.md#selectors)'] = 'see "Selectors" in `tidelock help api`',
      ['see [API](api.md#row-schemas)'] = 'see "Row schemas" in `tidelock help api`',
      ['[Declare an index](api.md#indexes).'] = 'Declare an index ("Indexes" in `tidelock help api`).',
      ['add an [index](api.md#indexes).'] = 'add an index ("Indexes" in `tidelock help api`).',
      ['see [ctx](api.md#ctx)'] = 'see "ctx" in `tidelock help api`',
      ['as [guests](users.md#guests).'] = 'as guests (`tidelock help users`).',
      ['see [Roll back](#roll-back)'] = 'see "Roll back"',
      ['it orders [tasks](tasks.md).'] = 'it orders tasks (`tidelock help tasks`).',
      ['`ids:int[](1..20)`'] = '`ids:int[](1..20)`',
    } do assert.same({ 0, text }, { sh(("%s run -e '%s'"):format(P.BIN, script:format(markdown))) }) end
  end)

  it('has figures in README.md that are those of the benchmarks, rounded', function()
    local claims, measured = read 'README.md':match '\n## Speed\n(.-)\n## ', read 'spec/bench/README.md'
    local function cells(text, first)
      local found = {}
      for cell in text:match('\n| ' .. first .. '[^|]*|([^\n]*)'):gmatch '[^|]+' do found[#found + 1] = cell end
      return found
    end
    local function figure(cell) return tonumber((cell:match '[%d,.]+':gsub(',', ''))) end
    local function compare(row, exact)
      local claimed = cells(claims, row)
      assert.equal(#exact, #claimed)
      for i, cell in ipairs(claimed) do assert.equal(tonumber(('%.2g'):format(figure(exact[i]))), figure(cell), row) end
    end
    for _, outstanding in ipairs { '1 ', '64 ', '4,096 ' } do
      local rates = cells(measured, outstanding)
      compare(outstanding, { rates[1], rates[2], rates[6] })
    end
    for _, event in ipairs { 'leader killed', 'leader unplugged' } do
      compare(event, { cells(measured, event)[3], cells(measured:match(event .. ' |.*'), '| etcd')[2] })
    end
  end)

  it('prints every page', function()
    for name, text in pairs(pages) do
      local status, said = sh(('%s help %s'):format(P.BIN, name))
      assert.equal(0, status)
      assert.truthy(said:find(text:match('^# ([^\n]+)'), 1, true), name)
      assert.is_nil(said:match '[^\n]*%]%([%l#][^\n]*', name .. ' has a link that is not on one line')
    end
  end)

  it('has pages that explain each command, and COMMAND --help names them', function()
    local list, wrong, count = select(2, sh(P.BIN .. ' help --all')), {}, 0
    for command in list:match '^(.-)\nManual: ':gmatch '\n  (%l+) ' do
      count = count + 1
      local status, said = sh(('%s %s --help 2>&1'):format(P.BIN, command))
      local also = said:match '\nsee also:\n(.*)$' or ''
      if status ~= 0 or also == '' then wrong[#wrong + 1] = command .. ' --help names no page' end
      for line in also:gmatch '[^\n]+' do
        local topic = line:match '^  tidelock help (%l+) +%a'
        if not pages[topic] then wrong[#wrong + 1] = ('%s --help: there is no page %s'):format(command, topic or line)
        elseif not pages[topic]:find('tidelock ' .. command .. '%f[^%w_-]') then
          wrong[#wrong + 1] = ('%s --help names the page %s, which does not mention it'):format(command, topic)
        end
      end
    end
    assert.same({}, wrong)
    assert.truthy(count > 25, count)
    for name in pairs(pages) do assert.truthy(list:match '\nManual: .*':find('\n  ' .. name:gsub('%-', '%%-') .. ' +%a'), name) end
  end)

  it('has each page that a message names, and messages name them as in: (tidelock help limits)', function()
    local wrong, count = {}, 0
    for path in select(2, sh "find src lua -name '*.c' -o -name '*.lua'"):gmatch '%S+' do
      local text = read(path):gsub('"%s*\n%s*"', ''):gsub("'%s*\n%s*%.%. '", '')
      for at, topic in text:gmatch '()tidelock help (%l[%l-]*)%f[^%l:-]' do
        local before = text:sub(math.max(at - 5, 1), at - 1):match '[^\n]*$'
        count = count + 1
        local is_alias = read 'lua/cli/manual.lua':match 'manual.aliases = (%b{})':find(' ' .. topic .. " = '", 1, true)
        if not pages[topic] and not is_alias and not pcall(read, 'lua/cli/' .. topic .. '.lua') or before:lower():find 'see:? $' then
          wrong[#wrong + 1] = ('%s: %stidelock help %s'):format(path, before, topic)
        end
      end
    end
    assert.same({}, wrong)
    assert.truthy(count > 30, count)
  end)

  it('lists each limit, error and request', function()
    hold_all(named('src/machine/apply/limits.c', '\n    {"([%l_]+)", '), 'limits')
    hold_all(named('src/wire/error.h', 'X%(([%u_]+), '), 'errors')
    hold_all(named('src/wire/admin.h', '\n    %u+%(([%l_]+), '):gsub('%S+', 'tidelock.%0'), 'protocol')
  end)

  it('says of each error whether it is definite, its exit code, and whether a service may refuse with it', function()
    local told, words, p = {}, {}, P.new(0)
    for codes, definite, exit, service in pages.errors:gmatch '\n| ([%u_, ]+) | (%l+) | (%d+) | (%l+) |' do
      for code in codes:gmatch '[%u_]+' do
        words[#words + 1] = code
        told[#told + 1] = ('%s %s %s %s\n'):format(code, definite, exit, service == 'no' and 'no' or 'yes')
      end
    end
    p:write('m.lua', "return { name = 'm', version = 1, commands = { fail = function(ctx, code) return ctx.fail(code, 'as told') end } }")
    p:write('ask.lua', [[
      local h, wire = require 'tidelock.test'.host(arg[1]), require 'tidelock.wire'
      for i = 2, #arg do
        local definite, exit = wire.error_row(arg[i])
        local _, err = h:call('m.fail', arg[i])
        print(('%s %s %d %s'):format(arg[i], definite and 'yes' or 'no', exit, err.message == 'as told' and 'yes' or 'no'))
      end]])
    local said = select(2, sh(('%s run %s %s %s 2>&1'):format(P.BIN, p:path 'ask.lua', p:path 'm.lua', table.concat(words, ' '))))
    p:close()
    assert.equal(table.concat(told), said)
    assert.truthy(#told > 20)
  end)

  it('explains the options that secure a connection on one page', function()
    local shared = pages.calling:match '| Option | Variable | Contents |\n(.-)\n\n'
    for flag in ('token-file tls-ca cluster-key tls-cert tls-key'):gmatch '%S+' do
      assert.equal(1, select(2, shared:gsub('`%-%-' .. flag:gsub('%-', '%%-') .. ' ', '')), flag)
    end
  end)

  it('has Lua that can be read', function()
    for name, text in pairs(pages) do
      for _, block in ipairs(blocks(text, 'lua')) do
        local good, why = loadstring(block)
        assert.truthy(good, name .. ': ' .. tostring(why) .. '\n' .. block)
      end
    end
  end)

  it('has modules that tidelock check finds nothing in, and a spec that passes', function()
    local p, files = P.new(0), {}
    for name, text in pairs(pages) do
      for at, block in ipairs(blocks(text, 'lua')) do
        local is_other = block:find "require 'tidelock.sim'" or block:find '^%-%- tidelock start %-%-config'
        local is_converter = block:find '^return function%(record%)'
        if ('\n' .. block):find '\nreturn ' and not is_other and not is_converter then
          files[#files + 1] = p:write(name .. at .. '.lua', block .. '\n')
        end
      end
    end
    assert.truthy(#files >= 7, #files)
    local status, said = sh(('%s check %s 2>&1'):format(P.BIN, table.concat(files, ' ')))
    p:write('kv.lua', read 'examples/kv.lua')
    p:write('kv_spec.lua', blocks(pages.testing, 'lua')[1])
    local passed, told = sh(('cd %s && %s test kv_spec.lua 2>&1'):format(p.dir, (select(2, sh('realpath ' .. P.BIN)):gsub('%s', ''))))
    p:close()
    assert.equal(0, status, said)
    assert.equal(0, passed, told)
  end)

  describe('on real nodes', function()
    -- Commands that begin like this are not run here.
    local not_run = {
      ['tidelock dev '] = 'takes the default ports, and runs until Ctrl-C: dev_spec.lua',
      ['tidelock lab'] = 'takes a default port, and runs until Ctrl-C: lab_spec.lua',
      ['curl -fsS --cacert cluster.crt '] = 'needs a cluster with a key and a token: proxy_spec.lua',
      ['make rock'] = 'builds a package: lua_client_spec.lua',
      ['luarocks '] = 'installs it',
      ['sudo '] = 'changes an installed package, and its service under systemd',
      ['tidelock token add anna --role admin --tls-ca '] = 'needs certificates of an authority: certificates_spec.lua',
    }

    -- Words of a page that stand for others, or for more work than a spec should do.
    local SERVE = '--listen 127.0.0.1:7301 --cluster 1=127.0.0.1:7301'
    local INIT = 'tidelock init --cluster-key cluster.key 2> /dev/null'
    local words = {
      http = { ['--seed 17'] = '--seed 1' },
      running = { ['/tmp/t'] = 't' },
      upgrading = { ['/tmp/t'] = 't', ['-TERM PID'] = '-TERM $(cat node2.pid)', ['DIR ...'] = 't2 --listen 127.0.0.1:7302 --trust-local' },
      scripts = { ['FILE ARG...'] = 'run.lua', ['SCRIPT'] = 'run.lua', ['1..1000'] = '1..1' },
      security = { ['cluster.key ...'] = 'cluster.key --data n1 --machine examples/kv.lua ' .. SERVE .. ' && ' .. INIT },
      sessions = { ['8123.1-89abcdef'] = '1' },
      simulator = { ['1..20'] = '1..1', ['--seed 17'] = '--seed 1', ['--exhaustive 3'] = '--exhaustive 2' },
      backups = { OLD = '$TIDELOCK_TO', NEW = '$TIDELOCK_TO' },
      trials = { ['--shadow 10m'] = '--shadow 100ms --eager; test $? = 3', -- kv_v2 migrates its maps, so they are not compared
        ['kv.snapshot --seeds 1..100'] = 'kv.snapshot --seeds 1..2' },
      testing = { ['sim stock.lua'] = 'sim stock.lua --seeds 1..1', ['--check-determinism'] = '--check-determinism --runs 2' },
    }

    -- Files that a page names.
    local files = {
      running = { ['kv.lua'] = 'examples/kv.lua' },
      upgrading = { ['kv.lua'] = 'examples/kv.lua' },
      scripts = { ['run.lua'] = 'examples/demos/partition.lua' },
      simulator = { ['my.lua'] = 'examples/counter.lua', ['policy.lua'] = 'examples/policy_autopilot.lua',
        ['format.lua'] = 'examples/formats/jsonl.lua' },
    }

    -- Pages that change the cluster have one of their own, which begins with so many nodes. The others share three.
    local founders = { deploy = 1, limits = 1, members = 3, running = 0, security = 0, trials = 3, upgrading = 0 }

    local function begin(count)
      local p, line = P.new(6), {}
      p.times = '--heartbeat 50 --election 1000' -- a learner that is silent for so long gets no vote, and this machine may be busy
      for id = 1, count do line[id] = ('%d=127.0.0.1:%d'):format(id, p.ports[id]) end
      local services = '--machine examples/kv.lua --machine examples/queue.lua --machine examples/lock.lua --machine examples/counter.lua'
      for id = 1, count do p:start(id, 'n' .. id, ('--cluster %s %s'):format(table.concat(line, ','), services)) end
      if count > 0 then p:ready() end
      console.prepare(p)
      return p
    end

    local shared
    setup(function() shared = begin(3) end)
    teardown(function() shared:close() end)

    local left_out = {}
    for name, text in pairs(pages) do
      local commands = {}
      if name == 'upgrading' then text = pages.running .. text end -- it restarts a node that the other page has started
      if name == 'backups' then text = text:gsub('\n```sh\n.-\n```', '') end -- recipes_spec.lua runs these
      for _, command in ipairs(console.commands(text)) do
        local why
        for start in pairs(not_run) do if command.line:sub(1, #start) == start then why = start end end
        if why then left_out[why] = true else commands[#commands + 1] = command end
      end
      if #commands > 0 and name ~= 'tutorial' and name ~= 'shipping' then -- tutorial_spec.lua and shipping_spec.lua follow those
        it('runs the commands of ' .. name, function()
          for _, command in ipairs(commands) do
            for word, other in pairs(words[name] or {}) do
              command.line = command.line:gsub(word:gsub('%p', '%%%0'), (other:gsub('%%', '%%%%')))
            end
          end
          local p = founders[name] and begin(founders[name]) or shared
          for file, from in pairs(files[name] or {}) do p:write(file, read(from)) end
          if name == 'histories' then p:write('stale.txt', (text:match '(  line 1: .-\n)  operation':gsub('  line %d+: ', ''))) end
          local wrong = console.run(p, commands, name == 'backups' and 4 or 1)
          if p ~= shared then p:close() end
          assert.equal('', table.concat(wrong, '\n'))
        end)
      end
    end

    it('leaves out no command that the manual does not have', function()
      for start in pairs(not_run) do assert.truthy(left_out[start], start) end
    end)
  end)
end)
