-- cli/work.lua: runs a command for each task of a service.
local client, command, sys, wire = require 'tidelock.client', require 'tidelock.command', require 'tidelock.sys', require 'tidelock.wire'
local call, common = require 'cli.call', require 'cli.common_options'

local work = {
  summary = 'run a command for each task that a service orders', part = 'Call them', pages = 'tasks',
  forms = { { 'tidelock work MOUNT.TASK [--concurrency N] -- COMMAND [ARG...]' } },
  examples = { { 'tidelock work shop.charge -- ./charge.sh', 'run this script for each task charge of shop' } },
  paragraphs = {
    [[COMMAND runs without a shell, once for each attempt. It reads the task's input as JSON from standard input, and writes its result as JSON
      to standard output; no output means true. Its environment has TIDELOCK_TASK_KEY, which is the same in every attempt, and TIDELOCK_TASK_ID,
      TIDELOCK_TASK_ATTEMPT and TIDELOCK_TASK_NAME; and TRACEPARENT if the task has one. It does not have the worker's token or cluster key.]],
    [[Exit status 75 means: no effect, try again. 65 means: no effect, do not try again. With both, the output may be {"code", "message",
      "data"}. After any other failure the outcome is unknown, and the task is tried again.]],
    [[To report progress, the command writes a line of JSON, of at most 4,096 bytes, to descriptor 3: echo 50 >&3. Only the latest counts.]],
    [[The command's process group is killed when the command ends, exceeds the task's timeout, is cancelled or loses its lease, or when the
      worker dies. After SIGINT or SIGTERM the worker finishes its attempts and exits with 0; a second signal ends it at once.]],
  },
  options = {
    { '--concurrency N', 'how many commands run at once, 1 to 500 (1)' },
    common.to "the nodes; given a member's own address, the worker discovers the others",
  },
}

local OUTPUT_BYTES_MAX, LINE_BYTES_MAX = command.output_bytes_max, command.line_bytes_max
local CONCURRENCY_MAX = 500 -- each command needs a descriptor, of which a process often has 1024
local EX_DATAERR, EX_TEMPFAIL = 65, 75

---@param output string
---@return boolean? ok
---@return any value or why it is not one
local function decode(output)
  if #output > OUTPUT_BYTES_MAX then return nil, 'is larger than 1 MiB' end
  if not output:find '%S' then return true, nil end
  local packed, why = wire.json_pack(output, true)
  if not packed then return nil, why end
  return wire.unpack(packed)
end

-- Runs the command for one attempt.
---@param name string
---@param words string[]
---@param input any
---@param task table
---@param on_progress fun(task: table, line: string)
---@return integer status
---@return string output
local function execute(name, words, input, task, on_progress)
  local variables = { 'TIDELOCK_TASK_NAME=' .. name, 'TIDELOCK_TASK_KEY=' .. task.key, ('TIDELOCK_TASK_ID=%.0f'):format(task.id),
    ('TIDELOCK_TASK_ATTEMPT=%d'):format(task.attempt), 'TIDELOCK_TOKEN', 'TIDELOCK_CLUSTER_KEY', 'TIDELOCK_PARENT',
    task.traceparent and 'TRACEPARENT=' .. task.traceparent or 'TRACEPARENT' }
  local socket, pid = command.start(words, variables, wire.pack_json(wire.pack(input)) .. '\n', task.timeout_ms)
  if not socket then task.fail('WORKER_ERROR', pid, { definite = true }) end
  local parts, running, reason = {}, true, nil
  local lines = '' ---@type string? of progress; an empty one ends them, and the output follows
  repeat
    local bytes, why = socket:receive(running and -1 or 1)
    if lines then lines = lines .. (bytes or '') else parts[#parts + 1] = bytes end
    while lines and lines:find '\n' do
      local line, rest = lines:match '^([^\n]*)\n(.*)'
      if line == '' then lines, parts[1] = nil, rest else lines = rest end
      if lines then on_progress(task, line) end
    end
    if running and (why == 'timeout' or lines and (bytes or '') ~= '') then -- a flood of progress must not starve the other attempts
      running, reason = pcall(task.sleep, math.huge, socket)
      if not running then socket:finish() end -- this kills the command; if it has already ended, its result still counts
    end
  until bytes == '' or not bytes and why ~= 'timeout'
  socket:close()
  local status
  repeat status = sys.wait(pid, true) until status
  if not running and status > 128 then error(reason, 0) end
  return status, table.concat(parts)
end

---@param name string
---@param words string[]
---@param on_error fun(err: string, task: table)
---@return tidelock.handler
local function handler(name, words, on_error)
  local has_warned = false
  local function on_progress(task, line)
    local ok, value = decode(line)
    if ok and #line <= LINE_BYTES_MAX then return task.progress(value) end
    if not has_warned then on_error('its progress was refused: a line on descriptor 3 must be JSON of at most 4,096 bytes', task) end
    has_warned = true
  end
  return function(input, task)
    local status, output = execute(name, words, input, task, on_progress)
    local ok, value = decode(output)
    if status == 0 and ok then return value end
    if status == 0 or #output > OUTPUT_BYTES_MAX then task.fail('BAD_RESULT', "the command's output " .. value, { retry = false }) end
    local message = ('%s exited with %d'):format(words[1], status)
    if status ~= EX_DATAERR and status ~= EX_TEMPFAIL then task.fail('WORKER_ERROR', message) end
    local said = ok and type(value) == 'table' and value or {}
    task.fail(type(said.code) == 'string' and said.code or status == EX_DATAERR and 'REFUSED' or 'UNAVAILABLE',
      type(said.message) == 'string' and said.message or message, { definite = true, retry = status == EX_TEMPFAIL, data = said.data })
  end
end

-- The first signal ends a socket's wait early, which the client would take for a node that does not answer.
---@param socket table
---@param ms number
---@return string? bytes
---@return string? why
---@return string? reason
local function await_through_signal(socket, ms)
  local deadline, was_interrupted = client.now() + ms, sys.interrupted()
  local bytes, why, reason = client.await(socket, ms)
  if why ~= 'timeout' or sys.interrupted() == was_interrupted then return bytes, why, reason end
  return client.await(socket, deadline - client.now())
end

-- Ends the command if the program cannot be started, because every task would fail.
---@param program string
---@param cli table
function work.check_program(program, cli)
  local path = program:find '/' and program
  for dir in (path and '' or (os.getenv 'PATH' or '/bin:/usr/bin') .. ':'):gmatch '([^:]*):' do
    local candidate = (dir == '' and '.' or dir) .. '/' .. program
    path = path or command.is_program(candidate) and candidate
  end
  if not path then cli.stop(78, program, ' is not in PATH; for a file in this directory, write ./', program) end
  local file, why = io.open(path, 'rb')
  local interpreter = file and (file:read(256) or ''):match '^#![ \t]*([^ \t\n]+)'
  if file then file:close() end
  if not command.is_program(path) then cli.stop(78, why or program .. ' is not an executable file; try chmod +x') end
  if interpreter and not command.is_program(interpreter) then
    cli.stop(78, program, ': its first line names the interpreter ', interpreter, ', which cannot be run')
  end
end

---@param options table<string, any>
---@param words string[]
---@param cli table
---@return integer
function work.run(options, words, cli)
  local name = table.remove(words, 1)
  if not words[1] or not name:find '^[a-z][a-z0-9_]*%.[a-z][a-z0-9_]*$' then
    cli.stop(2, 'name a task and a command, like: tidelock work shop.charge -- ./charge.sh')
  end
  local concurrency = cli.number(options, 'concurrency', 1, CONCURRENCY_MAX)
  work.check_program(words[1], cli)
  local c = assert(client.new(call.addresses(options)))
  c.await = await_through_signal
  sys.on_interrupt(true)
  sys.end_with_parent(true) -- the cluster of `dev` or of a script ends with it, so no report could be delivered
  local function on_error(err, task)
    if task then return cli.say_verbatim(('%s: task %.0f, attempt %d: '):format(name, task.id, task.attempt), tostring(err)) end
    if err.code == 'DENIED' then cli.stop(call.refused(options, err, cli, true)) end
    if err.code == 'UNKNOWN_COMMAND' then return cli.say('the cluster has no task ', name, '; waiting for a deploy that declares it') end
    cli.say(name, ': ', tostring(err), '; trying again')
  end
  local failure = c:work(name, handler(name, words, on_error), { concurrency = concurrency, stop = sys.interrupted, on_error = on_error })
  return failure and call.refused(options, failure, cli, true) or 0
end

return work
