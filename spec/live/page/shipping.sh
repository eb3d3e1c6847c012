#!/bin/sh
# shipping.sh BINARY: as root, gives shipping.mjs an empty directory, and a machine with the addresses, names and
# certificates that lua/help/shipping.md assumes. Its namespaces end all that the page has started.
set -eu
here=$(cd "$(dirname "$0")" && pwd)

if [ "${1:-}" != --inside ]; then
  dir=$(mktemp -d)
  trap 'rm -rf "$dir"' EXIT
  mkdir "$dir/project" "$dir/bin" "$dir/warm"
  ln -s "$(realpath "$1")" "$dir/bin/tidelock"
  ln -s "$(realpath "$here/../../..")" "$dir/tidelock"
  # The machine has no network, so the page's npm takes Vite from this cache.
  export npm_config_cache="$dir/cache" npm_config_audit=false npm_config_fund=false
  npm install --silent --prefix "$dir/warm" "$dir"/tidelock/build/npm-package/*.tgz vite
  npm_config_offline=true unshare --net --mount --pid --fork --kill-child --mount-proc sh "$0" --inside "$dir"
  exit
fi

dir=$2
ip link set lo up
for n in 1 2 3; do ip addr add "10.0.0.$n/32" dev lo; done
cp -a /etc "$dir/etc"
mount --bind "$dir/etc" /etc
for path in /run /var/log/nginx /var/lib/nginx; do mount -t tmpfs tmpfs $path; done
echo '127.0.0.1 localhost db.example login.example' > /etc/hosts
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db.example \
  -addext subjectAltName=DNS:db.example,DNS:login.example -keyout "$dir/site.key" -out "$dir/site.crt" 2> /dev/null
cat "$dir/site.crt" "$dir/site.key" > /etc/ssl/private/db.example.pem
printf '#!/bin/sh\nexec "$@"\n' > "$dir/bin/sudo"
printf '#!/bin/sh\n[ "$*" = "reload nginx" ] && exec /usr/sbin/nginx\n' > "$dir/bin/systemctl"
chmod +x "$dir/bin/sudo" "$dir/bin/systemctl"
cd "$dir/project"
unset TIDELOCK_TO TIDELOCK_TOKEN TIDELOCK_CLUSTER_KEY TIDELOCK_CLUSTER_ID
export HOME="$dir" CURL_CA_BUNDLE="$dir/site.crt"
PATH=$dir/bin:$PATH node "$here/shipping.mjs" "$here/../../../lua/help/shipping.md" ${SHOTS:+"$SHOTS"}
