#!/bin/sh
# founder.sh BINARY DIRECTORY: does what founder.lua does, for scripts in other languages and for any release. It prints the option with
# which the node trusts this machine. Releases before 0.12.0 know neither the file nor the option, so they get nothing.
set -eu
case $("$1" version) in 'tidelock 0.'[0-9].* | 'tidelock 0.1'[01].*) exit ;; esac
[ -d "$2" ] || mkdir -m 750 "$2"
[ -e "$2/identity" ] || [ -e "$2/restored" ] || : > "$2/founder"
echo --trust-local
