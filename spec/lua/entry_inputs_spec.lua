-- A deploy cannot move an input of flow.tasks to another entry's result (RULE_TASK_INPUTS_STAY, script/work/entry_inputs.lua).
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'

local ENTRY_RUNTIME = 14

local function body(entries) return ("flow.tasks { %s } flow.wait 'go'"):format((entries:gsub('%u', "{ 'job', { item = '%0' } }"))) end
local function deploy(m, entries) return flows.deploy(m, flows.module(body(entries), 2)) end

local function finish_tasks(m)
  for _, task in ipairs(flows.take(m, 10)) do flows.report(m, task, task.input.item) end
  return m
end

describe('a deploy that changes the inputs of flow.tasks', function()
  for _, case in ipairs { { 'A, B', 'B, A' }, { 'A, B', 'B, C' }, { 'A, A, B', 'A, B, A' }, { 'a = A, b = B', 'x = B, y = A' } } do
    it(('fails from { %s } to { %s }'):format(case[1], case[2]), function()
      local m = flows.through_snapshot(finish_tasks(flows.started(body(case[1]))))
      local err = deploy(m, case[2])
      assert.equal('CONFLICT', err.code)
      assert.matches('but version 2 has moved its input to another entry of flow.tasks; keep its steps behind', err.message)
      assert.equal(1, flows.version(m))
    end)
  end

  for _, case in ipairs { { 'A, B', 'C, D' }, { 'A, A', 'B, A' }, { 'A, B', 'B, B' }, { 'a = A, b = B', 'x = A, y = B' } } do
    it(('succeeds from { %s } to { %s }'):format(case[1], case[2]), function()
      assert.is_nil(deploy(finish_tasks(flows.started(body(case[1]))), case[2]))
    end)
  end

  it('fails if it puts a new entry before a task that is still running', function()
    assert.equal('CONFLICT', deploy(flows.started(body 'A'), 'B, A').code)
  end)

  it('compares only the entries of one task', function()
    local more = 'm.tasks.other = {}'
    local m = flows.started("flow.tasks { { 'job', 1 }, { 'other', 2 } }", nil, more)
    assert.is_nil(flows.deploy(m, flows.module("flow.tasks { { 'job', 2 }, { 'other', 1 } }", 2, more)))
  end)

  it('leaves a failed flow failed, which the deploy does not check', function()
    local m = finish_tasks(flows.started(body 'A, B' .. " error 'bug'"))
    flows.call(m, 'signal', 'a', 'go')
    assert.is_nil(deploy(m, 'B, A'))
    assert.equal('failed', flows.flow(m).state)
    assert.matches('has moved its input', flows.flow(m).error.message)
  end)

  it('cannot check the steps of stored code, which saves no digests', function()
    local m = machine.new { runtime = 9, m = flows.module(body 'A, B') }
    m:entry(ENTRY_RUNTIME, machine.pack(10))
    flows.call(m, 'start', 'a')
    assert.is_nil(deploy(m, 'B, A'))
  end)
end)
