#!/usr/bin/env bash
# spec/bench/peers/http.sh: tidelock once more, for run.sh: the same service, called by HTTP.
DOOR=http TB=${TB:-17800} exec bash "$(dirname "$0")/tidelock.sh"
