-- Time zones through the commands, with a real node that has no tzdata.
local P = require 'spec.support.processes'
local ZONEINFO = require 'spec.support.zoneinfo'

local SERVICE = [[
return { name = 'office', version = %d, time_zones = { 'Europe/Berlin' },
  timers = { open = { every = '0 9 * * *', time_zone = 'Europe/Berlin', run = function() end } },
  queries = { hour = function() return os.date('%%R %%Z', 0, '%s') end } }
]]

describe('a service with time zones', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('keeps its rules across a restart, gets new ones by a deploy, and can be rolled back', function()
    local file = p:write('office.lua', SERVICE:format(1, 'Europe/Berlin'))
    local words = ('--cluster %s --machine %s'):format(p.line, file)
    p:start(1, 'n', words)
    p:ready()
    p:says('query office.hour', 0, '01:00 CET')
    p:says('code office', 0, '0 9 * * * in Europe/Berlin')
    p:says('code export office ' .. p:path 'saved', 0, 'tidelock/time_zones.lua')

    p:stop(1)
    local binary = p.binary
    p.binary = ('env TZDIR=%s %s'):format(p:path 'tzdata', binary)
    p:start(1, 'n', words)
    p:ready()
    p:says('query office.hour', 0, '01:00 CET')
    p:write('office.lua', SERVICE:format(2, 'Europe/Berlin'))
    p:says('deploy ' .. file, 1, 'install the package tzdata')

    P.sh(('install -D %sAsia/Tokyo %s'):format(ZONEINFO, p:path 'tzdata/Europe/Berlin'))
    p:says('deploy --dry-run ' .. file, 0, "keeps the cluster's rules of Europe/Berlin")
    p:says('deploy --dry-run --local-tzdata ' .. file, 0, '~ source tidelock.time_zones')
    p:says('deploy --local-tzdata ' .. file, 0)
    p:says('query office.hour', 0, '09:00 JST')

    p.binary = binary
    local saved = 'saved/office/office.lua'
    p:says('deploy --local-tzdata ' .. p:write(saved, (p:read(saved):gsub('version = 1', 'version = 3'))), 0)
    p:says('query office.hour', 0, '01:00 CET')
  end)

  -- From now on, commands run on a machine whose tzdata has this release, and gives Berlin the rules of `zone`.
  local function move_to(release, zone)
    P.sh(('install -D %s %s'):format(ZONEINFO .. zone, p:path(release .. '/Europe/Berlin')))
    p:write(release .. '/tzdata.zi', '# version ' .. release .. '\n')
    p.binary = ('env TZDIR=%s %s'):format(p:path(release), P.BIN)
  end

  it('takes newer rules with a new version, and older ones only when asked', function()
    local function deploy(version, option, says, hour)
      p:says(('deploy %s %s'):format(option, p:write('office.lua', SERVICE:format(version, 'Europe/Berlin'))), 0, says)
      p:says('query office.hour', 0, hour)
    end
    move_to('2026b', 'Europe/Berlin')
    p:start(1, 'n', ('--cluster %s --machine %s'):format(p.line, p:write('office.lua', SERVICE:format(1, 'Europe/Berlin'))))
    p:ready()
    move_to('2025c', 'Asia/Tokyo')
    deploy(1, '', 'this code is already deployed', 'CET')
    deploy(2, '', "keeps the cluster's rules of Europe/Berlin (tzdata 2026b); this machine has other rules (tzdata 2025c)", 'CET')
    assert.not_matches('local%-tzdata', p:says('deploy --dry-run ' .. p:path 'office.lua', 0, '(tzdata 2025c), which are older'))
    move_to('2026c', 'Asia/Kolkata')
    deploy(2, '', 'raise the version', 'CET')
    deploy(3, '', '~ source tidelock.time_zones', 'IST')
    move_to('2025c', 'Asia/Tokyo')
    deploy(4, '--local-tzdata', 'is version 4', 'JST')
    move_to('2027b-dirty', 'Asia/Kolkata')
    deploy(5, '', 'other rules (tzdata of an unknown release)', 'JST')
    move_to('2027b-rearguard', 'Asia/Kolkata')
    deploy(6, '', '~ source tidelock.time_zones', 'IST')
  end)

  it('forms a cluster from different releases of tzdata that have the same rules', function()
    p:close()
    p = P.new(2)
    local words = ('--cluster %s --machine %s'):format(p.line, p:write('office.lua', SERVICE:format(1, 'Europe/Berlin')))
    for id, release in ipairs { '2025c', '2026b' } do
      move_to(release, 'Europe/Berlin')
      p:start(id, 'n' .. id, words)
    end
    p:ready()
    p:says('query office.hour', 0, '01:00 CET')
  end)

  it('names tzdata as a cause when founding nodes have different rules', function()
    p:close()
    p = P.new(2)
    local words = ('--cluster %s --machine %s'):format(p.line, p:write('office.lua', SERVICE:format(1, 'Europe/Berlin')))
    p:start(1, 'n1', words)
    P.sh(('install -D %sAsia/Tokyo %s'):format(ZONEINFO, p:path 'tzdata/Europe/Berlin'))
    p.binary = ('env TZDIR=%s %s'):format(p:path 'tzdata', p.binary)
    p:start(2, 'n2', words)
    p:wait('they refuse each other', function() return p:read 'n2.log':find 'its modules differ[^\n]*the same tzdata' end)
  end)

  it('is checked for zones that it does not declare', function()
    p:says('check ' .. p:write('office.lua', SERVICE:format(1, 'Europe/Berlin')), 0)
    p:says('check ' .. p:write('office.lua', SERVICE:format(1, 'Asia/Tokyo')), 1,
      "office.lua:3: os.date: the time zone 'Asia/Tokyo' is not declared")
  end)
end)
