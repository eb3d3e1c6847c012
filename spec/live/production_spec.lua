-- Follows "The Debian package" of lua/help/production.md. Each machine is a directory, and functions stand in for sudo and systemd.
local P = require 'spec.support.processes'

local function read(path) return assert(io.open(path)):read '*a' end

-- $N is the machine. The default address of a command is its machine's node.
local PRELUDE = [[
trap 'echo "failed: $BASH_COMMAND"; cat m*/log; exit 1' ERR
trap 'kill -9 $(jobs -p) 2> /dev/null; wait' EXIT
sudo() { TIDELOCK_TO=127.0.0.1:${PORTS[N]} "$@"; }
apt() { mkdir -p m$N/etc/tidelock m$N/var/lib/tidelock; }
chown() { test -e "$2"; }
systemctl() {
  case $1 in
  enable|start) EXEC_START 2>> m$N/log & PIDS[N]=$!;;
  stop) test -z "${PIDS[N]}" || { kill ${PIDS[N]}; wait ${PIDS[N]}; }; PIDS[N]=;;
  restart) systemctl stop; systemctl start;;
  *) return 1;;
  esac
}
ask() { sudo tidelock "$@" --timeout 60s --cluster-key m1/etc/tidelock/cluster.key; }
]]

---@param text string
---@return string text with the paths of machine $N
local function relocated(text) return (text:gsub('/etc/tidelock', 'm$N%0'):gsub('/var/lib/tidelock', 'm$N%0'):gsub('/usr/bin/', '')) end

---@param commands string
---@return string
local function on_each(commands) return ('for N in 1 2 3; do\n%s\ndone; N=1'):format(commands) end

--- Returns the package's node.lua, edited as its comments say.
---@param p table
---@param id integer
---@return string
local function configuration(p, id)
  local text = read 'src/package/node.lua':gsub('%-%- (key = )', '%1')
  for key, value in pairs { id = id, listen = ("'127.0.0.1:%d'"):format(p.ports[id]), cluster = ("'%s'"):format(p.line),
    machine = "{ 'kv.lua' }" } do
    text = text:gsub('%-%- ' .. key .. ' = [^\n]*', ('%s = %s,'):format(key, value))
  end
  return (relocated(text):gsub('%$N', id))
end

describe('the guide to the Debian package', function()
  it('forms, restarts and restores a cluster as printed', function()
    local p = P.new(3)
    finally(function() p:close() end)
    local page = read 'lua/help/production.md'
    local start = read 'src/package/tidelock.service':match '\nExecStart=([^\n]*)'
    local script = { (PRELUDE:gsub('EXEC_START', relocated(start))), ('PORTS=(none %s)'):format(table.concat(p.ports, ' ')) }
    local function add(commands) table.insert(script, commands) end
    for id = 1, 3 do p:write('node' .. id .. '.lua', configuration(p, id)) end

    for where, command, rest in page:match '\n## The Debian package\n(.-)\n### ':gmatch '\n%d%. On (%l+)[^`]*`(.-)`([^\n]*)' do
      add(where == 'each' and on_each(relocated(command)) or relocated(command))
      if rest:find 'copy the file' then add 'for to in 2 3; do cp m1/etc/tidelock/cluster.key m$to/etc/tidelock; done' end
      if rest:find 'edit the options' then add(on_each 'cp node$N.lua m$N/etc/tidelock/node.lua') end
    end
    add 'ask call kv.set colour teal\nask backup kv.snapshot\nask call kv.set colour red'
    add(on_each(relocated(table.concat({ page:match '`(sudo systemctl restart tidelock)`[^`]*`(.-)`' }, '\n'))))
    add(on_each 'systemctl stop')
    add(on_each(relocated(page:match '\n### Restore with the package\n.-```console\n(.-)\n```')))
    add 'ask query kv.get colour | grep teal'

    p:write('script', table.concat(script, '\n'))
    p:write('kv.lua', read 'examples/kv.lua')
    P.sh(('mkdir %s/bin && ln -s "$(realpath %s)" %s/bin/tidelock'):format(p.dir, P.BIN, p.dir))
    local code, said = P.sh(('cd %s && PATH=%s/bin:$PATH timeout 600 bash script 2>&1 < /dev/null'):format(p.dir, p.dir))
    assert.equal(0, code, said)
  end)
end)
