-- cli/bench.lua: measures how many requests a cluster answers, and how soon. tools/bench/load.h makes the load.
local load, sys, wire = require 'tidelock.load', require 'tidelock.sys', require 'tidelock.wire'
local call, nodes, requests, text = require 'cli.call', require 'cli.bench_nodes', require 'cli.bench_requests', require 'cli.bench_text'
local interface, common = require 'internal.interface', require 'cli.common_options'

local LOOK_MS, SLICE_S = 2000, 0.1 -- to find a node at first; between two looks at the clock
local OUT_MAX, OUT_BYTES_MAX = 2 ^ 20, 2 ^ 30 -- requests out at a time, and their bytes
local VALUE_BYTES_MAX = 1024 * 1024 - 32 -- the arguments of a request have 1 MiB at most, with the name of the row
local FILL_CLIENTS, FILL_OUT = 16, 16 -- at least, however small the measured load is
local ROW = 'bench-{n}' -- the rows that it writes by itself

local bench = {
  summary = 'measure the throughput and latency of a cluster', part = 'Tools', pages = 'bench',
  forms = { { 'tidelock bench [MOUNT.NAME ARG... [+ MOUNT.NAME ARG...]]' } },
  examples = {
    { 'tidelock bench', 'kv.set on the cluster that runs; it writes rows like bench-17' },
    { 'tidelock bench --reads 90', 'of ten requests, nine are kv.get' },
    { 'tidelock bench --local', 'three nodes of its own, on this machine, which end with it' },
    { 'tidelock bench counter.add apples-{n} 3', 'any command or query' },
    { 'tidelock bench counter.add a-{n} + counter.value a-{n} --reads 50', 'a command and a query, half of each' },
    { 'tidelock bench --fill bank.open {n}x 1000 + bank.transfer {n}x {n}x 1', 'open the accounts first, then measure transfers' },
  },
  paragraphs = {
    [[In an argument, {n} stands for a number that is drawn for each request, and {value} for a string. An argument {n} is a number, and key-{n}
      is a string like key-17. If a request has {n} twice, the numbers differ; with --each and in the fill, they are the same. Arguments are
      given by position, and are written as for tidelock call.]],
    [[Without --rate, each client sends its next request when an earlier one is answered. If a node stands still, few requests then wait, and
      the percentiles hardly show it: --rate does. At a terminal, it prints a line each second. Ctrl-C ends it, and prints what it has
      measured.]],
  },
  options = {
    { '--clients N', 'connections (16)' },
    { '--pipeline N', 'outstanding requests on each connection (16); with --rate, at most so many (1024)' },
    { '--rate N', 'send N requests a second, also in the fill, whatever is answered. A latency then begins when its request was due' },
    { '--reads PERCENT', 'how many of the requests are the second one (50; kv.get: 0)' },
    common.read 'all queries',
    { '--size SIZE', 'of {value}, at most 1048544 (64)' },
    { '--keys N', '{n} is drawn from 1 to N (100000)' },
    { '--zipf S', 'number k comes in proportion to 1 / k^S, so a few come often; S is at most 10. Without it, all are equally likely' },
    { '--fill', 'first send the first request once for each number, in order; then measure the second one' },
    { '--each', 'send one request for each number, in order, and end' },
    { '--seconds TIME', 'how long it measures (10s; a bare number is seconds)' },
    { '--warmup TIME', 'how long it runs before that (1s; a bare number is seconds)' },
    { '--spread', 'distribute the clients over all nodes. Without it, they go to the leader' },
    common.to(),
    { '--local', 'start nodes for it, with the service kv, in a temporary directory (TMPDIR)' },
    { '--machine FILE', 'with --local: this service instead, [NAME=]FILE', many = true },
    { '--nodes N', 'with --local: how many, 1 to 9 (3)' },
    { '--peers', 'run what `make bench-peers` runs: tidelock beside etcd, Redis and the C raft library. Needs a checkout of tidelock' },
    { '--json', 'print all as JSON' },
  },
  exits = [[0 at least one request succeeded, though others may have failed; 3 no node answers, at the start or at the end; 7 the nodes refuse
    the token; 130 Ctrl-C. If all requests failed, the code is that of the first error, as for tidelock call]],
}

-- --- options -----------------------------------------------------------------------------------------------------------------------------

