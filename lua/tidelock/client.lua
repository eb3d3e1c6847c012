-- tidelock/client.lua: a client of a cluster, over MessagePack-RPC.
--
--   local client = require 'tidelock.client'.new('127.0.0.1:7301,127.0.0.1:7302', { timeout = 5000 })
--                  ... .new()                           the nodes in TIDELOCK_TO, or those of `tidelock dev`
--   local value, err = client:call('kv.set', 'a', 1)     err: { code, message, data, definite }
--
--   local session = client:session{ ttl = 30000 }        each command runs once, even if it is sent again: tidelock/session.lua
--   local watch = client:watch('lock.granted')           events: tidelock/watch.lua
--   local live = client:live('kv.get', 'a')              a query's answers, whenever they change: tidelock/live.lua
--
-- It tries its addresses in turn. A definite refusal only means that this attempt had no effect. Without a session, a command is sent again
-- only if no earlier attempt can have reached the log. With a session, it is sent until there is an answer. So is a deploy, because the same
-- code takes its place only once. After an attempt with an unknown result, a later refusal says nothing about that attempt. Exception: the
-- log's answer to the same (session, seq).
--
-- A process that hangs still accepts connections. So, if there are several addresses, the client checks whether a node is alive. It checks a
-- node that has not answered recently before it sends a command without a session. It also checks while it waits for a request that may be sent
-- twice. If the node is silent, is down, or knows no leader while the others may know one, the client tries the next node.
--
-- A node that shuts down normally says goodbye last. It has not accepted the requests that are unanswered then, so the client sends them to the
-- next node. Its port is open a moment longer, and who connects then gets no goodbye. So a client with one address checks the node, too, before
-- it sends a command without a session on a connection that replaces another.
local transport, wire, read_addresses = require 'tidelock.transport', require 'tidelock.wire', require('tidelock.address').list
local identity, silence = require 'tidelock.identity', require 'tidelock.silence'
local check_options, is_loopback = require 'tidelock.options'.check, require 'tidelock.address'.is_loopback

---@class tidelock.error it prints as "CODE: message"
---@field code string
---@field message string
---@field definite boolean true: it certainly had no effect; false: the outcome is unknown
---@field data? tidelock.value of the service's refusal
---@field command? integer of a batch: which command was refused

---@class tidelock.client
---@field read? 'linearizable'|'lease'|'stale' for queries
---@field timeout number ms
---@field traceparent? string a W3C trace context for the following calls and queries (tidelock help monitoring)
local client = {}
client.__index = client

-- Time in ms. The clients of a cluster replace these functions, so that its tasks run meanwhile.
function client.now() return transport.now() * 1000 end
function client.sleep(ms) transport.sleep(ms / 1000) end

-- The ms that the name lookups of this process have added to timeouts.
client.lookups_ms = 0

--- Returns the time in ms without that of name lookups, for a command whose timeout spans several requests. A lease needs client.now.
---@return number
function client:clock() return self.now() - (self.dial and client.lookups_ms or 0) end

-- The default ports of nodes; `tidelock dev` uses them.
client.DEFAULT_PORTS = { 7301, 7302, 7303 }

-- A node that is restarted refuses connections for a moment. After this time, a user should know.
local ABSENT_MS = 1000
local QUICK_MS = 250 -- an answer within this time shows that the link is not slow
local LARGE_BYTES = 16384 -- of a request that may hold up the next one
local MEMBERS_MS = 1000 -- between a subscription's requests for the members

--- Returns HOST:PORT,... from TIDELOCK_TO, or the default addresses. An empty variable usually comes from a script that has lost its value.
---@return string? addresses
---@return string? why
function client.default_addresses()
  local given = os.getenv('TIDELOCK_TO')
  if given and not given:find('%S') then return nil, 'TIDELOCK_TO is empty; set it to the addresses of the nodes, or unset it' end
  return given or '127.0.0.1:' .. table.concat(client.DEFAULT_PORTS, ',127.0.0.1:')
end

-- Requests notifications on this connection (tidelock/subscription.lua). -> like client:attempt
function client:subscribe(name, args, deadline)
  self.heard = {}
  return self:attempt(name, args, { timeout_ms = math.max(1, math.floor(deadline - self.now())), read = self.read }, deadline, {})
end

-- Returns the next notification of the server. Waits until the deadline. -> method, packed params; or nil, 'timeout' or why
function client:hear(deadline)
  if self.seeds and self.now() >= (self.ping_at or 0) then -- client:receive takes the answer
    self.ping_at, self.pinged = self.now() + MEMBERS_MS, self:post('tidelock.ping', wire.pack {}, { timeout_ms = MEMBERS_MS }, MEMBERS_MS)
  end
  if not self.heard[1] then
    local _, why = self:receive('unasked', deadline)
    if not self.heard[1] then return nil, why end
  end
  local one = table.remove(self.heard, 1)
  return one[1], one[2]
end

-- True if the watched node still runs, and follows or leads. A follower whose disk is nearly full accepts no entries, so it has no new events:
-- then this returns false if there is another address.
function client:is_well(deadline)
  local node = self:look(deadline - self.now(), true)
  if type(node) ~= 'table' or #self.list == 1 then return node end
  return node.role == 'leader' or not node.full
end

function client:unwatch() self:close() end

-- A command sets these for all its clients: the token of those that name none (false: they need none), and the option `insecure`.
client.token, client.insecure = nil, nil

-- Returns TIDELOCK_TOKEN; nil: it is not set, or empty.
function client.given_token()
  local given = os.getenv('TIDELOCK_TOKEN')
  return given and given:match('%S+')
end

-- The pin of clients that name none. Scripts on virtual time have no environment.
client.cluster_id = rawget(os, 'getenv') and os.getenv('TIDELOCK_CLUSTER_ID')

-- The set of addresses of nodes that this process has started. That pin is not meant for them, and their clients follow a restore.
client.own_nodes = {}

local function failure(code, message, definite)
  return wire.error { code = code, message = message, definite = definite }
