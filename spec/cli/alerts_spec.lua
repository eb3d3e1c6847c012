-- Evaluates examples/alerts.yml with `promtool test rules`: when each alert fires, and what it says.
-- Needs: promtool
local P = require 'spec.support.processes'

local file = assert(io.open 'examples/alerts.yml')
local RULES = file:read '*a'
file:close()

local DAY = 86400
local NOW = 2 * 3600 -- promtool's clock starts at 0

-- `metric` of the node n1 fires the alert with the value `bad`, and not with `good`. `beside` has other metrics. A value such as '0+1'
-- grows each minute. The alert has the labels of the metric, unless `labels` names others.
local CASES = {
  { alert = 'NodeDown', metric = 'up', good = 1, bad = 0, summary = 'n1 does not answer' },
  { alert = 'NoLeader', metric = 'tidelock_is_leader', good = 1, bad = 0, beside = { up = 1 }, labels = 'job: tidelock',
    severity = 'critical', summary = 'no node leads: writes wait' },
  { alert = 'NodeWithoutLeader', metric = 'tidelock_has_leader', good = 1, bad = 0, summary = 'n1 knows no leader' },
  { alert = 'ManyLeaderChanges', metric = 'tidelock_leader_changes_total', good = '0+0.2', bad = '0+0.41', labels = 'job: tidelock',
    summary = 'leaders changed 4 times in 10 minutes' },
  { alert = 'SlowDisk', metric = 'tidelock_log_sync_duration_seconds_bucket le="0.1"', good = '0+100', bad = '0+98',
    beside = { ['tidelock_log_sync_duration_seconds_bucket le="0.5"'] = '0+100',
      ['tidelock_log_sync_duration_seconds_bucket le="+Inf"'] = '0+100' },
    labels = 'instance: n1', summary = 'the disk of n1 takes 300ms for a write' },
  { alert = 'MemberNotReached', metric = 'tidelock_member_linked member="2"', good = 1, bad = 0,
    summary = 'n1 has no connection to member 2' },
  { alert = 'MemberBehind', metric = 'tidelock_member_lag_entries member="2"', good = 10000, bad = 25000,
    labels = 'job: tidelock, member: "2"', summary = 'member 2 is 25k entries behind' },
  { alert = 'StatesDiffer', metric = 'tidelock_state_differs', good = 0, bad = 1,
    severity = 'critical', summary = 'the state of a node is not that of the majority' },
  { alert = 'StatesDiffer', metric = 'tidelock_member_differs member="2"', good = 0, bad = 1, labels = 'job: tidelock, member: "2"',
    severity = 'critical', summary = 'the state of a node is not that of the majority' },
  { alert = 'Parked', metric = 'tidelock_parked', good = 0, bad = 1,
    severity = 'critical', summary = 'n1 has parked: it stores entries, but answers nothing' },
  { alert = 'CertificateEnds', metric = 'tidelock_certificate_end_seconds', good = NOW + 15 * DAY, bad = NOW + 13 * DAY,
    summary = 'the certificate of n1 ends in 13d 0h 0m 0s' },
  { alert = 'CertificateEnds', metric = 'tidelock_certificate_end_seconds', good = 0, bad = NOW + 60,
    summary = 'the certificate of n1 ends in 1m 0s' },
  { alert = 'KeysNotRead', metric = 'tidelock_keys_not_read', good = 0, bad = 1,
    summary = 'n1 could not read its keys again, and uses the older ones' },
  { alert = 'LogDamaged', metric = 'tidelock_log_damaged', good = 0, bad = 1,
    severity = 'critical', summary = 'the log of n1 is damaged, and is not repaired yet' },
  { alert = 'DiskNearlyFull', metric = 'tidelock_disk_full', good = 0, bad = 1,
    severity = 'critical', summary = 'the disk of n1 is nearly full' },
  { alert = 'DiskNearlyFull', metric = 'tidelock_log_room_bytes', good = 200, bad = 199, beside = { tidelock_log_reserve_bytes = 100 },
    severity = 'critical', summary = 'the disk of n1 is nearly full' },
  { alert = 'WorkFailed', metric = 'tidelock_tasks mount="shop", state="failed"', good = 0, bad = 1,
    summary = 'tasks or flows of shop have failed' },
  { alert = 'WorkFailed', metric = 'tidelock_flows mount="shop", state="failed"', good = 0, bad = 1,
    summary = 'tasks or flows of shop have failed' },
  { alert = 'TasksHeld', metric = 'tidelock_tasks_held mount="shop"', good = 0, bad = 1, summary = 'shop holds its tasks since a restore',
    description = 'Review them with `tidelock tasks shop`, then release them with --release.' },
  { alert = 'TasksPaused', metric = 'tidelock_tasks_blocked mount="shop", task="mail", reason="paused"', good = 0, bad = 1,
    summary = 'shop.mail is still paused', description = 'When its tasks may run again: `tidelock tasks shop --resume mail`.' },
  { alert = 'NodeProblem', metric = 'tidelock_problems scope="node", severity="critical", code="disk_hung"', good = 0, bad = 1,
    beside = { ['tidelock_problems scope="node", severity="notice", code="disk_slow"'] = 1,
      ['tidelock_problems scope="node", severity="critical", code="log_damaged"'] = 1 },
    labels = 'job: tidelock, instance: n1, scope: node, code: disk_hung', severity = 'critical', summary = 'n1 has the problem disk_hung' },
  { alert = 'ClusterProblem', metric = 'tidelock_problems scope="cluster", severity="warning", code="timer_failed"', good = 0, bad = 1,
    beside = { ['tidelock_problems scope="cluster", severity="warning", code="tasks_failed"'] = 1 },
    labels = 'job: tidelock, code: timer_failed', summary = 'tidelock has the problem timer_failed' },
  { alert = 'BackupMissing', metric = 'tidelock_backup_success_seconds', good = NOW - DAY, bad = NOW - 27 * 3600, labels = 'job: tidelock',
    summary = 'no backup of tidelock has succeeded for 26 hours' },
}

