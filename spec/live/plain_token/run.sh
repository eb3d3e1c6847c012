#!/bin/sh
# For plain_token_spec.lua, in new namespaces, which end the node too: run.sh TIDELOCK FOLDER CASE
set -eux
tidelock=$1 dir=$2 here=spec/live/plain_token

# Arguments: the exit status, a part of the output, and the words for tidelock.
says() {
  wanted=$1 text=$2 status=0
  shift 2
  "$tidelock" "$@" > "$dir/said" 2>&1 || status=$?
  cat "$dir/said"
  [ "$status" = "$wanted" ] && grep -q -e "$text" "$dir/said"
}

ip link set lo up
ip address add 192.0.2.1/32 dev lo
export TIDELOCK_TO=192.0.2.1:7301 TIDELOCK_MEMORY_BYTES=128MiB
"$tidelock" key new "$dir/key"
"$tidelock" key cert "$dir/key" > "$dir/crt"
"$tidelock" start --id 1 --data "$dir/n1" --listen 0.0.0.0:7301 --advertise $TIDELOCK_TO --cluster 1=$TIDELOCK_TO --machine examples/kv.lua \
  --key "$dir/key" --allow-plain --insecure > "$dir/log" 2>&1 &
"$tidelock" init --cluster-key "$dir/key" --timeout 60s
TIDELOCK_TOKEN=$("$tidelock" token add reader --role kv=read --cluster-key "$dir/key")
export TIDELOCK_TOKEN

case $3 in
  commands)
    says 7 'without TLS.*--insecure' call kv.set a 1
    says 7 'without TLS.*--insecure' watch kv
    says 7 'without TLS.*--insecure' token list
    says 3 'without TLS.*--insecure' status
    says 7 'the token reader' call kv.set a 1 --insecure
    says 7 'the token reader' call --insecure kv.set a 1
    says 7 'the token reader' token list --insecure
    says 7 'the token reader' call kv.set a 1 --tls-ca "$dir/crt"
    says 7 'the token reader' call kv.set a 1 --to localhost:7301
    ;;
  join)
    set -- start --id 2 --data "$dir/n2" --listen 127.0.0.1:7302 --join $TIDELOCK_TO
    says 78 'without TLS.*--insecure' "$@" --trust-local
    says 7 'the token reader' "$@" --insecure
    export TIDELOCK_TLS_CA="$dir/crt"
    says 7 'the token reader' "$@" --trust-local
    ;;
  lua) "$tidelock" run $here/cases.lua ;;
  rock)
    export LUA_PATH='src/package/client/?.lua;lua/?.lua;;'
    luajit $here/cases.lua rock
    TIDELOCK_TLS_CA=$dir/crt luajit -e "assert(select(2, require 'tidelock.client'.new()):find 'TIDELOCK_TLS_CA')"
    ;;
  javascript) node $here/cases.mjs "$dir" ;;
  python) PYTHONPATH=src/package/python /usr/bin/python3 -B $here/cases.py ;;
esac
