-- cli/dev_log.lua: prints what the services of `tidelock dev` report in the logs of its nodes: once, though every node runs each entry.
local sys = require 'tidelock.sys'

local dev_log = {}

dev_log.FLAG = '--log-level=debug' -- at this level, a node logs script errors with tracebacks (src/script/language/traceback.h)

local PERIOD_S, SOURCE_MAX, PERIOD_MAX = 10, 20, 200 -- the reports shown in one period: of one line or function, and of all
local CALL_QUIET_S = 600

-- The log lines to print; the first match counts. A pattern captures the entry. `repeats` says why the same report may come again:
--   entry  all nodes run the entry, and a node runs it again when it restarts
--   load   a node loads the same code several times
--   rerun  a long query starts again on another thread
--   live   a live query fails at every change
--   call   a page repeats a refused call
local KINDS = {
  { pattern = '^service: an entry printed at entry (%d+) ', repeats = 'entry' },
  { pattern = '^service: a load printed at entry (%d+) ', repeats = 'load' },
  { pattern = '^service: a [%a ]+ printed at entry (%d+) ', repeats = 'rerun' },
  { pattern = '^service: the command %S+ failed at entry (%d+): ', repeats = 'entry' },
  { pattern = '^service: the query %S+ failed at entry (%d+): ', repeats = 'live' },
  { pattern = '^service: the dry run %S+ failed at entry (%d+): ' },
  { pattern = '^service: a note at entry (%d+): ', is_note = true },
  { pattern = "^access: an end user's call of .* failed at entry (%d+): ", repeats = 'call' },
  { pattern = '^machine: [^:]* failed at entry (%d+): ', repeats = 'entry' }, -- timers, tasks, flows and callbacks
  { pattern = '^machine: mount %S+ is .* from entry (%d+) on$', repeats = 'entry', is_deploy = true },
}

---@alias dev_log.Report { kind: table, text: string, entry: number, order: number, serial: integer }

--- Keeps this process from logging what a module prints, because it loads each module many times. The nodes report that once.
function dev_log.silence()
  local C = require 'tools.native'.C
  C.log_set_level(C.LOG_WARN)
end

--- Returns the new complete lines of a log, and advances its offset.
---@param path string
---@param offsets table<string, integer> by log
---@return string
function dev_log.read_lines(path, offsets)
  local offset = offsets[path] or 0
  local file = io.open(path, 'rb')
  if not file then return '' end
  local text = file:seek('set', offset) and file:read '*a' or ''
  file:close()
  local lines = text:match '^.*\n' or ''
  offsets[path] = offset + #lines
  return lines
end

