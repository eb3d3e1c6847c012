-- What `tidelock help WORDS` finds, and the index that it uses (lua/cli/help_index.lua).
local P = require 'spec.support.processes'

local p

before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

-- By question, the start of the heading that it must print.
local ANSWERS = {
  ['pagination'] = 'Paginate',
  ['CORS'] = 'Allow CORS',
  ['locks'] = 'Take a distributed lock',
  ['webhooks'] = 'Receive a webhook',
  ['how to delete old rows'] = 'Delete old rows',
  ['"delete old rows"'] = 'Delete old rows',
  ['call an API'] = 'Call an external',
  ['remove a field'] = 'Rename or remove a field',
  ['sorting'] = 'Sort rows',
  ['https'] = 'Put nginx in front',
  ['jwks'] = "Keep a provider's keys",
  ['static files'] = 'Serve your own page',
  ['hot reload'] = 'Prototyping with dev',
  ['luasec'] = 'Use TLS or other sockets in Lua',
  ['python worker'] = 'Workers',
  ['pip install'] = 'Python',
  ['task retries'] = 'Declare a task',
  ['failed tasks'] = 'Operate tasks',
  ['secondary index'] = 'Add a schema and indexes',
  ['pytest'] = 'Test from Python',
  ['turn timeout'] = 'End a turn',
  ['current user'] = 'End users',
  ['current player'] = 'End users',
  ['reject command'] = 'Errors from a service',
  ['five nodes'] = 'Run five nodes',
  ['slow down election'] = 'Present',
  ['record demo'] = 'Share a run',
  ['demo without internet'] = 'Demos and talks',
  ['replace server'] = 'One directory, one node',
  ['change ip address'] = 'One directory, one node',
  ['lost quorum'] = 'The majority is lost',
  ['stuck workflow'] = 'Inspect a flow',
  ['healthcheck'] = 'HTTP',
  ['löve'] = 'Connect a game client',
  -- These begin with the name of a command or a page, resemble one, or look like the command of a service.
  ['transfer leader'] = 'Transfer leadership',
  ['start on boot'] = 'Start at boot',
  ['lua version'] = 'The Lua dialect',
  ['cheat'] = 'Hide private data',
  ['math.random'] = 'Get the current time',
  ['call node.js'] = 'JavaScript',
}

-- By question, the start of the heading that it must print first.
local FIRST_ANSWERS = {
  ['DEPTH'] = 'Cluster limits',
  ['plain errors'] = 'ctx',
  ['differences from plain Lua'] = 'Differences from plain Lua',
  ['slow writes'] = 'Diagnose slow writes',
  ['delete user data'] = "Delete one user's data",
  ['child flow'] = 'Wait for another flow',
  ['expire after timeout'] = 'Delete old rows',
  ['expire a hold after ten minutes'] = 'Delete old rows',
  ['send slack webhook'] = 'Call an external',
  ['send email python worker'] = 'Workers',
  ['unguessable random token'] = 'Random numbers',
  ['push updates to browser'] = 'Subscribe to changes',
  ['demo choose which node is leader'] = 'Write a talk',
  ['add field to existing rows'] = 'Change a schema',
  ['cannot do'] = 'What tidelock cannot do',
  ['what tidelock cannot do'] = 'What tidelock cannot do',
  ['restore a backup'] = 'Restore a backup',
  ['all machines lost'] = 'All machines are lost',
  ['undelete'] = 'Rows were deleted',
  ['undo a bad migration'] = 'A deploy damaged rows',
  ['provider outage'] = 'A provider was down',
  ['copy production'] = 'Staging from a backup',
  ['delete old backups'] = 'Back up every day',
  ['skip existing rows'] = 'Missing rows',
  ['charged twice after a restore'] = 'Keys after a restore',
  ['late write'] = 'Retry after an unknown outcome',
  ['write a talk'] = 'Write a talk',
  ['change a flow'] = 'Change a flow',
  ['workflow'] = 'Flows',
  ['release notes'] = 'Changelog',
  ['exit codes'] = 'Error',
  ['login keys'] = "Keep a provider's keys",
  ['refresh keys'] = "Keep a provider's keys",
  ['rotate login keys'] = "Keep a provider's keys",
  ['provider keys'] = "Keep a provider's keys",
  ['auth0 keys'] = "Keep a provider's keys",
  ['rotate keys'] = 'Rotate keys and certificates',
  ['"skip ahead in time under dev so a flow\'s timeout fires"'] = 'Skip a sleep or timeout',
  ['send a signal to a flow from the command line'] = 'Send a signal',
  ['see what a finished flow did'] = 'Inspect a flow',
  ['add a step to a flow that is already running'] = 'Change a flow',
  ['rename a field that running flows have in their input'] = 'Convert the input of open flows',
  ['deploy two services together atomically'] = "Change a call's arguments",
  ['restart a flow that ended with an error'] = 'Reopen a flow',
  ['redo a migration I got wrong'] = 'Run a migration again',
  ['cancel all pending reminders'] = 'Pending timers',
  ['which flows still run the old version'] = 'Inspect a flow',
  ['one token for a worker with several tasks'] = 'Create tokens',
  ['alert when no worker takes tasks'] = 'Metrics and alerts',
  ['charge timed out, did it go through'] = 'Check a charge that timed out',
  ['"move the prototype\'s users to the real login provider"'] = 'Trust a login provider',
}

