#!/bin/sh
# package/join_client.sh: prints the JavaScript client as one module, which users can import from one address, or copy.
#
#   sh src/package/join_client.sh      at the top of the source
#
# The parts run in the order of their names, so none may use another while it loads. Each import stands on one line.
set -e

imports='/^import .* from /d; /^\/\*\* @import .* \*\/$/d'
echo '// The tidelock client for browsers and Node. `tidelock help clients` describes it.'
for part in $(LC_ALL=C ls src/web/client/*.js); do
  echo
  sed "$imports; s/^export //" "$part"
done
sed "1,/^\$/d; s/^\\(export {.*}\\) from .*/\\1/" src/web/client.js