end

-- Tells the other clients of the process about the current address, if this client shares what it finds.
---@param tell fun(name: string) a function of tidelock.silence
local function share(self, tell)
  if self.link and self.link.shares then tell(self.list[self.at].name) end
end

-- Returns the first position after `last` that is not in `tried`. Addresses that were silent a moment ago come last.
---@param last integer
---@param tried table<integer, true>
---@return integer? position nil: all were tried
local function next_position(self, last, tried)
  local shares, silent = self.link and self.link.shares, nil
  for step = 0, #self.list - 1 do
    local at = (last + step) % #self.list + 1
    if not tried[at] then
      if not (shares and silence.is_recent(self.list[at].name)) then return at end
      silent = silent or at
    end
  end
  return silent
end

-- Makes a client with this token alone. It shares `link` with its subscriptions: cluster (the id that it keeps), pin, seen (the ids that
-- addresses last gave), follows (it accepts any cluster), tells_nobody (nodes give their id only for a credential), successor (the cluster
-- of dev that had replaced one of dev at the last WRONG_CLUSTER), of_dev (by id), shares (it uses tidelock.silence; not with a clock of its
-- own, which may be simulated, nor in a script's cluster, where each client stands for a process), is_plain (see client:exposes).
local function make(addresses, options, token, is_visitor)
  if addresses and type(addresses) ~= 'string' then
    error(("the addresses come first, as a string 'HOST:PORT,...' or nil, not as a %s; the options come last"):format(type(addresses)), 2)
  end
  local list, why
  if not addresses then addresses, why = client.default_addresses() end
  if addresses then list, why = read_addresses(addresses) end
  if not list then return nil, why end
  local dial, problem, is_encrypted, is_callers = transport.dialer(options, is_visitor)
  if not dial then return nil, problem end
  local is_own = client.own_nodes[list[1].name]
  local pin = options.cluster_id or not is_own and client.cluster_id or nil
  if pin then pin, why = identity.read(pin) end
  if why then return nil, why end
  local self = setmetatable({ list = list, id = 0, timeout = options.timeout or 5000, dial = dial, now = options.now,
    seeds = options.discover and list, sleep = options.sleep,
    link = { silences = 0, cluster = pin, pin = pin, seen = {}, follows = is_own and not pin, tells_nobody = is_encrypted,
      of_dev = {}, shares = not options.now and not is_own,
      is_plain = not (is_encrypted or is_callers or options.insecure or client.insecure) },
    token = type(token) == 'string' and token:gsub('%s+$', '') or nil,
    login = type(token) == 'function' and require 'tidelock.login'.new(token) or nil }, client)
  self.at = next_position(self, 0, {})
  return self
end

---@class tidelock.client_options
---@field cluster_id? string TIDELOCK_CLUSTER_ID; use only nodes of this cluster
---@field timeout? number ms for a request (5000)
---@field token? string|fun(old?: string): string? a function is called again before its credential expires
---@field insecure? boolean send the token without TLS, also beyond loopback
---@field discover? boolean also use the addresses of the other members, as its node lists them; see client:prefer_discovery
---@field key? string in tidelock's own scripts: the cluster's key file. With it or `ca`, connections are encrypted
---@field ca? string in tidelock's own scripts: a file of certificates that the client trusts, or 'system': those that this machine trusts
---@field connect? fun(host: string, port: integer, seconds: number): table?, string? in plain Lua: makes a socket (tidelock help clients)
---@field now? fun(): number a clock in ms, in place of client.now
---@field sleep? fun(ms: number) in place of client.sleep: other tasks may run meanwhile

--- Makes a client. It connects with its first request.
---@param addresses? string 'HOST:PORT,...'; without it, those in TIDELOCK_TO, or 127.0.0.1:7301 to 7303
---@param options? tidelock.client_options only without them, it takes TIDELOCK_TOKEN: a nil `token` may be a visitor's missing one
---@return tidelock.client? client
---@return string? why
function client.new(addresses, options)
  check_options('client.new', options)
  local token = options and options.token
  if token == false or type(token) == 'string' and not token:find '%S' then
    error('client.new: token is empty; give a token, or omit the option', 2)
  end
  token = token or client.token
  if token == nil and options and not options.key and client.given_token() then -- without the token, it might have more rights
    error("client.new: TIDELOCK_TOKEN is set, but the options have no token; add token = os.getenv 'TIDELOCK_TOKEN', or unset the variable", 2)
  end
  return make(addresses, options or {}, token or not options and client.given_token())
end

--- Makes a client that acts for a visitor: it has this token, and none of the program's own credentials.
---@param addresses? string
---@param token? string|fun(old?: string): string?
---@param options? tidelock.client_options without `token` and `key`
---@return tidelock.client? client
---@return (tidelock.error|string)? why DENIED if there is no token
function client.connect_visitor(addresses, token, options)
  check_options('client.connect_visitor', options)
  if type(token) ~= 'function' and not (type(token) == 'string' and token:find '%S') then
    return nil, failure('DENIED', 'the visitor has no token', true)
  end
  return make(addresses, options or {}, token, true)
end

--- Returns true if the token would cross a network in clear text on its way to this address, and its owner has not allowed that.
---@param address tidelock.Address
---@return boolean?
function client:exposes(address) return self.token and self.link and self.link.is_plain and not is_loopback(address.host) end

--- Returns the factor for the times in which a node must answer. It doubles while all nodes are too slow, as on a long link.
---@return number
function client:slowness() return 2 ^ math.min(3, math.floor((self.link and self.link.silences or 0) / #self.list)) end

--- Turns discovery on for a worker, unless the option `discover` is false. It begins only if a given address is a member's: any other may
--- be a proxy or a tunnel, which the token must not bypass.
function client:prefer_discovery()
  if self.seeds == nil and self.dial then self.seeds, self.list.may_be_proxy = self.list, true end -- a simulated client does not dial
end

--- After a failure, moves to a given address instead of a discovered one, once for each of them. If none is a member's own, they may be
--- balancers or tunnels: those still work after a dropped connection, while the members' addresses may be out of reach.
---@return boolean moved
function client:retry_given()
  local given, retries = self.seeds, self.retries or 0
  if not given or given.has_member or self.silent or #self.list <= #given or self.at > #given or retries >= #given then return false end
  self.at, self.retries = self.at % #given + 1, retries + 1
  return true
end

--- For a worker, after WRONG_CLUSTER: moves a client without a pin to the cluster that a fresh `dev` has started at all given addresses.
---@return boolean moved
function client:follow_successor()
  local link = self.link
  if not link or link.pin or not link.successor then return false end
  link.cluster, link.successor, link.is_lost = link.successor, nil, nil
  self.list, self.at = self.seeds or self.list, 1 -- without the members of the old cluster
  self:close()
  return true
end

function client:close()
  if self.socket then self.socket:close() end
  self.socket, self.status_denied, self.shut_out = nil, nil, nil
end

-- True if the next message in these bytes is the server's goodbye: it has shut down, and accepts no more requests.
local function is_goodbye(bytes) return bytes ~= '' and select(2, wire.response(bytes)) == 'tidelock.goodbye' end

-- Converts the packed answer to tidelock.ping to the fields `cluster`, `members` and `dev_logins` of a status.
---@param packed string
---@return table
local function read_pong(packed)
  local pong, members = select(2, wire.unpack(packed)), {}
  if type(pong) ~= 'table' then return {} end
  for i, address in ipairs(pong.addresses or {}) do members[i] = { address = address } end
  return { cluster = pong.cluster, members = members, dev_logins = pong.dev_logins }
end

-- Asks the connected node for its cluster and members in a way that every token may, also one that only works on tasks.
-- -> these fields of its status; nil, the packed error if it has answered
local function ping(self, ms)
  local id, sent = self:post('tidelock.ping', wire.pack {}, { timeout_ms = math.max(1, math.ceil(ms)) }, ms)
  local got, err, value = self:receive(id, self.now() + (sent and ms or 0))
  return got and not err and read_pong(value) or nil, got and err
end

-- Replaces the addresses by the given ones and those of the members that a node lists. The list is new, because subscriptions share the
-- old one. A subscription's client passes the members on to its parent, which may be idle while all of them are replaced.
---@param node table|boolean|nil its status
local function use_members(self, node)
  if type(node) ~= 'table' or not node.cluster or not node.cluster:find '[^0]' or not node.members then return end
  local at, list, position = self.list[self.at], {}, {}
  local function add(address)
    if not address or position[address.name] or self:exposes(address) then return end
    list[#list + 1], position[address.name] = address, #list + 1
  end
  for _, address in ipairs(self.seeds) do add(address) end
  local given = #list
  for _, member in ipairs(node.members) do
    local address = (read_addresses(member.address) or {})[1]
    if address then address.cluster = node.cluster end
    if address and (position[address.name] or math.huge) <= given then self.seeds.may_be_proxy, self.seeds.has_member = nil, true end
    add(address)
  end
  if self.seeds.may_be_proxy then return end
  add(at)
  self.list, self.at = list, position[at.name]
  if self.parent then use_members(self.parent, node) end
end

-- Learns the members on a new connection. Behind a tunnel or a proxy, a member's address may lead to another cluster. -> true; nil, why
local function discover(self, seconds)
  if not self.seeds then return true end
  local node, at = self:look(seconds * 1000), self.list[self.at]
  if node == true then node = ping(self, seconds * 1000) end
  local cluster = type(node) == 'table' and node.cluster
  if at.cluster and at.cluster ~= cluster then
    self:close()
    return nil, at.name .. ' does not answer as a member of this cluster'
  end
  use_members(self, node) -- a silent node is left to the checks that follow
  return true
end

-- Shows the token, if there is one. -> true; nil, why
local function authenticate(self, seconds)
  if not self.token then return true end
  local id = self:post('tidelock.auth', wire.pack { self.token }, { timeout_ms = math.ceil(seconds * 1000) }, seconds * 1000)
  local got, err = self:receive(id, self.now() + seconds * 1000)
  local _, refused = wire.unpack(got and err or '')
  if got and not err then self.denials = 0 return true end
  self.denials = got and refused.code == 'DENIED' and (self.denials or 0) + 1 or 0
  if self.login and self.denials > 0 then self.login:refuse(self.token) end
  return nil, self.list[self.at].name .. ': ' .. (got and refused.message or err or 'no answer')
end

-- Asks for the node's cluster, and notes it in link.seen. -> its id; false: it has none yet; nil, the packed refusal if there is one
local function ask_cluster(self, ms)
  local node, err = ping(self, ms)
  local refusal = err and select(2, wire.unpack(err)) or {}
  if refusal.code == 'DENIED' and refusal.data then node, self.shut_out = refusal.data, err end
  if type(node) ~= 'table' or not node.cluster then return nil, err end
  self.sign_at = nil -- this answer does not tell whether the node is well, so client:look still has to
  self.link.seen[self.list[self.at].name] = identity.read(node.cluster)
  self.link.of_dev[node.cluster] = node.dev_logins
  return identity.read(node.cluster) or false
end

-- Returns another client of one address, which asks nothing by itself.
local function probe(self, address)
  return setmetatable({ list = { address }, at = 1, id = 0, dial = self.dial, token = self.token, now = self.now,
    link = { silences = 0, seen = self.link.seen, of_dev = self.link.of_dev, follows = true, shares = self.link.shares } }, getmetatable(self))
end

-- Asks the other addresses for their clusters, each for `ms`, until more than half agree. -> the id that most have; nil: a tie
local function vote(self, ms)
  local seen, began = self.link.seen, self.now()
  local asked = { [self.at] = true }
  while select(2, identity.most(seen)) <= #self.list / 2 do
    local at = next_position(self, 0, asked)
    if not at then break end
    asked[at] = true
    local other = probe(self, self.list[at])
    other.token = self.link.tells_nobody and self.token or nil
    if other:connect(ms / 1000) then ask_cluster(other, ms) end
    if other.silent then share(other, silence.note) end
    other:close()
  end
  self.looked_up = (self.looked_up or 0) + self.now() - began -- a hung address must not use up the request's time
  return (identity.most(seen))
end

-- Authenticates a new connection, and makes sure that it leads to the client's cluster. -> true; nil, why, a packed error for the caller
local function admit(self, seconds, began)
  local link, name = self.link, self.list[self.at].name
  if link.follows or self.is_inspecting and not (self.token and link.pin) then return authenticate(self, seconds) end
  if not link.cluster and #self.list == 1 then -- there is nothing to compare, so client:connect asks without waiting
    self.unidentified = true
    return authenticate(self, seconds)
  end
  if not link.cluster then link.seen = {} end
  local id, err
  if not (self.token and link.tells_nobody) then
    id, err = ask_cluster(self, seconds * 1000)
    if id == nil and not err then return nil, name .. (self.reason == 'tls' and ': ' .. self.broke or ' does not answer') end
    if err and select(2, wire.unpack(err)).code == 'DENIED' then
      self.shut_out = err
      if not (self.token or link.pin) then return true end -- every role may ping, so the request is denied too, and told why
      link.tells_nobody = true
    end
    if id and not link.cluster then link.cluster = vote(self, identity.BRIEF_MS + 2 * (self.now() - began)) end
  end
  if not id or id == link.cluster then
    local ok, why = authenticate(self, seconds)
    if not ok then return nil, why end
  end
  if id == nil and self.token then
    id, err = ask_cluster(self, seconds * 1000)
    if id and not link.cluster then link.cluster = vote(self, identity.BRIEF_MS + 2 * (self.now() - began)) end
  end
  if id and id ~= link.cluster then
    link.strayed_at, link.is_lost = link.strayed_at or self.now(), true
    for _, one in ipairs(self.list) do link.is_lost = link.is_lost and (link.seen[one.name] or link.cluster) ~= link.cluster end
    self.reason = 'stray'
    local why = identity.refusal(link.seen, link.cluster, link.pin)
    -- The right nodes may only be restarting, so they get the time of a request.
    local is_final = link.is_lost or not link.cluster or self.now() >= link.strayed_at + self.timeout
    if not is_final then return nil, why end
    link.successor = link.of_dev[link.cluster] and link.of_dev[id] and identity.successor(link.seen, self.seeds or self.list, link.cluster)
    link.seen, link.strayed_at = {}, nil -- the next request tries all addresses again
    return nil, why, wire.pack { code = 'WRONG_CLUSTER', message = why, definite = true }
  end
  if id then link.strayed_at, link.is_lost, link.successor, link.refusing = nil, nil, nil, nil end
  self.unidentified = not link.cluster
  if id or self.is_inspecting then return true end
  if err and select(2, wire.unpack(err)).code == 'UNKNOWN_COMMAND' then -- writes could otherwise go to two clusters unnoticed
    err = wire.pack { code = 'BAD_REQUEST', message = 'this client needs nodes of 0.11.0 or later; upgrade the nodes first', definite = true }
  elseif not link.cluster and (id == false or err) then
    return true
  end
  if not err then return nil, name .. (id == false and ' has no cluster yet' or ' does not answer') end
  -- A node that does not name its cluster may be a stray, so its refusal is final only if most addresses refuse.
  local refusals = 0
  link.refusing = link.refusing or {}
  link.refusing[name] = true
  for _, one in ipairs(self.list) do refusals = refusals + (link.refusing[one.name] and 1 or 0) end
  if refusals <= #self.list / 2 then return nil, ('%s: %s'):format(name, select(2, wire.unpack(err)).message) end
  link.refusing = nil
  return nil, name .. ' refuses', err
end

-- Asks for the cluster's id ahead of a request. client:receive takes the answer.
local function identify(self, seconds)
  if self.unidentified and not self.link.cluster then
    self.identifying = 0 -- the caller's requests count from 1, and tidelock.unwatch takes those numbers
    self.socket:send(wire.request(0, 'tidelock.ping', wire.pack {}, wire.pack { timeout_ms = math.max(1, math.ceil(seconds * 1000)) }), seconds)
  end
  self.unidentified = nil
  return true
end

-- Adds the time of a name lookup to the request's timeout, in self.looked_up. Only the first lookup of each address counts, because a
-- request to nodes that are down would otherwise hardly ever end. A later one extends only its own attempt, by self.repeated_ms.
---@param name string
---@param ms number
local function add_lookup(self, name, ms)
  self.resolved = self.resolved or {}
  if self.resolved[name] then
    self.repeated_ms = ms
    return
  end
  self.resolved[name] = true
  self.looked_up, client.lookups_ms = (self.looked_up or 0) + ms, client.lookups_ms + ms
end

-- Connects to the current server, if there is no connection. The time of the name lookup does not count towards `seconds`.
-- self.reached: some server has taken a connection.
-- self.reason: why the transport failed since, if it did: 'refused', 'timeout', 'tls', 'lookup', 'stray' or 'other'. self.silent: the
-- last wait for the server has timed out. -> true; nil, why, a packed error if there is one for the caller
function client:connect(seconds)
  self.reason, self.silent, self.repeated_ms = nil, nil, nil
  if self.login then
    local token, problem = self.login:current()
    if token ~= self.token then self:close() end
    self.token = token
    if not token then
      self.denials = (self.denials or 0) + 1
      return nil, problem
    end
  end
  if self.socket and not self.left and not is_goodbye(self.input) and self.socket:is_open() then return identify(self, seconds) end
  self:close()
  for _, address in ipairs(self.list) do -- all of them, so that a failover is not the first to tell
    if self:exposes(address) then
      local why = ('the token would go to %s without TLS: give --tls-ca (in Lua, `ca` or `connect`), or --insecure (`insecure`) if you trust '
        .. 'the network'):format(address.name)
      return nil, why, wire.pack { code = 'DENIED', message = why, definite = true }
    end
  end
  share(self, silence.renew)
  local address, began = self.list[self.at], self.now()
  local socket, why, looked_up, reason = self.dial(address.host, address.port, seconds)
  self.reason, self.silent = reason, reason == 'timeout'
  -- The socket libraries of plain Lua do not tell the lookup's time, but nothing else takes them longer than `seconds`.
  local lookup_ms, took = looked_up * 1000, self.now() - began
  if looked_up == 0 and took > seconds * 1000 then lookup_ms = socket and took or took - seconds * 1000 end
  add_lookup(self, address.name, lookup_ms)
  self.absent_since = not socket and reason ~= 'timeout' and (self.absent_since or self.now()) or nil
  if not socket then return nil, reason == 'lookup' and why or address.name .. ': ' .. why end
  self.socket, self.input, self.sign_at, self.left, self.reached = socket, '', nil, nil, true
  self.partial = nil
  local ok, problem, err = admit(self, seconds, began + lookup_ms)
  if ok and identify(self, seconds) then return discover(self, seconds) end
  self:close()
  return nil, problem, err
end

-- Sends a request. Gives up if nothing of it can be sent for `ms`. -> its id, true if all of it was sent
function client:post(name, args, options, ms)
  self.id = self.id % 4294967295 + 1
  return self.id, self.socket:send(wire.request(self.id, name, args, wire.pack(options)), ms / 1000) == true
end

-- Reads bytes from the socket, within ms. -> bytes, '' if it was closed; or nil, why
function client.await(socket, ms) return socket:receive(ms / 1000) end

-- client.notice: { at = ms, tell = f }. Calls f() once if a request is still in progress at that time, or earlier if for ABSENT_MS no address
-- has accepted a connection. -> true if f was called now
function client:remind()
  local notice, now = self.notice, self.now()
  local absent = self.absent_since and now >= self.absent_since + ABSENT_MS
  if not notice or now < notice.at and not absent then return false end
  self.notice = nil
  local before = client.lookups_ms
  notice.tell()
  self.looked_up = (self.looked_up or 0) + client.lookups_ms - before
  return true
end

-- Reads bytes from the socket until the deadline. The reminder can take long, so bytes that arrived meanwhile are read even after the deadline.
local function read_until(self, deadline)
  local notice = self.notice
  if not notice or notice.at >= deadline then return self.await(self.socket, deadline - self.now()) end
  local bytes, why, reason = self.await(self.socket, math.max(1, notice.at - self.now()))
  if bytes or why ~= 'timeout' then return bytes, why, reason end
  self:remind()
  return self.await(self.socket, math.max(1, deadline - self.now()))
end

-- MessagePack items by their first byte. An item has `count` units, or `width` bytes that hold this number. A unit is one byte, or as many
-- nested items as `items` says.
local FORMS = { [0xC0] = {}, [0xC2] = {}, [0xC3] = {}, [0xCA] = { count = 4 }, [0xCB] = { count = 8 },
  [0xC4] = { width = 1 }, [0xC5] = { width = 2 }, [0xC6] = { width = 4 },
  [0xD9] = { width = 1 }, [0xDA] = { width = 2 }, [0xDB] = { width = 4 },
  [0xDC] = { width = 2, items = 1 }, [0xDD] = { width = 4, items = 1 }, [0xDE] = { width = 2, items = 2 }, [0xDF] = { width = 4, items = 2 } }
for number = -32, 127 do FORMS[number % 256] = FORMS[0xC0] end
for head = 0x80, 0x8F do FORMS[head] = { count = head - 0x80, items = 2 } end
for head = 0x90, 0x9F do FORMS[head] = { count = head - 0x90, items = 1 } end
for head = 0xA0, 0xBF do FORMS[head] = { count = head - 0xA0 } end
for head = 0xCC, 0xD3 do FORMS[head] = { count = 2 ^ (head % 4) } end

-- Scans the next piece of a message. `left` items are still to come, after `skip` bytes; `head` has the bytes not yet scanned.
---@param partial { left: number, skip: number, head: string }
---@param piece string
---@return boolean ended also if the message is invalid
local function scan(partial, piece)
  local bytes = partial.head .. piece
  local at = partial.skip + 1
  while partial.left > 0 and at <= #bytes do
    local form = FORMS[bytes:byte(at)]
    if not form then return true end
    local head_end = at + (form.width or 0)
    if head_end > #bytes then break end
    local count = form.count or 0
    for i = at + 1, head_end do count = count * 256 + bytes:byte(i) end
    partial.left = partial.left - 1 + count * (form.items or 0)
    at = head_end + 1
    if not form.items then at = at + count end
  end
  partial.skip = math.max(0, at - 1 - #bytes)
  partial.head = bytes:sub(math.min(at, #bytes + 1))
  return partial.left == 0 and partial.skip == 0
end

-- Joins the pieces of a message only at its end, because joining and parsing after each read would take quadratic time.
---@param bytes string
local function add_input(self, bytes)
  if self.input == '' then
    self.input = bytes
    return
  end
  self.partial = self.partial or { pieces = { self.input }, left = 1, skip = 0, head = self.input }
  table.insert(self.partial.pieces, bytes)
  if not scan(self.partial, bytes) then return end
  self.input = table.concat(self.partial.pieces)
  self.partial = nil
end

-- Waits for the answer to request `id`, until the deadline (ms). Keeps an answer to self.awaited that comes meanwhile. After the server's
-- goodbye, self.left is true: no unanswered request was accepted.
function client:receive(id, deadline)
  if self.early and self.early.id == id then
    local early = self.early
    self.early = nil
    return true, early.err, early.value, early.index
  end
  local must_read = id == 'unasked' and self.socket ~= nil -- a caller that polls with next(0) is always past its deadline
  while true do
    local used, got, err, value, index = wire.response(self.partial and '' or self.input)
    if used == nil and got then return nil, got end
    if used then
      self.input = self.input:sub(used + 1)
      if got == 'tidelock.goodbye' then
        self.left = true
        return nil, self.list[self.at].name .. ' has ended'
      end
      if got ~= self.identifying then self.shut_out = nil end
      if got == id then return true, err, value, index end
      if got == self.pinged and not err then use_members(self, read_pong(value)) end
      if got == self.identifying and err and select(2, wire.unpack(err)).code == 'DENIED' then
        self.shut_out = err
      elseif got == self.identifying and not err and not self.link.cluster then
        local node = read_pong(value)
        self.link.cluster = identity.read(node.cluster)
        if self.link.cluster then self.link.of_dev[node.cluster] = node.dev_logins end
        self.unidentified = not self.link.cluster
      end
      if got == self.awaited then self.early = { id = got, err = err, value = value, index = index } end
      if type(got) == 'string' and self.heard then
        self.heard[#self.heard + 1] = { got, value }
        if id == 'unasked' then return true end
      end
    else
      self.silent = not must_read and self.now() >= deadline
      if self.silent then return nil, 'timeout' end
      must_read = false
      local bytes, why, reason = read_until(self, deadline)
      self.reason, self.silent = reason, why == 'timeout'
      self.broke = why
      -- A node that accepts no such connection denies the first request, which was the ping, and closes.
      if (bytes or '') == '' and not self.silent and self.shut_out then return true, self.shut_out end
      if not bytes then return nil, why end
      if bytes == '' then return nil, 'the connection was closed' end
      add_input(self, bytes)
      self.sign_at = self.now()
      share(self, silence.forget)
    end
  end
end

-- limits for arguments, and for a deploy with its bundle
local ARGS_BYTES_MAX, DEPLOY_BYTES_MAX = 1024 * 1024, 8 * 1024 * 1024 + 4096

-- Asks the connected server whether it is alive, for `ms`; and whether it is up and knows a leader, if one is needed. -> its status, or true;
-- nil, why not, the packed error if the server refuses all that comes by this connection, true if it says that it cannot serve.
-- denied: it has refused to tell once
function client:look(ms, wants_leader, denied)
  local began = self.now()
  local pings = self.status_denied -- the node logs each denial, and only a few in a minute
  local id, sent = self:post(pings and 'tidelock.ping' or 'tidelock.status', wire.pack({}), { timeout_ms = math.max(1, math.ceil(ms)) }, ms)
  local got, err, value = nil, nil, nil
  if sent then got, err, value = self:receive(id, began + ms) end
  if not got and (self.sign_at or 0) > began then return true end -- a long answer is arriving
  if not got then return nil, self.list[self.at].name .. (self.reason == 'tls' and ': ' .. err or ' does not answer') end
  local _, refused = wire.unpack(err or '')
  if err and refused.code == 'DENIED' then
    -- The next request may be allowed. Or the server accepts no such connection, and closes it.
    self.status_denied = true
    if denied then return true end
    local well, why, _, is_down = self:look(ms, wants_leader, true)
    if well or is_down or self.silent then return well, why end
    return nil, refused.message, err
  end
  if err then return pings, refused.message end
  local _, node = wire.unpack(wire.rough(value))
  if wants_leader and type(node) == 'table' and (node.down_for or '') ~= '' and node.leader ~= 0 then
    return nil, self.list[self.at].name .. ' is down', nil, true
  end
  if wants_leader and type(node) == 'table' and node.leader == 0 then return nil, self.list[self.at].name .. ' knows no leader', nil, true end
  return pings or node or true
end

-- Asks the current server on another connection whether it is alive, because a question on this one waits behind a large message.
---@param ms number
---@return boolean
local function answers_elsewhere(self, ms)
  local other = probe(self, self.list[self.at])
  local alive = other:connect(ms / 1000) and other:look(ms)
  other:close()
  return alive and true or false
end

-- Waits for the answer to request `id`. If the request may be sent elsewhere, checks a silent server, and leaves it at how.until_ms at the
-- latest.
local function await_answer(self, id, deadline, how, is_large)
  local half = how.patience and how.patience / 2
  self.awaited = id
  while true do
    local got, err, value, index = self:receive(id, half and math.min(deadline, self.now() + half) or deadline)
    if got or err ~= 'timeout' or not half or self.now() >= deadline then return got, err, value, index end
    local well, why = self:look(math.min(half, deadline - self.now()), how.wants_leader)
    local is_loaded = not well and self.link and self.silent and (is_large or self.input ~= '')
    if is_loaded then well = answers_elsewhere(self, math.min(how.patience, deadline - self.now())) end
    local is_arriving = well and self.link and (self.input ~= '' or self.early)
    if well and not is_arriving and self.now() >= how.leave_at then well, why = false, self.list[self.at].name .. ' has not answered yet' end
    if not well and not self.early then return nil, why end
  end
end

-- True if the server must give a sign of life before it gets a request that is sent only once.
local function is_in_doubt(self, how)
  if how.patience then return (self.sign_at or 0) < self.now() - how.patience end
  return how.may_end and not self.sign_at
end

-- Returns the ms by which connecting has extended the current attempt.
---@param before number self.looked_up at its start
local function extension(self, before) return (self.looked_up or 0) - before + (self.repeated_ms or 0) end

-- Makes one attempt at the current server. how: patience (ms; nil: there is no other server), again: the request may be sent twice,
-- wants_leader, leave_at: try another server at this time even if this one is alive, may_end: on a new connection, the server may be ending.
-- -> 'answered', packed error or nil, packed value, index;
-- or, with a sentence: 'unreached' (the server certainly got nothing), 'unsent' (it did not get all), 'timeout', 'lost'
function client:attempt(name, args, options, deadline, how)
  if self.is_inspecting then -- begin_status has not checked the connection's cluster
    self.is_inspecting = nil
    self:close()
  end
  local before, began, slowness = self.looked_up or 0, self.now(), self:slowness()
  local ok, why, refusal = self:connect(math.min(how.patience or math.huge, 1000 * slowness, deadline - began) / 1000)
  if refusal then return 'answered', refusal end
  if ok and not how.again and is_in_doubt(self, how) then
    local denied
    ok, why, denied = self:look(how.patience or math.max(1, deadline + extension(self, before) - self.now()), how.wants_leader)
    if not ok then self:close() end
    if denied then return 'answered', denied end
  end
  -- On a long link, a new connection can take all of the timeout, so that no request would ever be sent.
  if ok and slowness > 1 then self.looked_up = before + self.now() - began end
  local added = extension(self, before)
  deadline, how.leave_at = deadline + added, how.leave_at and how.leave_at + added
  if not ok and self.link and self.silent then self.link.silences = self.link.silences + 1 end
  if not ok and self.silent then share(self, silence.note) end
  -- One node may not know a new token yet; none of them means it. A renewed credential gets a round of its own.
  if not ok and (self.denials or 0) >= #self.list * (self.login and 2 or 1) then
    return 'answered', wire.pack { code = 'DENIED', message = why, definite = true }
  end
  if not ok then return 'unreached', why end
  local sent_at = self.now()
  local id, sent = self:post(name, args, options, how.patience or options.timeout_ms)
  if not sent then deadline = self.now() end -- the server may have sent the reason
  local got, err, value, index = await_answer(self, id, deadline + 250, how.again and sent and how or {}, #args >= LARGE_BYTES)
  self.awaited, self.early = nil, nil
  if got and not err then self.retries = nil end
  if got and self.link and self.now() - sent_at < QUICK_MS then self.link.silences = 0 end
  if got and err and self.login and self.login:has_expired((select(2, wire.unpack(err)))) then
    self.login:refuse(self.token)
    self:close()
    return 'unreached', 'the credential has expired'
  end
  if got then return 'answered', err, value, index end
  if self.silent then share(self, silence.note) end
  self:close()
  if self.left then return 'unreached', err end
  return not sent and 'unsent' or err == 'timeout' and 'timeout' or 'lost', err
end

-- True if another node, or a later attempt, may succeed. A service in a migration answers BUSY, too.
local function is_passing(err)
  return err.definite and (err.code == 'NO_LEADER' or err.code == 'BUSY')
end

-- True if a request that may be sent twice is worth another try: no node answers for the cluster (true), or the cluster has to finish something
-- first (true, true).
function client.may_pass(err)
  local busy = err.code == 'BUSY' or err.code == 'CONFIG_PENDING'
  return busy or err.code == 'NO_LEADER' or err.code == 'TIMEOUT' or err.code == 'LOST', busy
end

-- Returns the error for a command whose last attempt ended with `err`, if an earlier attempt may have had an effect. ticket: the log knows all
-- its attempts by one
local function of_all(err, ticket)
  local all = ticket and (err.index or 0) > 0 and err.code ~= 'SESSION_EXPIRED' and err.code ~= 'BUSY'
  if not err.definite or all then return err end
  return failure('LOST', ('an attempt was lost, and the next one ended %s (%s): the outcome is unknown'):format(err.code,
    err.message or ''), false)
end
client.of_all = of_all

-- Chooses how to make an attempt, after `tried` others. In the first round, the client leaves a server that is down or knows no leader, because
-- another may serve. It leaves a long query or deploy to a server that is alive, but not a command of a session: the server may have
-- forwarded it to a leader that hangs.
local function manner(self, tried, options, again)
  local servers = #self.list
  if servers == 1 or wire.patience_ms == 0 then return { again = again, may_end = tried > 0 or self.socket ~= nil } end
  local round = math.floor(tried / servers)
  local patience = math.min(wire.patience_ms, self.timeout / 2 / servers) * math.max(2 ^ round, self:slowness())
  return { patience = math.min(patience, self.timeout), again = again,
    wants_leader = round == 0 and options.read ~= 'stale', leave_at = options.session and self.now() + self.timeout / servers or math.huge }
end

-- Sends one request with packed arguments and options. -> packed value, nil, index, true if an earlier attempt of a command may have had an
-- effect | nil, error
function client:raw(name, args, options, is_query)
  local is_deploy = name == 'tidelock.deploy'
  local ticket = options.session or name == 'tidelock.import' and 'its position'
  local again = is_query or ticket or is_deploy -- it may be sent after an attempt with an unknown result
  local bytes_max = is_deploy and DEPLOY_BYTES_MAX or ARGS_BYTES_MAX
  if #args > bytes_max then
    return nil, failure('TOO_LARGE', ('the arguments are larger than %d MiB'):format(bytes_max / 1024 / 1024), true)
  end
  local deadline, tried = self.now() + self.timeout, 0
  local round = {} -- the positions that were tried in this round
  local last, unsure = failure('NO_LEADER', 'no server answered', true), false
  local refused, stray -- by a server: these say more than that another one cannot be reached
  self.looked_up, self.resolved, self.sent, self.unknown = 0, nil, options, 0 -- a script's recording reads the last two
  if self.seeds == self.list then self:connect(math.min(1000, self.timeout / 2) / 1000) end -- `manner` needs the number of addresses
  self.resolved = nil -- if that has failed, the first attempt looks the same address up again
  while self.now() < deadline + self.looked_up do
    self:remind()
    local ends = deadline + self.looked_up
    options.timeout_ms, options.traceparent = math.max(1, math.floor(ends - self.now())), self.traceparent
    local how, err, value, index = self:attempt(name, args, options, ends, manner(self, tried, options, again))
    if how == 'answered' then
      if not err then return value, nil, index, unsure end
      last = wire.error((select(2, wire.unpack(err))))
      refused = last
      if not is_passing(last) and (last.definite or is_query or not again) then
        return nil, unsure and of_all(last, ticket) or last
      end
      self:close()
    elseif how == 'unreached' then
      if self.reason == 'stray' then stray = failure('WRONG_CLUSTER', err, true) end
      last = refused or stray and self.link.strayed_at and stray or failure('NO_LEADER', err, true)
      if self.reason == 'tls' then refused = last end -- the last attempt has little time, and its time-out would hide this
    else
      last = failure(how == 'timeout' and 'TIMEOUT' or 'LOST', 'no answer: ' .. tostring(err), is_query == true)
      if how ~= 'unsent' and not again then return nil, last end
    end
    unsure = unsure or not is_query and how ~= 'unsent' and last.definite == false
    if how ~= 'unsent' and how ~= 'unreached' and last.definite == false then self.unknown = self.unknown + 1 end
    if not self:retry_given() then
      round[self.at], tried = true, tried + 1
      if not next_position(self, self.at, round) then round = {} end
      self.at = next_position(self, self.at, round)
    end
    -- The first pauses are short, because the followers of a killed leader elect another within milliseconds.
    if how == 'answered' or how == 'unreached' then self.sleep(math.min(20, tried)) end
  end
  return nil, unsure and of_all(last, ticket) or last
end

local function pack_args(...)
  local count = select('#', ...)
  local list = {}
  for i = 1, count do list[i] = select(i, ...) end
  return wire.pack(list)
end

local function finish(value, err, index, is_query)
  if not value then return nil, err end
  local ok, lua = wire.unpack(value)
  if not ok then return nil, failure('BAD_ANSWER', 'it is done, but the answer cannot be read: ' .. tostring(lua), is_query or false) end
  return lua, nil, index
end

-- Reads the answers of a batch: nil for each command that answered null.
local function finish_batch(value, err, index)
  local answers = {}
  for i, part in ipairs(value and wire.parts(value) or {}) do
    answers[i], err = finish(part)
    if err then return nil, err end
  end
  return value and answers, err, index
end

-- Converts the results of client:raw to those of client:call.
function client.results(name, ...) return (name == 'tidelock.batch' and finish_batch or finish)(...) end

-- A damaged node may report numbers that Lua cannot hold. Its status is needed most then, so these are rounded.
local function finish_status(value, err) return finish(value and wire.rough(value), err) end

--- Runs a command.
---@param name string 'kv.set'; 'tidelock.batch' runs several
---@param ... tidelock.value its arguments
---@return tidelock.value? value
---@return tidelock.error? error
---@return integer? index of its log entry
function client:call(name, ...)
  local args, why = pack_args(...)
  if not args then return nil, failure('BAD_ARGS', why, true) end
  local ticket = self.ticket or {} -- for the next command; a session sets it
  local options = { session = ticket.session, seq = ticket.seq, done_below = ticket.done_below }
  return client.results(name, self:raw(name, args, options))
end

--- Opens a session, whose commands run once, even if they are sent again.
---@param options? { ttl?: integer, renew?: boolean, on_lost?: fun() } ms of silence after which it ends (30000); whether a new one then
--- replaces it; what to call when it may be gone
---@return tidelock.session? session
---@return tidelock.error? error
function client:session(options)
  check_options('client:session', options)
  return require 'tidelock.session'.open(self, options)
end

--- Watches events, from now on, or after the event `from`.
---@param what string 'MOUNT' or 'MOUNT.TOPIC'
---@param options? { prefix?: string, from?: string } of their keys; an event's id
---@return tidelock.watch? watch
---@return tidelock.error? error
function client:watch(what, options)
  check_options('client:watch', options)
  return require 'tidelock.watch'.new(self, what, options)
end

--- Follows a query, whose answer comes again whenever it has changed.
---@param name string 'kv.get'
---@param ... tidelock.value its arguments
---@return tidelock.live? live
---@return tidelock.error? error
function client:live(name, ...)
  local args, why = pack_args(...)
  if not args then return nil, failure('BAD_ARGS', why, true) end
  return require 'tidelock.live'.new(self, name, args)
end

--- Runs a handler for each task of this name, until options.stop returns true (tidelock/worker.lua).
---@param name string 'shop.charge'
---@param handler tidelock.handler
---@param options? tidelock.work_options
---@return tidelock.error? failure WRONG_CLUSTER, if that has ended it
function client:work(name, handler, options) return require 'tidelock.worker'.new(self, name, handler, options):run() end

--- Runs a query.
---@param name string 'kv.get'
---@param ... tidelock.value its arguments
---@return tidelock.value? value
---@return tidelock.error? error
---@return integer? index of the state that was read
function client:query(name, ...)
  local args, why = pack_args(...)
  if not args then return nil, failure('BAD_ARGS', why, true) end
  local value, err, index = self:raw(name, args, { query = true, read = self.read or 'linearizable' }, true)
  return finish(value, err, index, true)
end

-- Reads the status in two steps, so that many nodes can be asked at once. begin_status sends the request. end_status waits until `deadline`
-- (seconds of transport.now). -> the table; nil, why: after 'timeout' it can be called again. self.unreached: why there is no connection
function client:begin_status()
  self.is_inspecting = true -- a status names its cluster, so only a token has to be kept from a stray
  local connected, why = self:connect(self.timeout / 1000)
  self.asked, self.unreached = nil, why
  if not connected then return end
  local id, sent = self:post('tidelock.status', wire.pack({}), { timeout_ms = math.ceil(self.timeout) }, self.timeout)
  self.asked = sent and id
end

function client:end_status(deadline)
  local got, err, value = nil, 'not connected', nil
  if self.asked then got, err, value = self:receive(self.asked, math.max(deadline, transport.now() + 0.02) * 1000) end
  if not got or err then return nil, err end
  return (finish_status(value))
end

-- Makes a node take a snapshot now, and waits until it is published. -> { bytes, index, term } | nil, error
function client:snapshot()
  return finish(self:raw('tidelock.snapshot', wire.pack({}), {}))
end

--- Asks a node for its status.
---@return table? status
---@return tidelock.error? error
function client:status()
  return finish_status(self:raw('tidelock.status', wire.pack({}), {}, true))
end

return client