-- Returns the options of tidelock.load, but for the requests.
local function read_shape(options, cli)
  local zipf = options.zipf and tonumber(options.zipf)
  if options.zipf and not (zipf and zipf > 0 and zipf <= 10) then
    cli.stop(2, '--zipf ', options.zipf, ': wants a number above 0 and at most 10, like 1.5')
  end
  local shape = { connections = cli.number(options, 'clients', 1, 4096) or 16, rate = cli.number(options, 'rate', 1, 1e6) or 0,
    numbers = cli.number(options, 'keys', 1, 1e12) or 100000, zipf = zipf or 0, each = options.each,
    seconds = cli.seconds(options, 'seconds', 0.001, 86400) or 10, warm_seconds = cli.seconds(options, 'warmup', 0, 3600) or 1 }
  local size = cli.quantity('size', options, 'size', 0, VALUE_BYTES_MAX) or 64
  local most = math.min(OUT_MAX, OUT_BYTES_MAX / math.max(size, 1)) / shape.connections
  shape.depth = cli.number(options, 'pipeline', 1, 8192) or math.max(1, math.floor(math.min(shape.rate > 0 and 1024 or 16, most)))
  if shape.connections * shape.depth > OUT_MAX or shape.connections * shape.depth * size > OUT_BYTES_MAX then
    cli.stop(2, 'so many requests out at a time do not fit: --clients times --pipeline is at most 1048576, and times --size a gigabyte')
  end
  return shape, size
end

-- Ends the command if an option would change nothing.
local function refuse_idle(options, words, cli)
  for _, name in ipairs { 'seconds', 'warmup', 'zipf' } do
    if options.each and options[name] then cli.stop(2, '--each sends each number once, and goes without --', name) end
  end
  local all = words[1] and table.concat(words, ' ') or '{n} {value}'
  for name, place in pairs { size = '{value}', zipf = '{n}' } do
    if options[name] and not all:find(place, 1, true) then cli.stop(2, '--', name, ' is about ', place, ', and no argument has it') end
  end
end

