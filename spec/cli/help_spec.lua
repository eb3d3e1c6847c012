-- The help of every command, checked against the rows that it declares (lua/cli/declaration.lua).
local P = require 'spec.support.processes'

local p

before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

local PRELUDE = [[
local cli, declaration, help, page = require 'cli.cli', require 'cli.declaration', require 'cli.help', require 'cli.page'
local function squeeze(text) return (text:gsub('%s+', ' ')) end
local function width(line) return #line:gsub('[\128-\191]', '') end
local commands = {}
for _, name in ipairs(cli.commands()) do
  commands[name] = require('cli.' .. name)
  commands[name].name = name
end
assert(#cli.commands() > 40)
]]

-- Runs a script in the binary. It prints what is wrong.
local function check(columns, script, argument)
  local file = p:write('check.lua', PRELUDE .. script)
  assert.same({ 0, '' }, { P.sh(('COLUMNS=%d %s run %s %s 2>&1'):format(columns, P.BIN, file, argument or columns)) })
end

for _, columns in ipairs { 80, 120 } do
  describe(('help at %d columns'):format(columns), function()
    it('begins a line with each form and option, wraps no example, and keeps all other lines within the width', function()
      check(columns, [[
        for name, command in pairs(commands) do
          local text, examples = help.of(name), {}
          local function expect(found, what) if not found then print(name, what) end end
          local function begins(margin, words)
            return text:find('\n' .. margin .. words:gsub('%p', '%%%0'):gsub(' ', '%%s+') .. '%s')
          end
          for _, form in ipairs(command.forms) do expect(form[1]:find('^tidelock ' .. name) and begins('', form[1]), form[1]) end
          for _, section in ipairs(declaration.sections(command)) do
            for _, row in ipairs(section.options or {}) do expect(begins('  ', row[1]), row[1]) end
            for _, row in ipairs(section.options or section.forms or { { '', section.text } }) do
              expect(squeeze(text):find(squeeze(row[2] or ''), 1, true), row[2])
            end
          end
          for _, example in ipairs(command.examples or {}) do examples['  ' .. example[1] ] = false end
          for line in text:gmatch '[^\n]+' do
            local typed = line:gsub('  +# .*', '')
            if examples[typed] ~= nil then examples[typed] = true end
            expect(examples[line] or width(line) <= tonumber(arg[1]), line)
          end
          for line, is_shown in pairs(examples) do expect(is_shown, line) end
        end]])
    end)

    it('has examples that a shell runs as they are printed, and whose options parse', function()
      p:write('cert.pem', '')
      p:write('lines.txt', '')
      check(columns, [[
        local pasted, expected, count = {}, 0, 0
        for name, command in pairs(commands) do
          if command.examples then
            pasted[#pasted + 1] = assert(help.of(name):match '\nexamples:\n(.-)\n\n%S', name)
            for _, example in ipairs(command.examples) do expected = expected + select(2, example[1]:gsub('tidelock ', '')) end
          end
        end
        local script = assert(io.open(arg[1] .. '/pasted.sh', 'w'))
        script:write('tidelock() { (IFS="|"; echo "$*|") >&3; }\n', table.concat(pasted, '\n'), '\n')
        script:close()
        table.insert(commands.call.options, { '--nx' }) -- an option of kv.set
        for line in io.popen(('cd %s && sh -e pasted.sh 3>&1 2>&1'):format(arg[1])):lines() do
          local words = {}
          for word in line:gmatch '([^|]*)|' do words[#words + 1] = word end
          local parsed, why = pcall(cli.parse, commands[table.remove(words, 1)], words)
          if not parsed then print(line, why.text or why) end
          count = count + 1
        end
        assert(count == expected and count > 80, count)]], p.dir)
    end)

    it('wraps the paragraphs and lists of a page', function()
      check(columns, [[
        local long = ('word '):rep(40)
        local text = page.text(('%s\n%s\n\n- a %s\n  %s\n- b\n1. c %s\n\n    code  %s\n'):format(long, long, long, long, long, long))
        assert(select(2, text:gsub('word', '')) == 240 and text:find '\n\n%- a word[^\n]*\n  word.*\n%- b\n1%. c word[^\n]*\n   word', text)
        for line in text:gmatch '[^\n]+' do assert(width(line) <= tonumber(arg[1]) or line == '    code  ' .. long, line) end]])
    end)
  end)
end

describe('the forms of a command', function()
  it('name only options that it declares', function()
    check(80, [[
      for name, command in pairs(commands) do
        local kinds = declaration.index(command.options)
        for _, form in ipairs(command.forms) do
          for option in form[1]:gmatch '%-%-(%l[%l-]*)' do if not kinds[option] then print(name, option) end end
        end
      end]])
  end)
end)

describe('tidelock help', function()
  local function first_line(words) return p:says('help ' .. words, 0):match '[^\n]*' end

  it('begins with the eleven commands of the part Start', function()
    check(80, [[
      local listed, start = {}, require 'cli.manual'.commands 'Start'
      for name in help.text():match 'Everyday commands(.-)\n\n':gmatch '\n  (%l+)' do listed[#listed + 1] = name end
      table.sort(listed)
      table.sort(start)
      assert(#listed == 11 and table.concat(listed, ' ') == table.concat(start, ' '))]])
  end)

  it('lists only the options of dev itself, before the explanations', function()
    local said = p:says('dev --help', 0, 'tidelock start --help')
    assert.is_nil(said:find '\n  %-%-election')
    assert.is_true(said:find '\n  %-%-nodes' < said:find 'tidelock start %-%-help')
  end)

  it('has the topics that replicated errors name', function()
    assert.equal(first_line 'services', first_line 'state')
    assert.equal(first_line 'debugging', first_line 'rewind')
  end)

  it('names the sections that a command declares', function()
    for _, command in ipairs { 'backup', 'restore' } do
      p:says('help ' .. command, 0, 'tidelock help backups point-in-time-recovery', 'tidelock help production back-up-every-day')
    end
  end)

  it('reads "set up" as "setup", and "log in" as "login"', function()
    assert.equal(first_line 'cluster setup', first_line 'set up a cluster')
    assert.equal(first_line 'login', first_line 'log in')
  end)

  it('shows a section alone, with its subsections', function()
    assert.equal('Selectors', first_line 'api selectors')
    assert.equal('Row schemas', first_line 'api row-schemas')
    assert.is_nil(p:says('help api maps', 0, '\nSelectors\n'):find '\nTimers\n')
  end)

  it('ignores no word in silence', function()
    p:says('help api zebra', 0, 'note: no section has all of these words', 'Selectors')
    p:says('help paginate zebra', 0, 'not in the manual: zebra\n', 'Paginate a list')
    p:says('help "paginate zebra"', 0, 'not in the manual: zebra\n', 'Paginate a list')
    assert.is_nil(p:says('help send email python worker', 0):find 'note:')
    p:says('help zebra okapi', 2, 'no section has any of the words')
    p:says('help zebra', 2, 'unknown command zebra')
    assert.equal(p:says('help users', 0), p:says('help users trust', 0))
  end)

  it('says that neither a command nor the manual has a word, and what to try', function()
    p:says('help frobnicate', 2, 'unknown command frobnicate, and the manual does not have that word',
      'try another word', 'tidelock help --all')
    p:says('help statsu', 2, 'unknown command statsu; did you mean status?')
    assert.is_nil(p:says('help the', 2):find 'does not have') -- the search skips it, but the manual has it
  end)

  it('describes the methods of scripts and specs', function()
    p:says('help c:prompt', 0, 'c:prompt(text', 'tidelock help demos')
    p:says('help c:hold', 0, 'c:hold(WAY)', 'tidelock help scripts')
    p:says('help n:kill', 0, 'n:kill()')
    p:says('help h:advance', 0, 'h:advance(ms', 'tidelock help testing')
    p:says('help c:nothing', 2, 'there is no c:nothing (tidelock help scripts)')
    assert.is_nil(p:says('help map:put', 0):find 'runtime')
  end)
end)
