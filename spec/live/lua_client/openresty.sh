#!/bin/sh
# openresty.sh DIRECTORY SCRIPT ARG...: runs a Lua script in the nginx that spec/support/unpack_openresty.sh has unpacked.
# LUA_PATH says where the client is. nginx opens no port, and keeps its files in a new folder in DIRECTORY.
# TRUSTED may name a file of certificates for TLS.
set -eu
usr=$PWD/build/openresty/usr
prefix=$(mktemp -d "$1/nginx.XXXXXX")
shift
cat > "$prefix/nginx.conf" << END
load_module $usr/lib/nginx/modules/ndk_http_module.so;
load_module $usr/lib/nginx/modules/ngx_http_lua_module.so;
daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
env PATH;
events {}
http {
  access_log off;
$(printf '  %s_temp_path temporary;\n' client_body proxy fastcgi uwsgi scgi)
  lua_socket_log_errors off;
  lua_package_path "$usr/share/lua/5.1/?.lua;$LUA_PATH";
  # The nginx of Debian testing crashes at its start if this level has both init_worker_by_lua and lua_ssl_trusted_certificate.
  # So the worker sends itself a request, and the script's timer inherits the settings of that location.
  init_worker_by_lua_block {
    assert(ngx.timer.at(0, function()
      local socket = assert(ngx.socket.connect [[unix:$prefix/start]])
      assert(socket:send 'GET /\n')
      socket:receive '*a'
    end))
  }
  server {
    listen unix:$prefix/start;
    location / {
      ${TRUSTED:+lua_ssl_protocols TLSv1.3; lua_ssl_trusted_certificate $TRUSTED;}
      content_by_lua_block { assert(ngx.timer.at(0, dofile 'spec/live/lua_client/openresty.lua', $(printf '[[%s]], ' "$@") nil)) }
    }
  }
}
END
LD_LIBRARY_PATH=$usr/libraries exec "$usr/sbin/nginx" -e stderr -p "$prefix" -c nginx.conf