local TEST = [[
  - interval: 1m
    input_series: [%s]
    alert_rule_test: [{ eval_time: %ds, alertname: Tidelock%s, exp_alerts: [%s] }]
]]

local function labels_of(metric)
  return 'job="tidelock", instance="n1"' .. metric:gsub('^%S+', ''):gsub('^ ', ', ')
end

local function series(metric, value)
  if type(value) == 'number' then value = value .. '+0' end
  return ("{ series: '%s{%s}', values: '%sx%d' }"):format(metric:match '%S+', labels_of(metric), value, NOW / 60)
end

-- promtool compares all annotations, so a description without a template is taken from the rule.
local function fixed_description(alert)
  local text = (RULES .. '\n'):match('alert: Tidelock' .. alert .. '\n.-description: (.-)\n\n')
  return text:match "^'(.*)'$" or (text:gsub('^>%-%s+', ''):gsub('%s+', ' '))
end

local function expected_alert(case)
  local labels = case.labels or labels_of(case.metric):gsub('=', ': ')
  local description = case.description or fixed_description(case.alert)
  return ('{ exp_labels: { severity: %s, %s }, exp_annotations: { summary: %q, description: %q } }'):format(
    case.severity or 'warning', labels, case.summary, description)
end

local function test_of(case, value, alerts)
  local inputs = { series(case.metric, value) }
  for metric, other in pairs(case.beside or {}) do table.insert(inputs, series(metric, other)) end
  return TEST:format(table.concat(inputs, ', '), NOW, case.alert, alerts)
end

describe('the shipped alerts', function()
  it('each have a case', function()
    local has_case = {}
    for _, case in ipairs(CASES) do has_case['Tidelock' .. case.alert] = true end
    for alert in RULES:gmatch '%- alert: (%S+)' do assert.is_true(has_case[alert], alert) end
  end)

  it('fire with the right text, and only for a fault #promtool', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:write('alerts.yml', RULES)
    local tests = 'rule_files: [alerts.yml]\nevaluation_interval: 5m\ntests:\n'
    for _, case in ipairs(CASES) do
      tests = tests .. test_of(case, case.good, '') .. test_of(case, case.bad, expected_alert(case))
    end
    local status, said = P.sh('promtool test rules ' .. p:write('tests.yml', tests) .. ' 2>&1')
    assert.equal(0, status, said)
  end)
end)
