-- cli/common_options.lua: the rows of options that several commands share. An argument adapts the explanation to the command.
local common = {}

---@type cli.Option[] every command with --to takes these, too
common.SECURITY = {
  { '--cluster-id ID', 'use only nodes of this cluster' },
  { '--cluster-key FILE', "the cluster's key" },
  { '--tls-ca FILE', "the authority that signed the nodes' certificates" },
  { '--tls-cert FILE', "this client's certificate" },
  { '--tls-key FILE', 'the private key of --tls-cert' },
  { '--token-file FILE', "this client's token" },
  { '--insecure', 'send the token without TLS, also beyond loopback' },
}

---@type cli.Option
common.DROP = { '--drop MAP', 'let a deploy delete the rows of this map; the variables are in the map vars', many = true }
common.ACCEPT = { '--accept KIND@VERSION', 'let the deploy of this version pass one kind of finding, such as shifted@3 (tidelock help deploy)',
  many = true }
common.YES = { '--yes', 'do not ask for confirmation; without a terminal, the command never asks' }

---@param which? string
---@return cli.Option
function common.to(which) return { '--to H:P,...', (which or 'nodes to ask') .. ' (or TIDELOCK_TO; default 127.0.0.1:7301..7303)' } end

---@param default string
---@param effect? string
---@return cli.Option
function common.timeout(default, effect)
  return { '--timeout TIME', ('%s (%s; a bare number is ms)'):format(effect or 'give up after this long', default) }
end

---@param remark? string
---@return cli.Option
function common.json(remark) return { '--json', 'print {"ok":value,"index":n} or {"error":{...}}' .. (remark and '; ' .. remark or '') } end

---@param what string
---@return cli.Option
function common.read(what)
  return { '--read LEVEL', ('of %s: linearizable (default); lease, which trusts clocks (the limit lease_drift_ms); or stale, which the asked '
    .. 'node answers without a leader'):format(what), values = 'linearizable lease stale' }
end

return common
