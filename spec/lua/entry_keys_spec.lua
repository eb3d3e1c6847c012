-- The steps of flow.tasks save the keys of their entries, so that a deploy cannot swap their results.
local core = require 'spec.support.core'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local C = core.load 'machine/machine.h'

local call, flow, deploy = flows.call, flows.flow, flows.deploy

local function source(body, version) return flows.module(body .. " flow.wait 'go'", version, 'm.tasks.other = {}') end

-- Each key gets the task `job`, unless the text names another.
local function tasks(entries) return ('flow.tasks { %s }'):format((entries:gsub('%*', "{ 'job' }"))) end

local function finish_tasks(m)
  repeat
    local taken = flows.take(m, 100)
    for _, task in ipairs(taken) do flows.report(m, task, task.id) end
  until #taken == 0
end

local function opened(body, runtime)
  local m = machine.new { runtime = runtime, m = source(body, 1) }
  call(m, 'start', 'a')
  finish_tasks(m)
  assert.equal('open', flow(m).state)
  return m
end

local LONGEST, TOO_LONG = "[('z'):rep(100)] = *", "[('z'):rep(101)] = *"

-- Each pair has the same number of entries, because every runtime notices another number.
local MOVED = {
  ['a renamed entry'] = { 'car = *, room = *', 'vehicle = *, room = *', 'room' },
  ['an added entry'] = { 'car = *, room = *', 'boat = *, car = *', 'car' },
  ['a removed entry'] = { 'car = *, room = *', 'room = *, van = *', 'room' },
  ['a new number'] = { '[10] = *, [20.5] = *', '[20.5] = *, [30] = *', '20.5' },
  ['a number before a list'] = { '*, *', '[0] = *, *', '1' },
  ['numbers that become a list'] = { '[2] = *, [3] = *', '*, *', '2' },
  ['an entry before a key of 100 bytes'] = { LONGEST .. ', ["~"] = *', 'a = *, ' .. LONGEST, ('z'):rep(100) },
}

local KEPT = {
  ['a renaming that keeps the order'] = { tasks 'car = *, room = *', tasks 'auto = *, room = *' },
  ['new names for all entries'] = { tasks 'car = *, room = *', tasks 'x = *, y = *' },
  ['a key that now belongs to another task'] = { tasks "a = *, b = { 'other' }", tasks "A = *, a = { 'other' }" },
  ['lists of another length'] = { tasks '*, *, *' .. tasks '*, *, *', tasks '*, *' .. tasks '*, *, *, *' },
  ['a list that gets names'] = { tasks '*, *', tasks 'car = *, room = *' },
  ['entries that become single tasks'] = { tasks 'car = *, room = *', "flow.task 'job' flow.task 'job'" },
  ['single tasks that become entries'] = { "flow.task 'job' flow.task 'job'", tasks 'car = *, room = *' },
  ['a moved key of 101 bytes'] = { tasks(TOO_LONG .. ', ["~"] = *'), tasks('a = *, ' .. TOO_LONG) },
  ['a moved boolean'] = { tasks '[true] = *, z = *', tasks '[false] = *, [true] = *' },
  ['a moved infinity'] = { tasks '[math.huge] = *, z = *', tasks '[1.5] = *, [math.huge] = *' },
  ['keys that are no UTF-8'] = { tasks "['\\255'] = *, [''] = *", tasks "['\\255'] = *, [''] = *" },
}

describe('a flow', function()
  it('pays nothing for the keys that its steps save', function()
    local body = tasks(LONGEST .. ', car = *')
    assert.equal(opened(body, 8).own:spent(), opened(body, 9).own:spent())
  end)
end)

describe('a deploy', function()
  for what, case in pairs(MOVED) do
    it(('is refused if %s moves a key of flow.tasks, unless runtime 8 has saved the step'):format(what), function()
      local before, after = tasks(case[1]), source(tasks(case[2]), 2)
      local err = deploy(flows.through_snapshot(opened(before)), after)
      assert.equal('CONFLICT', err.code)
      assert.truthy(err.message:find(("has moved the entry '%s' of flow.tasks"):format(case[3]), 1, true), err.message)

      local old = opened(before, 8)
      assert(old:entry(C.ENTRY_RUNTIME, machine.pack(9)))
      assert.is_nil(deploy(old, after))
    end)
  end

  for what, case in pairs(KEPT) do
    it('is accepted with ' .. what, function() assert.is_nil(deploy(opened(case[1]), source(case[2], 2))) end)
  end

  it('checks the keys of tasks that are still running, and lets an entry follow them', function()
    local m = machine.new { m = source(tasks 'car = *, room = *', 1) }
    call(m, 'start', 'a')
    assert.matches("has moved the entry 'car'", deploy(m, source(tasks 'boat = *, car = *, room = *', 2)).message)
    assert.is_nil(deploy(m, source(tasks 'car = *, room = *, van = *', 2)))
    finish_tasks(m)
    assert.same({ 'go', 4 }, { flow(m).step, m:query('m.tasks.show', 'a').steps })
  end)

  it('leaves a failed flow failed until its keys are back in their places', function()
    local m = machine.new { m = source(tasks 'car = *, room = *' .. " error 'bug'", 1) }
    call(m, 'start', 'a')
    finish_tasks(m)
    assert.is_nil(deploy(m, source(tasks 'vehicle = *, room = *', 2)))
    assert.equal('failed', flow(m).state)
    assert.matches("has moved the entry 'room'", flow(m).error.message)
    assert.is_nil(deploy(m, source(tasks 'auto = *, room = *', 3)))
    assert.equal('open', flow(m).state)
  end)
end)
