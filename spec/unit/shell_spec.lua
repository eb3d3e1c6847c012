-- Commands in messages: quoting, and the connection options that are added to them.
local shell = require 'internal.shell'

describe('shell.quote', function()
  it('passes any word through a shell unchanged', function()
    for _, word in ipairs { 'plain', '', 'a b', "it's", '[::1]:7301', '$HOME', '`id`', '*', '~', 'a\\b', '"', 'é', ';' } do
      local pipe = assert(io.popen("printf '<%s>' " .. shell.quote(word)))
      assert.equal('<' .. word .. '>', pipe:read '*a')
      pipe:close()
    end
  end)
end)

describe('shell.complete', function()
  after_each(function() shell.remember {} end)

  it('puts the options after the arguments of each command that connects', function()
    shell.remember { to = '[::1]:7301', ['token-file'] = 'my token', timeout = '5' }
    for _, text in ipairs {
      'see tidelock status@', 'tidelock status@ says why; tidelock rebuild 2@: it helps', '(tidelock members@ lists them)',
      'To let it join: tidelock members add 4=h:7304@', 'run tidelock skip 12@.', 'tidelock code kv@ lists what there is',
      'tidelock code@ lists them', 'end it with tidelock undeploy kv --abort@', 'tidelock token add NAME@ --role ROLE',
      "tidelock deploy@ 'kv=my kv.lua'", "tidelock deploy@ kv='my kv.lua'", 'see tidelock status@\ntidelock members history@',
      'tidelock help running', 'tidelock key retire FILE', 'tidelock snapshot inspect FILE', 'tidelock bench --local',
      'name a command, like: tidelock call kv.set a 1', 'this tidelock calls', 'mytidelock status',
    } do
      assert.equal((text:gsub('@', " --to '[::1]:7301' --token-file 'my token'")), shell.complete((text:gsub('@', ''))))
    end
  end)

  it('quotes the IPv6 address in a hint of a node', function()
    assert.equal("run tidelock members add '4=[::1]:7304'.", shell.complete 'run tidelock members add 4=[::1]:7304.')
  end)

  it('does not repeat an option, and changes nothing if none was given', function()
    assert.equal('see tidelock status', shell.complete 'see tidelock status')
    shell.remember { to = 'h:1', ['cluster-key'] = 'k' }
    assert.equal('tidelock doctor --to h:1 --cluster-key other', shell.complete 'tidelock doctor --cluster-key other')
    assert.equal('tidelock status --to h:1 --cluster-key k', shell.complete(shell.complete 'tidelock status'))
  end)
end)
