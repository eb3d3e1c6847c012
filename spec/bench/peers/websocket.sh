#!/usr/bin/env bash
# spec/bench/peers/websocket.sh: tidelock once more, for run.sh: the same service, called with JSON over WebSockets.
DOOR=websocket TB=${TB:-18100} exec bash "$(dirname "$0")/tidelock.sh"
