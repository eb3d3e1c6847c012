-- The package of `make npm`, installed outside the checkout.
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

describe('the npm package', function()
  local p
  local function inside(command) return P.sh(('cd %s && %s 2>&1'):format(p.dir, command)) end

  lazy_setup(function()
    p = P.new(1)
    local status, said = P.sh(('sh src/package/npm.sh 1.2.3 %s 2>&1'):format(p:path 'packed'))
    assert.equal(0, status, said)
    p:write('package.json', '{"type": "module"}')
    status, said = inside(('npm install --no-audit --no-fund --offline ./packed/tidelock-1.2.3.tgz && ln -s %s/node_modules/ws node_modules')
      :format(npm()))
    assert.equal(0, status, said)
    p:write('seats.lua', [[return { name = 'seats', version = 1,
      commands = { hold = { args = 'seat:int', returns = 'seat:int holder',
        run = function(_, seat) return { seat = seat, holder = 'a' } end } },
      queries = { plan = { args = '', returns = 'free:int', run = function() return { free = 1 } end } } }]])
    p:start(1, 'n1', ('--machine examples/kv.lua --machine %s --cluster %s'):format(p:path 'seats.lua', p.line))
    p:ready()
  end)
  lazy_teardown(function() p:close() end)

  it('runs the example of the manual', function()
    p:write('example.js', assert(io.open 'lua/help/clients.md'):read('*a'):match '```js\n(.-)```')
    local status, said = inside(('TIDELOCK_TO=127.0.0.1:%d timeout 60 node example.js'):format(p.ports[1]))
    assert.equal(0, status, said)
    assert.equal('now 1\nnow 2\n[ 3, 3 ]\nBAD_ARGS true\n', said)
  end)

  it('explains that ca is not a path #long', function()
    p:write('ca.js', "import { connect } from 'tidelock'\nawait connect(process.argv[2], { ca: 'cluster.crt' }).close()")
    assert.matches('TypeError: ca must be the contents', (select(2, inside('timeout 60 node ca.js 127.0.0.1:' .. p.ports[1]))))
  end)

  it('lets tsc reject misspelt fields, arguments and names #long', function()
    p:write('services.ts', p:says('types --ts', 0))
    p:write('main.ts', [[
import { connect, TaskError, TidelockError } from 'tidelock'
import type { Services } from './services.js'
const db = connect<Services>('db:7301')
const seat: number = (await db.seats.hold({ seat: 7 })).seat + (await db.seats.hold(7)).seat
db.seats.plan.live({}, plan => plan.free.toFixed(), (error: TidelockError) => error.definite)
db.kv.get.live({ key: 'a' }, () => {})
await connect().any.name(seat)
void (await db.seats.hold(7)).holdr
db.seats.plan.live({}, plan => plan.fre)
db.seats.hold({ set: 7 })
db.seats.hold.live({}, () => {})
db.kv.get.live({ kee: 'a' }, () => {})
db.seets
await db.work('a.b', (input, task) => { throw new TaskError(input.code, task.key, { retry: task.signal.aborted }) }).stop()
db.work('a.b', (_, task) => task.kee)
]])
    local _, said = inside(npm() .. '/node_modules/.bin/tsc --noEmit --strict --target es2022 --module nodenext main.ts')
    local places = {}
    for file, line in said:gmatch '(%S+)%((%d+),%d+%): error' do places[#places + 1] = file .. ':' .. line end
    assert.equal('main.ts:8 main.ts:9 main.ts:10 main.ts:11 main.ts:12 main.ts:13 main.ts:15', table.concat(places, ' '), said)
  end)
end)
