-- internal/reasons.lua: recognizes errors that differ only in their messages.
--
-- These errors cannot get a reason in `data`, because they are replicated results or LuaJIT's own, or because released nodes send them
-- during an upgrade. Every other error must carry a code or a reason. spec/cli/reasons_spec.lua compares the patterns with their source.
local reasons = {}

---@type table<string, string[]>
reasons.PATTERNS = {
  not_member = { '^node (%d+) is no member' },
  not_caught_up = { '^node (%d+) has not caught up' },
  not_learner = { '^replace (%d+): node (%d+) is to take its place, and is no learner' },
  removed = { 'was removed from the cluster' },
  transfer_unreachable = { '^node %d+ does not answer' },
  transfer_timed_out = { '^node (%d+) did not take over' },
  rebuild_lacks_majority = { '^without this node no majority can agree' },
  archived_elsewhere = { '^(.*); another node may have it$' },
  not_query = { ' is a command: call it$' },
  needs_token = { '^this needs a token with the role ' },
  undeclared_arguments = { "^argument '[%w_]+': ", '^argument %d+: ', "^there is no argument '", '^too many arguments: at most %d+$' },
  returns_nothing = { 'a module returns a table, not nothing$' },
  slow_load = { 'is spent while the module is loaded' },
  row_not_indexed = { '^the row .* cannot be indexed' },
  row_upgrade = { 'upgrade_row' },
  unknown_name = { ': there is no ', ':page: the page token ', ' has no code: ' },
  table_as_message = { '^ctx%.fail: the message of an error must be text, got table$' },
  nil_value = { 'a nil value' },
  bad_local = { "local '([%w_]+)'" },
}

--- Tests whether a message has this reason, and returns what the pattern captures.
---@param message string?
---@param reason string a key of reasons.PATTERNS
---@return string? first
---@return string? second
function reasons.match(message, reason)
  for _, pattern in ipairs(reasons.PATTERNS[reason]) do
    local first, second = (message or ''):match(pattern)
    if first then return first, second end
  end
end

return reasons
