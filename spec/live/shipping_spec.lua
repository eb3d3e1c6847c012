-- Follows lua/help/shipping.md in an empty directory, with loopback ports for its machines and curl for its browsers.
-- `make test-shipping` follows it with the printed addresses, a browser, nginx and Vite.
local P = require 'spec.support.processes'

local NEEDS_MORE = { ['Put nginx in front'] = true, ['Use Vite'] = true }

-- The public key of RFC 7517, appendix A.1.
local KEY_SET = [[{"keys": [{"kty": "EC", "crv": "P-256", "kid": "1",
  "x": "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4", "y": "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM"}]}]]

local PRELUDE = [[
trap 'echo "failed: $BASH_COMMAND"; exit 1' ERR
trap 'kill -9 $(jobs -p) 2> /dev/null; wait' EXIT
await() { for _ in $(seq 600); do "$@" > /dev/null 2>&1 && return; sleep 0.1; done; "$@"; }
credential() { sed -n "s/^  as $1: .*#tidelock_dev_login=//p" ../said; }
as() { curl -fsS -H "Authorization: Bearer $(credential "$1")" "$(sed -n 's|^Your page: \(.*\)/files/.*|\1|p' ../said)$2" "${@:3}"; }
sees() { as "$1" /v1/board/posts | grep -F "$2"; }
status_of() { curl -s -o ../body -w '%{http_code}' --cacert cluster.crt "https://127.0.0.1:${PORTS[1]}$1"; }
]]

-- What the reader does and sees at the end of a section.
local READER = {
  ['Start a prototype'] = [[await grep 'as bob: ' ../said]],
  ['Write the service'] = [[await grep 'board deployed again' ../said]],
  ['Write the page'] = [[
    as ann /v1/board/post --json '["from ann"]'
    as bob /v1/board/post --json '["from bob"]'
    sees ann '"author":"dev|bob"'
    sees bob '"author":"dev|ann"']],
  ['Change the schema'] = [[await sees ann '"likes":0']],
  ['Back up'] = [[
    tidelock query board.posts --timeout 60s | grep -F 'from bob'
    test "$(status_of /files/board.html)" = 200
    cmp ../body board.html
    for name in cluster.key prototype.snapshot board.snapshot board.lua; do test "$(status_of /files/$name)" = 404; done]],
}

--- Returns a command that inserts a block above the line that its first line names.
---@param p table
---@param block string
---@param file_name string for the block's code
---@return string
local function insertion(p, block, file_name)
  local path, above, code = block:match '^%S+ (%S+): insert above [%a ]*"([^\n]*)"[^\n"]*\n(.*)'
  local template = "line=$(grep -nxF -m 1 '%s' %s)\nsed -i \"$((${line%%%%:*} - 1))r %s\" %s"
  return template:format(above, path, p:write(file_name, code), path)
end

--- Returns the commands of a block, once for each machine if it is for all of them.
---@param p table
---@param block string
---@return string
local function commands(p, block)
  block = block:gsub('10%.0%.0%.(%$?%w):7301', '127.0.0.1:${PORTS[%1]}')
  block = block:gsub('tidelock dev ', function(command) return command .. P.dev_port() .. ' ' end)
  block = block:gsub('https://login%.example/jwks%.json', 'file://' .. p:path 'provider.json')
  local each = block:match '^N=1 [^\n]*\n(.*)'
  return each and ('for N in 1 2 3; do\n%sdone'):format(each) or block
end

describe('the guide from a prototype to production', function()
  it('works as printed after make, and serves neither the key nor a backup', function()
    local p = P.new(3)
    finally(function() p:close() end)
    p:write('provider.json', KEY_SET)
    local script = { PRELUDE, ('PORTS=(none %s)'):format(table.concat(p.ports, ' ')) }
    local _, manual = P.sh 'cat lua/help/shipping.md'
    local unread = {}
    for title in pairs(READER) do unread[title] = true end
    for title, section in (manual:gsub('\n## ', '\0') .. '\0'):gmatch '%f[^%z]([^\n]*)\n(%Z*)' do
      for kind, block in (NEEDS_MORE[title] and '' or section):gmatch '\n```(%l+)\n(.-\n)```' do
        if kind == 'sh' then table.insert(script, commands(p, block))
        elseif kind ~= 'text' then table.insert(script, insertion(p, block, 'block' .. #script)) end
      end
      table.insert(script, READER[title] or '')
      unread[title] = nil
    end
    assert.same({}, unread)
    p:write('script', table.concat(script, '\n'))
    P.sh(('mkdir %s/bin %s/project && ln -s "$(realpath %s)" %s/bin/tidelock'):format(p.dir, p.dir, P.BIN, p.dir))
    local code = P.sh(('cd %s/project && PATH=%s/bin:$PATH timeout 600 bash ../script > ../said 2>&1 < /dev/null'):format(p.dir, p.dir))
    assert.equal(0, code, p:read 'said')
  end)
end)
