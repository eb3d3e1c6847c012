#!/bin/sh
# dev.sh TIDELOCK DIRECTORY: the first commands of the README, as pasted in a second terminal, and a second `dev` beside the first. In a
# network namespace of its own (spec/live/dev_spec.lua), for it listens at the default ports.
tidelock=$1 dir=$2 pids=
unset TIDELOCK_TO
export TMPDIR="$dir"
finish() {
  for pid in $pids; do kill "$pid" 2> /dev/null; wait "$pid"; done
}
trap finish EXIT
wrong() { echo "$*"; cat "$dir"/dev*; exit 1; }

dev() { # NAME [--port=N]: begins one, and waits until it says what to type
  "$tidelock" dev examples/poll.lua ${2:+"$2"} > "$dir/dev$1" 2>&1 &
  pids="$! $pids"
  sh spec/support/await.sh grep -q 'call poll' "$dir/dev$1" || wrong "dev does not start"
}

dev 1
grep -q 'Commands find these nodes by themselves' "$dir/dev1" || wrong "it does not say that no variable is needed"
grep -q 'call poll.vote CHOICE$' "$dir/dev1" || wrong "it does not list what can be called"
page=$(sed -n 's/^In a browser, \(http:[^ ]*\) shows .*/\1/p' "$dir/dev1")
curl -sS -m 60 -H 'Accept: text/html' "$page" | grep -q '<title>tidelock</title>' || wrong "it does not say where the page is"
[ "$("$tidelock" call poll.vote tea)" = 1 ] || wrong "the README's first call fails"
[ "$("$tidelock" query poll.result tea)" = '{"total":1,"votes":1}' ] || wrong "the README's first query fails"
[ "$("$tidelock" run -e "print(require('tidelock.client').new():query('poll.result', 'tea').votes)")" = 1 ] || wrong "a script finds no node"

"$tidelock" dev examples/poll.lua > "$dir/dev0" 2>&1
[ $? = 75 ] && grep -q -e '--port N' "$dir/dev0" || wrong "the second one does not ask for --port"
dev 2 --port=7311
grep -q 'Without the first line commands go to other nodes' "$dir/dev2" || wrong "the second one does not say who is asked"
to=$(sed -n 's/.*export TIDELOCK_TO=//p' "$dir/dev2")
[ "$(TIDELOCK_TO=$to "$tidelock" call poll.vote coffee)" = 1 ] || wrong "the second one is not where it says"
[ "$("$tidelock" query poll.result tea)" = '{"total":1,"votes":1}' ] || wrong "the second one took the place of the first"

# A module is saved before the file that it requires exists, and that file has a mistake at first.
await() { sh spec/support/await.sh grep -q "$1" "$dir/dev3" || wrong "dev does not say: $1"; }
service() { echo "$1 return { name = 'app', version = 1, queries = { word = function() return $2 end } }" > "$dir/app.lua"; }
service '' "'old'"
"$tidelock" key new "$dir/key" 2> /dev/null # of another cluster, so dev must not use it
TIDELOCK_CLUSTER_KEY=$dir/key "$tidelock" dev "$dir/app.lua" --nodes 1 --port 7321 > "$dir/dev3" 2>&1 &
pids="$! $pids"
await 'query app.word'
await 'unset TIDELOCK_CLUSTER_KEY'
service "local words = require 'words'" words.word
await 'words'
echo 'return {' > "$dir/words.lua"
await 'words.lua:2'
echo "return { word = 'new' }" > "$dir/words.lua"
await 'app deployed again'