local function headings(text)
  local list = {}
  for heading in ('\n' .. text):gmatch '\n([^\n]+)\n[-=][-=]+%f[\n]' do list[#list + 1] = heading end
  return list
end

describe('the index of the manual', function()
  it('names only pages and sections that exist', function()
    local file = p:write('check.lua', [[
      local manual, pages = require 'cli.manual', require 'tidelock.pages'
      for place in pairs(require 'cli.help_index'.terms) do
        local topic, anchor = place:match '^(.-)#(.*)'
        if not (topic and manual.section(topic, anchor) or pages.text(place)) then print(place) end
      end]])
    assert.equal('', p:says('run ' .. file, 0))
  end)

  it('is not loaded for the overview, a command or a page', function()
    local file = p:write('check.lua', [[
      for _, words in ipairs { {}, { 'backup' }, { 'api' }, { 'api', 'maps' } } do require 'cli.help'.run(words, require 'cli.cli') end
      assert(not package.loaded['cli.help_index'])]])
    p:says('run ' .. file, 0)
  end)
end)

describe('a search of the manual', function()
  it('prints the section that answers a question', function()
    local wrong = {}
    for question, heading in pairs(ANSWERS) do
      local printed = '\n' .. table.concat(headings(p:says('help ' .. question, 0)), '\n')
      if not printed:find('\n' .. heading, 1, true) then wrong[question] = printed end
    end
    assert.same({}, wrong)
  end)

  it('prints the best answer first', function()
    local wrong = {}
    for question, heading in pairs(FIRST_ANSWERS) do
      local first = headings(p:says('help ' .. question, 0))[1]
      if first:sub(1, #heading) ~= heading then wrong[question] = first end
    end
    assert.same({}, wrong)
    p:says('help expire after timeout', 0, 'ctx.after(')
    p:says('help send email python worker', 0, 'tidelock work app.send', "db.work('mail.send'")
  end)

  it('does not take CORS for a form of "core"', function()
    assert.is_nil(p:says('help cors', 0):find('tidelock help lab', 1, true))
  end)

  it('prints a clear winner alone, and close matches together', function()
    assert.same({ 'Share a run (tidelock help demos)' }, headings(p:says('help screencast', 0)))
    p:says('help rollback', 0, 'Roll back (tidelock help deploy)\n', 'Run a transaction, or roll it back (tidelock help howto)\n')
  end)

  it("prints a page's introduction, and the commands for its sections", function()
    assert.same({ 'End users (tidelock help users)' }, headings(p:says('help current user', 0, 'tidelock help users logins')))
  end)

  it('prints a section before its subsections, and does not list those that it prints', function()
    local said = p:says('help guest user', 0)
    assert.same({ 'End users (tidelock help users)', 'Guests (tidelock help users)', "Keep a guest's rows (tidelock help users)" },
      headings(said))
    assert.is_nil(said:find('tidelock help users guests', 1, true))
  end)

  it('prints an introduction after a heading that has the whole question', function()
    local printed = headings(p:says('help add a node', 0, 'tidelock members add'))
    assert.same({ 'Add a node (tidelock help members)', 'Members (tidelock help members)' }, { printed[1], printed[2] })
  end)

  it('prints the help of a command for its subcommands, options, files and calls', function()
    for command, rest in pairs { token = 'list', dev = '--nodes', check = 'app.lua', query = 'kv.get a' } do
      assert.equal(p:says('help ' .. command, 0), p:says(('help %s %s'):format(command, rest), 0))
    end
  end)

  it('takes pattern characters, empty words and long input as plain words', function()
    for _, words in ipairs { "''", "'' ''", "'%'", "'[' '('", 'the', '日本語', "\"$(printf '\\377')\"", ('x'):rep(50000) } do
      p:says('help ' .. words, 2)
    end
    for _, words in ipairs { "'paginate%'", "'' paginate", "'[paginate' '(%1'", ('paginate '):rep(5000) } do
      p:says('help ' .. words, 0, 'Paginate a list')
    end
  end)
end)
