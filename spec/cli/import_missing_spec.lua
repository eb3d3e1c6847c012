-- `tidelock import --missing` on a real node.
local P = require 'spec.support.processes'

local SHOP = [[
return { name = 'shop', version = 1, state = { free = 'map', users = { row = 'mail', unique = { 'mail' } } }, commands = {
  put = function(ctx, key, value) ctx.db.free:put(key, value) end,
  remove = function(ctx, key) ctx.db.free:del(key) end,
  clear = function(ctx) return ctx.db.free:clear(ctx.all, { limit = 10000 }) end } }
]]

local function row(key, value, expires)
  return ('{"key":%s,"value":"%s"%s}\n'):format(key, value, expires and ',"expires":' .. expires or '')
end

local function rows(from, to, value)
  local lines = {}
  for key = from, to do lines[#lines + 1] = row(key, value) end
  return table.concat(lines)
end

describe('tidelock import --missing', function()
  local p

  local function import(text, words, ...) return p:says(('import shop.free %s %s'):format(p:write('input', text), words), ...) end
  local function stored() return p:says('export shop.free', 0) end

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', SHOP)))
    p:ready()
  end)
  teardown(function() p:close() end)
  before_each(function() p:says('call shop.clear', 0) end)

  for _, format in ipairs { 'jsonl', 'json', 'csv', 'spreadsheet' } do
    it('tells all kinds of keys apart in ' .. format, function()
      local old, kept, wanted = '', '', ''
      for i, key in ipairs { 'false', 'true', '-1.5', '7', '"7"', '["eu",7]', '["eu","7"]', '{"$base64":"/g=="}', '{"$base64":"/w=="}' } do
        local before, since = row(key, 'old', '4000000000000'), i % 2 == 0 and row(key, 'new')
        old, kept, wanted = old .. before, kept .. (since or ''), wanted .. (since or before)
      end
      import(old, '', 0)
      local exported = p:says('export shop.free --format ' .. format, 0)
      p:says('call shop.clear', 0)
      import(kept, '', 0)
      import(exported, '--missing --dry-run', 0, 'would accept 5 rows', 'left out 4 ')
      import(exported, '--missing --json', 0, '"imported":5', '"present":4')
      import(exported, '--missing', 0, 'imported 0 rows', 'left out 9 ')
      assert.equal(wanted, stored())
    end)
  end

  it('reads all pages of keys, and sends only absent rows', function()
    import(rows(1, 2100, 'new'), '', 0)
    local before = p:says('call --json shop.remove 1500', 0):match '"index":(%d+)'
    local after = import(rows(1, 2100, 'old'), '--missing --json', 0, '"imported":1,', '"present":2099'):match '"index":(%d+)'
    assert.is_true(after - before < 50) -- each refused batch would be an entry
  end)

  it('does not keep long keys in memory', function()
    local lines = {}
    for i = 1, 2000 do lines[i] = row(('"%s%d"'):format(('k'):rep(900), i), 'x') end
    import(table.concat(lines), '', 0)
    local script = p:write('memory.lua', [[
      local function live_kb() return collectgarbage() and collectgarbage 'count' end
      local select_missing, c = require 'internal.import_missing', require 'tidelock.client'.new()
      local before = live_kb()
      local next_missing = select_missing(c, { target = 'shop.free' }, function() end, function() end)
      print(live_kb() - before)
      next_missing()]])
    assert.is_true(tonumber((p:says('run ' .. script, 0))) < 1500)
  end)

  it('refuses a repeated key without --last-wins, and counts expired rows', function()
    local text = row(2, 'expired', 1000) .. row(1, 'first') .. row('[1]', 'second')
    import(text, '--missing', 2, '--last-wins')
    import(text, '--missing --last-wins', 0, '1 of the absent')
    assert.equal(row(1, 'second'), stored())
  end)

  it('keeps what clients write and delete meanwhile', function()
    import(row(4, 'old'), '', 0)
    local script = p:write('meanwhile.lua', [[
      local c, other = require 'tidelock.client'.new(), require 'tidelock.client'.new()
      local raw = c.raw
      function c:raw(name, ...)
        local value, err, index = raw(self, name, ...)
        if name == 'tidelock.rows' then
          for key = 1, 5, 2 do other:call('shop.put', key, 'new') end
          other:call('shop.remove', 4)
        end
        return value, err, index
      end
      os.exit(require 'cli.import'.file(c, 'shop.free', arg[1], { missing = true }, require 'cli.cli'))]])
    local said = p:says(('run %s %s'):format(script, p:write('input', rows(1, 5, 'old'))), 0, 'imported 1 row ', 'left out 4 ')
    assert.not_matches('may be counted as present', said)
    assert.equal(row(1, 'new') .. row(2, 'old') .. row(3, 'new') .. row(5, 'new'), stored())
  end)

  it('continues if the answer to a batch is lost', function()
    local script = p:write('lose.lua', [[
      local c = require 'tidelock.client'.new()
      local attempt, lost = c.attempt, false
      function c:attempt(name, args, options, ...)
        if lost or name ~= 'tidelock.import' or options.dry_run then return attempt(self, name, args, options, ...) end
        lost = attempt(self, name, args, options, ...)
        return 'timeout', 'dropped'
      end
      os.exit(require 'cli.import'.file(c, 'shop.free', arg[1], { missing = true }, require 'cli.cli'))]])
    p:says(('run %s %s'):format(script, p:write('input', rows(1, 3, 'old'))), 0, 'now has 3', 'left out 3 ', 'may be counted as present')
  end)

  it('neither uses nor moves the position of a plain import', function()
    local function position() return p:says("call tidelock.import shop.free false '' '' '[]' --dry-run", 0):match '"position":"(.-)"' end
    import(rows(1, 3, 'old'), '', 0)
    local before = assert(position())
    import(row(0, 'old'), '--missing', 0, 'imported 1 row ')
    assert.equal(before, position())
  end)

  it('stops at a conflict in a unique index', function()
    p:says('import shop.users ' .. p:write('users.csv', 'key,mail\nann,a@x\n'), 0)
    p:says('import shop.users --missing ' .. p:write('users.csv', 'key,mail\nann,b@x\nbob,a@x\n'), 6, 'line 3', 'has the mail')
  end)

  it('refuses options that give no keys', function()
    for _, words in ipairs { '--through put', '--number-from 1', '--replace' } do
      import(row(1, 'old'), '--missing ' .. words, 2, 'cannot be combined')
    end
  end)

  it('says that it needs browse', function()
    local token = p:write('token', p:says('token add deployer --role deploy', 0):match 'tidelock_%x+')
    import(row(1, 'old'), '--missing --token-file ' .. token, 7, 'must read the keys: this needs the role browse', 'nothing was imported')
  end)
end)
