-- Which checkers read which files. A file gets the checkers of every row that it matches.

-- A checker reads only the files that were created after it was introduced. Never move these commits: files would drop out.
local V0_2_0 = '21ac385f'
local V0_6_0 = '1e2a450c'

---@class spec.kind
---@field paths string git pathspecs between spaces; * also matches a slash
---@field created_after string? a commit; nil: files of any age
---@field checkers string[] keys of checkers.lua

---@type spec.kind[]
local ROWS = {
  { paths = 'lua/*.lua spec/*.lua examples/*.lua src/package/*.lua src/tools/lab/*.lua', checkers = { 'luacheck' } },
  { paths = 'src/*.c :!src/cli/bytecode.c :!src/base/platform_posix.c', checkers = { 'clang-tidy' } },
  { paths = 'src/*.c src/*.h', checkers = { 'clang-format' } },

  { paths = '*.lua :!spec :!examples/spec', created_after = V0_2_0, checkers = { 'lua-language-server' } },
  { paths = '*.js *.mjs *.cjs :!spec/fixtures', created_after = V0_2_0, checkers = { 'eslint' } },
  { paths = '*.js *.mjs *.cjs :!spec :!examples/spec', created_after = V0_2_0, checkers = { 'tsc' } },
  { paths = '*.py', created_after = V0_2_0, checkers = { 'flake8' } },
  { paths = '*.py :!spec', created_after = V0_2_0, checkers = { 'mypy' } },

  { paths = '*.lua', created_after = V0_6_0, checkers = { 'luacheck' } },
  { paths = '*.c *.h :!spec/fixtures', created_after = V0_6_0, checkers = { 'clang-tidy', 'clang-format' } },
  { paths = '*.sh *.bash :!spec/fixtures', created_after = V0_6_0, checkers = { 'shellcheck' } },
  { paths = '*.css :!spec/fixtures', created_after = V0_6_0, checkers = { 'eslint-css' } },

  -- Documents, data and configuration need no checker, and make parses its own files in every run.
  { paths = 'spec/fixtures *.md *.txt *.svg *.png *.json *.yml *.yaml *.toml *.conf *.cfg *.service *.timer', checkers = {} },
  { paths = '*.mk *.gitignore *.gitattributes *.clang-format', checkers = {} },
  -- rumur checks the types of a model before each search.
  { paths = 'spec/*.m', checkers = {} },
}

return {
  ROWS = ROWS,
  -- Each of these files must match a row.
  COVERED = { paths = '.', created_after = V0_6_0, checkers = {} },
}
