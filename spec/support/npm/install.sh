#!/bin/sh
# Installs the packages of package-lock.json into build/npm, once, and prints that folder. Several specs may ask at the same time.
set -eu
from=$PWD/spec/support/npm
mkdir -p build/npm && cd build/npm
exec 9> lock && flock 9
if ! cmp -s "$from/package-lock.json" installed.json; then
  cp "$from/package.json" "$from/package-lock.json" .
  npm ci --include=dev --ignore-scripts --no-audit --no-fund --prefer-offline > install.log 2>&1 || { cat install.log; exit 1; }
  cp package-lock.json installed.json
fi
pwd
