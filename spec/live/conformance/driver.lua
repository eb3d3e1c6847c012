-- Drives the Lua client; see README.md. tidelock run driver.lua
local clients, json = require 'tidelock.client', require 'tidelock.json'
local client, session, ttl, streams, worker, seen, lives
local ops = {}

local function described(err) return { code = err.code, definite = err.definite, data = err.data } end

local function record(stream, item, err)
  if item then stream.items[#stream.items + 1] = item.value or item.data else stream.error = described(err) end
  return stream.items[#stream.items]
end

function ops.connect(request)
  for _, stream in pairs(streams or {}) do stream.source:close() end
  for _, live in ipairs(lives or {}) do live:close() end
  if client then client:close() end
  local function login()
    local output = assert(io.popen(request.login))
    return output:read '*a', output:close()
  end
  client = assert(clients.new(table.concat(request.addresses, ','),
    { timeout = request.timeout, token = request.login and login or request.token:match '.+', ca = request.ca, cluster_id = request.cluster_id,
      discover = not request.worker and request.discover ~= false or nil }))
  session, ttl, streams, lives = nil, request.ttl, {}, {}
  return {}
end

function ops.follow(request)
  streams = { live = { source = assert(client:live('c.count', request.key)), items = {} },
    watch = { source = assert(client:watch('c.added', { prefix = request.key })), items = {} } }
  record(streams.live, streams.live.source:next())
  return {}
end

function ops.lives(request)
  local errors = {}
  for i = 1, request.count do
    local live, err = client:live('c.count', request.key .. i)
    if not live then errors[#errors + 1] = described(err) elseif request.close then live:close() else lives[#lives + 1] = live end
  end
  return { errors = errors }
end

local function call(request)
  local value, err, index
  if not session then session, err = client:session { ttl = ttl, renew = true } end
  if session then value, err, index = session:call(request.name, unpack(request.args)) end
  if err then return { error = described(err) } end
  return { value = value, live = streams.live and record(streams.live, streams.live.source:at_least(index)) }
end

function ops.call(request)
  local results = {}
  for i = 1, request.count do results[i] = call(request) end
  return { results = results }
end

function ops.collect(request)
  local reply = {}
  for name, stream in pairs(streams) do
    while stream.items[#stream.items] ~= request.last and not stream.error do
      local item, err = stream.source:next(request.timeout)
      if err and err.code == 'TIMEOUT' then break end
      record(stream, item, err)
    end
    reply[name] = { items = stream.items, error = stream.error }
  end
  return reply
end

local function handle(input, task)
  seen.attempts[#seen.attempts + 1] = { n = input.n, key = task.key, attempt = task.attempt }
  seen.running = seen.running + 1
  seen.peak = math.max(seen.peak, seen.running)
  local held, ends = true, client.now() + 30000
  if input.crash then
    seen.crash = task.attempt
    coroutine.yield()
  end
  for value = 1, input.count or 0 do task.progress(value) end
  if input.progress_bytes then task.progress(('x'):rep(input.progress_bytes)) end
  while input.hang and not seen[input.hang] do pcall(task.sleep, 50) end
  while held and input.wait and not seen[input.wait] and client.now() < ends do held = pcall(task.sleep, 5) end
  seen.running, seen.finished = seen.running - 1, seen.finished + 1
  if not held then
    seen.aborted = 'aborted'
    return 'aborted'
  end
  if input.last then task.progress(input.last) end
  seen['returned' .. input.n] = true
  if input.data_bytes then input.fail.data = ('x'):rep(input.data_bytes) end
  if input.fail then task.fail(input.fail.code, 'no', { definite = input.fail.definite, retry = input.fail.retry, data = input.fail.data }) end
  if input.raise then error { code = 'DENIED', message = 'it broke', definite = true } end
  if input.nested then return assert(loadstring('return ' .. ('{'):rep(input.nested) .. '1' .. ('}'):rep(input.nested)))() end
  return input.unencodable and print or input.bytes and ('x'):rep(input.bytes) or input.result
end

local function start_worker()
  if worker then worker:unfollow() end
  local function on_error(err) seen.errors[#seen.errors + 1] = { code = err.code, message = err.message } end
  worker = require 'tidelock.worker'.new(client, seen.name, handle, { concurrency = seen.concurrency,
    on_error = not seen.prints and on_error or nil })
end

function ops.work(request)
  seen = { name = request.name, concurrency = request.concurrency, attempts = {}, errors = {}, running = 0, finished = 0, peak = 0 }
  seen.prints = request.prints
  start_worker()
  if seen.prints then worker:step(20) end -- it finds out whether its task exists
  return {}
end

-- A handler crashes the worker by yielding out of its loop, which is never resumed.
local function step()
  local running = coroutine.wrap(worker.step)(worker, 20)
  if not seen.crash then return running end
  seen['crashed' .. seen.crash], seen.crash, seen.running = true, nil, 0
  start_worker()
  return true
end

local function errors(code)
  local count = 0
  for _, err in ipairs(seen.errors) do count = count + ((not code or err.code == code) and 1 or 0) end
  return count
end

function ops.progress(request)
  local ends = client.now() + (request.timeout or 30000)
  seen.open = seen.open or request.open
  if request.forget then seen.errors = {} end
  while #seen.attempts < (request.attempts or 0) or seen.finished < (request.finished or 0) or errors(request.code) < (request.errors or 0)
    or request.flag and not seen[request.flag] do
    if client.now() > ends or not step() then return { late = true, errors = seen.errors } end
  end
  return { errors = seen.errors }
end

function ops.stop()
  worker:stop()
  seen.open = true
  worker:run()
  return seen
end

for line in io.lines() do
  local request = json.decode(line)
  io.write(json.encode(ops[request.op](request)), '\n')
  io.flush()
end
