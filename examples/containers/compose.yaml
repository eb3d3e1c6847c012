# Three nodes in containers on one machine. Dockerfile says how to make the image.
#
#   tidelock key new cluster.key
#   sudo chown 7301 cluster.key                  # the user of the containers
#   docker compose up --detach
#   docker compose exec node-1 tidelock init     # once, by hand: a volume that is not mounted looks new too
#   docker compose up --detach --wait            # returns when all three serve
#   docker compose exec node-1 tidelock token add anna --role admin
#
# A node that has lost its volume joins again when it is invited. For node 3:
#
#   docker compose exec node-1 tidelock members remove 3
#   docker compose exec node-1 tidelock members add 3=node-3:7301
#   docker compose restart node-3
#   docker compose exec node-1 tidelock members promote 3 --timeout 600000
#
# To scale up, add a service and a volume like those of node-3, and invite the node. It may have a new volume, or the one that
# scaling down has left. Do not change --cluster.
#
#   docker compose exec node-1 tidelock members add 4=node-4:7301
#   docker compose up --detach node-4
#   docker compose exec node-1 tidelock members promote 4 --timeout 600000
#
# To scale down, demote the node first, so that the majority does not depend on it. Afterwards, delete its service from this file.
#
#   docker compose exec node-1 tidelock members demote 4
#   docker compose stop node-4
#   docker compose exec node-1 tidelock members remove 4
#
# To back up:
#
#   docker compose exec -T node-1 tidelock backup - > backup.snap
#
# The address of a container may change: the nodes find each other by their names.
name: tidelock

x-node: &node
  image: tidelock
  init: true # forwards signals, and reaps the orphans of docker compose exec
  restart: unless-stopped
  stop_grace_period: 30s # a node answers what is in progress, and hands leadership over
  # exec: the signal to end goes to the node.
  entrypoint:
    - sh
    - -c
    - >-
      exec tidelock start --id $${HOSTNAME#node-} --data /var/lib/tidelock --listen 0.0.0.0:7301 --key /run/secrets/cluster.key
      --cluster 1=node-1:7301,2=node-2:7301,3=node-3:7301 --machine /usr/share/tidelock/examples/kv.lua --join $$TIDELOCK_TO
      --advertise $${HOSTNAME}:7301
  environment: # also for commands that are run in the container
    TIDELOCK_CLUSTER_KEY: /run/secrets/cluster.key
    TIDELOCK_TO: node-1:7301,node-2:7301,node-3:7301
  secrets: [cluster.key]
  healthcheck: # /livez would only say that the node runs
    test: [CMD, curl, --fail, --silent, --insecure, 'https://localhost:7301/readyz']
    interval: 5s
    timeout: 5s
    start_period: 60s
  deploy:
    resources:
      limits: { cpus: '2', memory: 2g }

services:
  node-1:
    <<: *node
    hostname: node-1
    ports: ['127.0.0.1:7301:7301']
    volumes: ['data-1:/var/lib/tidelock']
  node-2:
    <<: *node
    hostname: node-2
    ports: ['127.0.0.1:7302:7301']
    volumes: ['data-2:/var/lib/tidelock']
  node-3:
    <<: *node
    hostname: node-3
    ports: ['127.0.0.1:7303:7301']
    volumes: ['data-3:/var/lib/tidelock']

secrets:
  cluster.key: { file: cluster.key }

volumes: { data-1: {}, data-2: {}, data-3: {} }
