# shellcheck shell=bash
# Divides the spec files that run in the release build among the goals of suite.sh. Each jobs_of_GOAL prints one job on a line.
# `more` takes each file that neither `test` nor another build runs, so none is forgotten, and none runs twice in this build.

# The specs that feed a node bytes from outside, or embed one. Their nodes come from the asan build, and their commands from the release.
NODE_SPECS=(spec/live/{rpc,http,http_standard,http_files,websocket,redis,redis_subscribe,tls,login,doors,live_query}_spec.lua
  spec/live/{leaving_clients,live,embedded}_spec.lua)
# `make test` runs those cases of these NODE_SPECS that need no other language's client.
PROTOCOL_SPECS=(spec/live/{http,websocket,redis}_spec.lua)
# With FULL=1, clang compiles the checked build, and the release build runs these too, so that two compilers must agree.
COMPILER_SPECS=(spec/{unit,scenario}/*_spec.lua spec/lua/{behaviour,library,pattern}_spec.lua spec/sim/{swarm,service,cluster_script}_spec.lua)

# Copies the jobs of the input, except for those of the files in the argument, which has one on each line.
except() { grep -vF "$1"; }

lines() { printf '%s\n' "$@"; }

slow_files() { grep -v '^#' spec/support/slow.txt | xargs printf 'spec/%s_spec.lua\n'; }

files_that_need_more() { grep -lE "^-- Needs:.* (${MORE_NEEDS// /|})( |\$)" spec/{cli,live}/*_spec.lua; }

jobs_of_quick() { printf 'quick:%s\n' spec/{unit,paper,scenario,lua,fault,sim}/*_spec.lua; }

jobs_of_test() {
  jobs_of_quick | except "$(slow_files)"
  printf 'release:%s\n' spec/{cli,live}/*_spec.lua | except "$(slow_files)" | except "$(files_that_need_more)"
  printf 'release:%s\n' "${PROTOCOL_SPECS[@]}"
}

jobs_of_more() {
  printf 'release:%s\n' spec/*_spec.lua spec/mutants/rows_spec.lua spec/model/small_spec.lua
  printf 'release:%s\n' spec/tsan/{ring,worker,relief}.c # each includes the code that it tests
  if [ -n "${FULL:-}" ]; then
    printf 'release:%s\n' spec/{cli,live}/*_spec.lua "${COMPILER_SPECS[@]}"
  else
    printf 'release:%s\n' spec/{cli,live}/*_spec.lua | except "$(jobs_of_test)" | except "$(lines "${NODE_SPECS[@]}")"
  fi
}

jobs_of_whole() {
  jobs_of_more
  jobs_of_test | except "$(jobs_of_more | cut -d: -f2)"
}
