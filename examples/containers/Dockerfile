# An image of tidelock, from its Debian package:
#
#   make deb
#   docker build -t tidelock -f examples/containers/Dockerfile --build-arg DEBIAN=$(. /etc/os-release; echo $VERSION_ID) build/release/deb
#
# The package needs the release of Debian that built it.
ARG DEBIAN=12
FROM debian:${DEBIAN}-slim

COPY tidelock_*.deb /tmp/
# curl is for the health check of compose.yaml.
RUN apt-get update \
 && apt-get install -y --no-install-recommends --no-remove /tmp/tidelock_*.deb systemd-standalone-sysusers curl \
 && rm -rf /tmp/tidelock_*.deb /var/lib/apt/lists/* \
 && install -d -m 700 -o 7301 -g 7301 /var/lib/tidelock

USER 7301:7301
ENTRYPOINT ["tidelock"]
