-- cli/version.lua
return {
  summary = 'print the version of tidelock, and its commit', part = 'Reference', pages = 'upgrading',
  forms = { { 'tidelock version [--json]' } },
  options = { { '--json', 'print {"commit":...,"luajit":...,"version":...}' } },
  run = function(options, rest, cli)
    if rest[1] then cli.stop(2, 'version takes no arguments') end
    local version, commit = require('tidelock.node').version, require 'internal.commit'
    io.stdout:write(options.json and ('{"commit":"%s","luajit":"%s","version":"%s"}\n'):format(commit, jit.version, version)
      or ('tidelock %s (%s, commit %s)\n'):format(version, jit.version, commit))
  end,
}
