-- cli/key.lua: makes and changes the key file of a cluster. Sends no requests.
local keys, quote = require 'tidelock.cluster_key', require 'internal.shell'.quote
local text_file = require 'tidelock.text_file'

local key = {
  summary = 'create or rotate the key that authenticates the nodes', part = 'Operate', pages = 'security',
  forms = {
    { 'tidelock key new FILE', 'make a key. Copy FILE to all nodes, and start them with --key FILE' },
    { 'tidelock key rotate FILE', 'add a new key; the old one stays' },
    { 'tidelock key retire FILE', 'remove the oldest key' },
    { 'tidelock key cert FILE', 'print the certificates, for clients: curl --cacert, redis-cli --cacert, browsers' },
  },
  paragraphs = { [[Anybody with FILE can be a member of the cluster, and may do everything: keep it as you keep a password. To change keys
    without downtime: rotate, copy FILE to all nodes, and send each node SIGHUP. When tidelock doctor --cluster-key FILE finds no node with
    other keys, give clients the new certificates, and restart them. Then retire, copy, and SIGHUP again. Reopen an embedded node instead,
    because SIGHUP would end its program.]] },
  options = {},
}

-- Returns the text of a key file.
local function read(path, cli)
  local file, why = io.open(path, 'rb')
  if not file then cli.stop(78, why) end
  local text, problem = text_file.plain(path, file:read(1024 * 1024) or '')
  file:close()
  return text or cli.stop(78, problem)
end

local function save(path, text, replace, cli)
  local saved, why = keys.save(path, text, replace)
  if saved then return end
  local there = io.open(path, 'rb')
  if there then there:close() end
  cli.stop(1, path, ': ', why, there and not replace and '; tidelock key rotate FILE changes a key' or '')
end

-- Returns the text without the first `from` keys, and how many it has.
local function part(path, text, from, certificates, cli)
  local rest, count = keys.part(text, from, certificates)
  if not rest then cli.stop(78, path, ': ', count) end
  return rest, count
end

local actions = {}

function actions.new(path, cli)
  local text, why = keys.new()
  if not text then cli.stop(1, why) end
  save(path, text, false, cli)
  cli.say(path, ' has the key: copy it to all nodes, and start them with --key ', quote(path))
  cli.say('Clients need a token. When the cluster forms, a node that runs at a terminal prints the first one there. This makes others: '
    .. 'tidelock token add NAME --role admin --cluster-key ', quote(path))
end

function actions.rotate(path, cli)
  local text, count = part(path, read(path, cli), 0, false, cli)
  if count >= 4 then cli.stop(1, path, ' has 4 keys, the most: tidelock key retire ', quote(path), ' removes the oldest') end
  local more, why = keys.new()
  if not more then cli.stop(1, why) end
  save(path, text .. more, true, cli)
  cli.say(path, ' has ', count + 1, ' keys. To finish the rotation (tidelock help security):')
  cli.say('1. Copy it to all nodes, and send each SIGHUP (never an embedded node: reopen that).')
  cli.say('2. Check that no node lacks the new key: tidelock doctor --cluster-key ', quote(path))
  cli.say('3. Give the clients and proxies the new certificates: tidelock key cert ', quote(path), ' > cluster.crt')
  cli.say('4. Restart the clients, and reload the proxies.')
  cli.say('5. Remove the old key: tidelock key retire ', quote(path))
end

function actions.retire(path, cli)
  local text = read(path, cli)
  local _, count = part(path, text, 0, false, cli)
  if count < 2 then cli.stop(1, path, ' has one key alone: tidelock key rotate ', quote(path), ' adds one first') end
  save(path, part(path, text, 1, false, cli), true, cli)
  cli.say(path, ' has ', count - 1, count == 2 and ' key' or ' keys',
    ': copy it to all nodes, and send each SIGHUP (never an embedded node: reopen that)')
end

function actions.cert(path, cli)
  io.stdout:write((part(path, read(path, cli), 0, true, cli)))
end

function key.run(_, rest, cli)
  local action = actions[rest[1] or '']
  if not action then cli.stop(2, 'key wants new, rotate, retire or cert', rest[1] and ', not ' .. rest[1] or '', ' (tidelock help key)') end
  if not rest[2] or rest[3] then cli.stop(2, 'tidelock key ', rest[1], ' FILE: it takes one file') end
  action(rest[2], cli)
  return 0
end

return key
