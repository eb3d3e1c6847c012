#!/bin/sh
# Installs the packages of package-lock.json into build/npm, once, and prints that folder. Several specs may ask at the same time.
set -eu
from=$PWD/spec/support/npm
mkdir -p build/npm && cd build/npm
exec 9> lock && flock 9
export npm_config_update_notifier=false

install() { npm ci --include=dev --ignore-scripts --no-audit --no-fund "$1" > install.log 2>&1; }

# An installation waits for a silent registry for a quarter of an hour, so one small request goes first. An empty cache cannot answer it.
registry_answers() {
  rm -rf probe
  npm view ws version --cache probe --fetch-retries 0 --fetch-timeout "${npm_config_fetch_timeout:-15000}" > install.log 2>&1
}

if ! cmp -s "$from/package-lock.json" installed.json; then
  rm -f installed.json
  cp "$from/package.json" "$from/package-lock.json" .
  if ! install --offline; then
    registry_answers || { echo "npm cannot reach its registry (see build/npm/install.log): check the network and npm's configuration" >&2; exit 1; }
    install --prefer-offline || { cat install.log >&2; exit 1; }
  fi
  cp package-lock.json installed.json
fi
pwd