-- Splits the words at a + into one or two requests. Without words: kv.set, and kv.get if --reads is given. -> a list of requests
local function read_requests(options, words, shape, size, cli)
  local lists = { {} }
  for _, word in ipairs(words) do
    if word == '+' then lists[#lists + 1] = {} else table.insert(lists[#lists], word) end
  end
  if not words[1] then lists = { { 'kv.set', ROW, '{value}' }, options.reads and { 'kv.get', ROW } } end
  if #lists > 2 then cli.stop(2, 'there can be two requests, with a + between them') end
  if options.each and options.reads then cli.stop(2, '--each sends one request, and goes without --reads') end
  if options.reads and not lists[2] then cli.stop(2, '--reads wants a second request after a +, like: + kv.get key-{n}') end
  if options.each and (lists[2] or options.fill) then cli.stop(2, '--each goes with one request, and without --fill') end
  if options.fill and (options.reads or not lists[2]) then
    cli.stop(2, '--fill wants a second request after a +, and goes without --reads: it measures the second one alone')
  end
  refuse_idle(options, words, cli)
  shape.second_share = (cli.number(options, 'reads', 0, 100) or 50) / 100
  call.check_read(options, cli)
  local all = {}
  for i, list in ipairs(lists) do
    local one, why = requests.of(list, { size = size }, cli)
    all[i] = one or cli.stop(2, why)
    local _, numbers = table.concat(list, ' ', 2):gsub('{n}', '')
    if numbers > shape.numbers and not options.each and not (options.fill and i == 1) then
      cli.stop(2, ('%s has {n} %d times, and these numbers differ: give --keys %d or more'):format(one.name, numbers, numbers))
    end
  end
  return all
end

-- --- measuring ---------------------------------------------------------------------------------------------------------------------------

-- Tries each request once, without an effect, so that a mistake shows before the run. A refusal by the service's own rules is no mistake. Has
-- queries read as --read says. -> exit status; nil: all can be sent
local function try(all, to, options, cli)
  local c, reads = call.client(options, cli, 5000, to), false
  for _, one in ipairs(all) do
    local value, err = c:raw(one.name, one.sample, { query = true, read = options.read }, true)
    local is_command = not value and err.code == 'BAD_REQUEST'
    if is_command then value, err = c:raw(one.name, one.sample, { dry_run = true }, true)
    elseif options.read then requests.read(one, options.read) end
    reads = reads or not is_command
    local passes = value or wire.error_row(err.code) == nil or err.code == 'NOT_FOUND' or err.code == 'EXISTS' or err.code == 'CONFLICT'
    if not passes then
      local is_unknown = err.code == 'UNKNOWN_COMMAND'
      local instead = is_unknown and interface.instead(c, one.name)
      c:close()
      if is_unknown then err.message = 'there is no command or query ' .. one.name end
      call.print_error(options, err, cli)
      if is_unknown and not options.json then
        cli.say('tidelock: ', instead and instead:find '^did you mean' and instead
          or options.machine and 'name a command or query of your service after the options, like: MOUNT.NAME key-{n} {value}'
          or options['local'] and 'these nodes have the service kv: name one of its commands, or another service with --machine FILE'
          or 'name a command that this cluster has (tidelock call lists them), or measure nodes with kv: tidelock bench --local')
      end
      return call.exit_code(err)
    end
  end
  c:close()
  if options.read and not reads then cli.stop(2, '--read is about queries, and there is none; kv.get comes with --reads 50') end
end

-- Returns a function that prints, each second, how many requests were answered in it.
local function teller(running, options, cli)
  local began, before, failed = sys.now(), 0, 0
  local next_at = began + 1
  return function()
    local now = sys.now()
    if options.json or now < next_at or not sys.isatty(2) then return end
    local counts = running:counts()
    cli.say(('%4.0f s  %s a second%s'):format(now - began, cli.thousands((counts.good - before) / (now - next_at + 1)),
      counts.refused > failed and ', ' .. cli.thousands(counts.refused - failed) .. ' failed' or ''))
    next_at, before, failed = now + 1, counts.good, counts.refused
  end
end

-- Ends the command if no node answers. -> the addresses of those that do, the leader's first
local function need_nodes(to, options, cli)
  local found, _, why, denied = nodes.find(to, LOOK_MS)
  if found[1] then return found end
  if sys.interrupted() then cli.stop(130, 'interrupted') end
  if denied then
    call.print_error(options, { code = 'DENIED', message = why, definite = true }, cli)
    cli.stop(7)
  end
  call.print_error(options, { code = 'NO_LEADER', message = why or 'no node answers at ' .. to, definite = true }, cli)
  if not options.json then cli.say('tidelock: to measure three nodes that start for it: tidelock bench --local') end
  cli.stop(3)
end

-- Makes a load, and runs it to its end, until Ctrl-C, or until the nodes refuse the token. -> the load, the nodes that it was connected to,
-- that refusal
local function run_load(shape, all, to, options, cli)
  local how = { requests = {} }
  for name, value in pairs(shape) do how[name] = value end
  for i, one in ipairs(all) do how.requests[i] = one.parts end
  local running, found = load.new(how), need_nodes(to, options, cli)
  local done, why = nodes.connect(running, found, options.spread, LOOK_MS)
  if not done then cli.stop(3, why) end
  local tell, follow = teller(running, options, cli), nodes.follow(running, to, found[1], options.spread)
  while running:go(SLICE_S) and not sys.interrupted() do
    tell()
    local trouble, denied = follow()
    if denied then
      running:finish()
      return running, found, trouble
    end
    if trouble and how.each then cli.stop(3, trouble) end -- it would not end by time
  end
  if sys.interrupted() then running:finish() end
  return running, found
end

-- Sends the first request once for each number.
local function fill(shape, all, to, options, cli)
  local pace = shape.rate > 0 and (', %s a second: that takes %s s'):format(cli.thousands(shape.rate),
    cli.thousands(math.ceil(shape.numbers / shape.rate))) or ''
  if not options.json then cli.say(('%s for each of %s numbers first%s'):format(all[1].name, cli.thousands(shape.numbers), pace)) end
  local how = {}
  for name, value in pairs(shape) do how[name] = value end
  how.each = true
  if how.connections * how.depth < FILL_CLIENTS * FILL_OUT then how.connections, how.depth = FILL_CLIENTS, FILL_OUT end
  local running = run_load(how, { all[1] }, to, options, cli)
  local err = running:counts().errors[1]
  if err and not options.json then cli.say_verbatim(('%s failed: %s: %s'):format(cli.thousands(err.count), err.code, err.message)) end
  running:close()
end

local function print_result(running, found, shape, all, options, cli)
  local counts, names = running:counts(), {}
  for i, one in ipairs(all) do names[i] = one.name end
  if options.json then
    io.stdout:write(text.json(counts, running, { clients = shape.connections, pipeline = shape.depth, rate = shape.rate, requests = names }))
  else
    io.stdout:write(('%s: %s at %s, %s\n'):format(table.concat(names, ' and '), cli.count(shape.connections, 'client'),
      options.spread and table.concat(found, ', ') or found[1], shape.rate > 0 and cli.thousands(shape.rate) .. ' requests due a second'
      or cli.count(shape.depth, 'request') .. ' out on each'), text.of(counts, running, shape.rate > 0))
  end
  if sys.interrupted() then return 130 end
  return counts.answered == 0 and counts.errors[1] and call.exit_code(counts.errors[1]) or 0
end

local function measure(options, words, to, cli)
  local shape, size = read_shape(options, cli)
  local all = read_requests(options, words, shape, size, cli)
  need_nodes(to, options, cli)
  local refused = try(all, to, options, cli)
  if refused then return refused end
  sys.on_interrupt()
  if options.fill or not words[1] and shape.second_share > 0 and all[2] then fill(shape, all, to, options, cli) end
  if options.fill then table.remove(all, 1) end
  if sys.interrupted() then return 130 end
  local running, found, denial = run_load(shape, all, to, options, cli)
  local status = print_result(running, found, shape, all, options, cli)
  if not denial and not sys.interrupted() and (running:missing() > 0 or running:counts().errors[1]) then
    local left, _, why, denied = nodes.find(to, LOOK_MS)
    if not left[1] and not denied then cli.stop(3, 'no node answers at the end of the run: ', why or to) end
    denial = denied and why
  end
  if denial then cli.stop(7, 'DENIED: ', denial, ' (tidelock help security)') end
  return status
end

-- --- beside peers ------------------------------------------------------------------------------------------------------------------------

-- Runs `make bench-peers` in the checkout that this program was built in. -> exit status
local function peers(options, words, cli)
  local root, mode = sys.exe():match '^(.*)/build/([^/]+)/tidelock$'
  local script = root and io.open(root .. '/spec/bench/peers/run.sh')
  if not script then
    cli.stop(2, '--peers needs a checkout of tidelock, where the programs that load the others are built. In one: make, then '
      .. 'build/release/tidelock bench --peers')
  end
  script:close()
  for name in pairs(options) do
    if name ~= 'peers' and name ~= 'seconds' then cli.stop(2, '--', name, ' does not go with --peers; --seconds does') end
  end
  if words[1] then cli.stop(2, '--peers measures kv.set, and takes no request') end
  local seconds = cli.seconds(options, 'seconds', 1, 3600)
  local status, why = require 'tidelock.command'.run({ 'make', '--no-print-directory', '-C', root, 'MODE=' .. mode:match '^%l+',
    'INSTALL=no', 'bench-peers' }, { seconds and ('SECS=%d'):format(math.ceil(seconds)) }, '')
  return why and cli.stop(1, why) or status
end

-- Calls measure. After Ctrl-C, whatever fails then fails because of it.
local function measure_until_interrupted(options, words, to, cli)
  local done, result = pcall(measure, options, words, to, cli)
  if done then return sys.interrupted() and 130 or result end
  if sys.interrupted() and type(result) == 'table' and result.exit then cli.stop(130, 'interrupted') end
  error(result, 0)
end

function bench.run(options, words, cli)
  if options.peers then return peers(options, words, cli) end
  local is_own = options['local']
  if not is_own and (options.machine or options.nodes) then cli.stop(2, '--machine and --nodes go with --local') end
  if is_own and options.to then cli.stop(2, '--local starts nodes, and --to names some: give one of them') end
  if not is_own then
    return measure_until_interrupted(options, words, require 'cli.status'.choose_cluster(call.addresses(options), cli), cli)
  end
  local shape, size = read_shape(options, cli)
  read_requests(options, words, shape, size, cli) -- a mistake shows before the nodes start
  sys.on_interrupt()
  local own = nodes.start(cli.number(options, 'nodes', 1, 9) or 3, options.machine, cli)
  local done, result = pcall(measure_until_interrupted, options, words, own.to, cli)
  own:close()
  if not done then error(result, 0) end
  return result
end

return bench