--- Returns the reports that the nodes have logged since the last call, in the order of their entries.
---@param cluster table
---@param offsets table<string, integer> by log
---@return dev_log.Report[]
local function read_reports(cluster, offsets)
  local reports = {}
  for _, n in ipairs(cluster:nodes()) do
    local lines, order = dev_log.read_lines(n.log, offsets), 0
    for line in lines:gmatch '([^\n]*)\n' do
      local text = line:match '^%S+ %a+ +n%d+ (.*)$'
      for _, kind in ipairs(text and KINDS or {}) do
        local entry = tonumber(text:match(kind.pattern))
        if entry then
          order = math.max(order, entry)
          reports[#reports + 1] = { kind = kind, text = text:match ': (.*)', entry = entry, order = order, serial = #reports }
          break
        end
      end
    end
  end
  table.sort(reports, function(a, b) return a.order < b.order or a.order == b.order and a.serial < b.serial end)
  return reports
end

--- Words a failure for the terminal. The log also says "failed" of a flow that has ended, which is not the state `failed`.
---@param text string
---@return string
local function describe_failure(text)
  local mount, code = text:match '^the flow ([%w_]+)%.%S+ failed at entry %d+: (.-): .* %(id .*%)$'
  local may_be_bug = code == 'BAD_ARGS' or code == 'SCRIPT_ERROR' -- a write that breaks a schema is logged like an ending
  if not mount or may_be_bug then return (text:gsub(' failed at ', ' FAILED at ', 1)) end
  local ended = text:gsub(' failed at ', ' ended with an error at ', 1)
  return ('%s; to retry it, first run: tidelock tasks %s --reopen ID'):format(ended, mount)
end

--- Watches the logs of a cluster's nodes.
---@param cluster table
---@param cli table of cli/dev_journal.lua
---@param resumed? boolean the nodes have just replayed the entries of an earlier run, which has shown their reports
---@param findings dev_findings.Report prints a note only once, even if `check` has found it too
---@return fun(restored?: boolean) poll to call from time to time, and after a restore, which makes the nodes use entry numbers again
function dev_log.watcher(cluster, cli, resumed, findings)
  local offsets, last_entry, of_last_entry, loads, quiet_until = {}, 0, {}, {}, {}
  local period_ends, shown, total, omitted = 0, {}, 0, {}

  ---@param report dev_log.Report
  local function is_new(report)
    local repeats, text = report.kind.repeats, report.text
    if repeats == 'entry' and report.entry > last_entry then last_entry, of_last_entry = report.entry, {} end
    local seen = repeats == 'load' and loads or repeats == 'entry' and of_last_entry
    if seen then
      if seen[text] or repeats == 'entry' and report.entry < last_entry then return false end
      seen[text] = true
    elseif repeats == 'call' then
      local key = text:gsub(' at entry %d+', '', 1)
      if quiet_until[key] then return false end
      quiet_until[key] = sys.now() + CALL_QUIET_S
    elseif repeats == 'rerun' then
      if sys.now() < (quiet_until[text] or 0) then return false end
      quiet_until[text] = sys.now() + 1
    end
    return true
  end

  ---@param report dev_log.Report
  local function show(report)
    local printed = report.text:match '^[%a ]+ printed at entry %d+ %S+ (.*)$'
    local source = printed and (printed:match '^(.-:%d+): ' or 'print') or report.text:match '^(.-) failed at '
    local is_repeated = false
    if report.kind.repeats == 'live' then
      local key = report.text:gsub(' at entry %d+', '', 1)
      is_repeated, quiet_until[key] = sys.now() < (quiet_until[key] or 0), sys.now() + PERIOD_S
    end
    if total >= PERIOD_MAX then source = 'the services' end
    if is_repeated or total >= PERIOD_MAX or shown[source] == SOURCE_MAX then
      omitted[source] = (omitted[source] or 0) + 1
      return
    end
    shown[source], total = (shown[source] or 0) + 1, total + 1
    if printed then return cli.as('print').say_verbatim(printed) end
    local message, frames = report.text:match '^(.*)(\\x0aservice traceback:.*)$'
    message = describe_failure(message or report.text)
    cli.as('error').say_verbatim(message, cli.lines(((frames or ''):gsub('\\x0a', '\n'))))
  end

  for _, report in ipairs(resumed and read_reports(cluster, offsets) or {}) do is_new(report) end
  return function(restored)
    if sys.now() >= period_ends then
      for source, count in pairs(omitted) do cli.say_verbatim(('%s: %d more in the logs in %s'):format(source, count, cluster.dir)) end
      for key, time in pairs(quiet_until) do quiet_until[key] = time > sys.now() and time or nil end
      period_ends, shown, total, omitted = sys.now() + PERIOD_S, {}, 0, {}
    end
    for _, report in ipairs(read_reports(cluster, offsets)) do
      if report.kind.is_note then
        findings()('note: ' .. report.text:match ': (.*)')
      elseif is_new(report) then
        if report.kind.is_deploy then quiet_until = {} else show(report) end -- new code that fails in the same way is news
      end
    end
    if restored then last_entry, of_last_entry = 0, {} end
  end
end

return dev_log
