-- Asks git for the files of kinds.lua in the current directory. A moved file is not new.
-- Untracked files count only in the source folders, and only if their kind is known, so that a stray file fails nothing.
local kinds = require 'spec.support.lint.kinds'
local sh = require 'spec.support.sh'

local files = {}

---@param arguments string of a git command that prints paths, with -z
---@return table<string, boolean>
local function git(arguments)
  local status, output = sh('set -f; git ' .. arguments)
  if status ~= 0 then error(('git %s failed with status %d'):format(arguments, status), 0) end
  local paths = {}
  for path in output:gmatch '%Z+' do paths[path] = true end
  return paths
end

---@return table<string, boolean>
local function untracked_sources() return git 'ls-files -z --others --exclude-standard -- src lua spec examples' end

local differences = {} -- by git's arguments, because finding renames is slow

---@param commit string
---@param filter string for --diff-filter
---@return table<string, boolean>
local function differing_from(commit, filter)
  local arguments = ("diff -z --name-only --find-renames -l0 --diff-filter=%s '%s' --"):format(filter, commit)
  if differences[arguments] then return differences[arguments] end
  if sh(("git cat-file -e '%s^{commit}'"):format(commit)) ~= 0 then
    error(('commit %s is missing: use a clone with the full history (git fetch --unshallow)'):format(commit), 0)
  end
  local paths = git(arguments)
  for path in pairs(untracked_sources()) do paths[path] = true end
  differences[arguments] = paths
  return paths
end

---@param paths table<string, boolean>
---@param allowed table<string, boolean>
local function keep_only(paths, allowed)
  for path in pairs(paths) do paths[path] = allowed[path] end
end

---@param kind spec.kind
---@return table<string, boolean>
local function of_kind(kind)
  local paths = git('ls-files -z --others --exclude-standard -- ' .. kind.paths)
  keep_only(paths, untracked_sources())
  for path in pairs(git('ls-files -z --cached -- ' .. kind.paths)) do paths[path] = true end
  for path in pairs(git 'ls-files -z --deleted') do paths[path] = nil end
  if kind.created_after then keep_only(paths, differing_from(kind.created_after, 'A')) end
  return paths
end

---@param paths table<string, boolean>
---@return string[]
local function sorted(paths)
  local list = {}
  for path in pairs(paths) do list[#list + 1] = path end
  table.sort(list)
  return list
end

---@param checker string
---@param since string? a commit: only the files that differ from it
---@return string[]
function files.of_checker(checker, since)
  local paths = {}
  for _, kind in ipairs(kinds.ROWS) do
    for _, name in ipairs(kind.checkers) do
      if name == checker then
        for path in pairs(of_kind(kind)) do paths[path] = true end
      end
    end
  end
  if since then keep_only(paths, differing_from(since, 'd')) end
  return sorted(paths)
end

---@return string[] paths the new files in git's index that match no row
function files.of_unknown_kind()
  local paths = of_kind(kinds.COVERED)
  keep_only(paths, git 'ls-files -z --cached')
  for _, kind in ipairs(kinds.ROWS) do
    for path in pairs(of_kind(kind)) do paths[path] = nil end
  end
  return sorted(paths)
end

return files
