# Three nodes on one machine, to try a cluster with; three copies of each key are on one disk here.
#
#   export PASSWORD=$(openssl rand -hex 16) CLUSTER_SECRET=$(openssl rand -hex 32)
#   docker compose -f deploy/docker/compose.yaml up --build
#   export REDISCLI_AUTH=$PASSWORD
#   redis-cli set greeting hello && redis-cli -p 6381 get greeting
#
# An application in this network fails over with the Sentinels node-1:26379, node-2:26379 and node-3:26379, and
# the master name mymaster. They name the containers' addresses, so their port is not published.
#
# The nodes act as one Redis (cluster-standalone yes), which is what Sentinel clients expect. Write "no" before the
# first start to spread database 0 over the nodes, and to let cluster clients in this network connect; they are
# sent to port 7379 of each container. Volumes that were made with "no" keep that value.

name: resp-kv

x-node: &node
  image: resp-kv
  pull_policy: never                 # node-1 builds it; several builds of one tag at once would collide
  environment:
    REDISCLI_AUTH: ${PASSWORD:?}     # the tools in the container log in with it, too
    CLUSTER_SECRET: ${CLUSTER_SECRET:?}
  # The secrets go to the node's standard input, since the host's `ps` shows arguments to everybody.
  # Docker gives each container an address, which the others must be told. With IPv6 or a second network it has
  # several. The node listens on IPv4, and announces the first such address.
  entrypoint:
  - sh
  - -c
  - |
    address=$$(hostname -i | tr ' ' '\n' | grep -v -e : -e '^127\.' | head -n 1)
    escaped() { printf %s "$$1" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g'; }
    exec resp-kv "$$@" --cluster-announce-ip "$$address" --cluster-announce-hostname "$$(hostname)" <<END
    requirepass "$$(escaped "$$REDISCLI_AUTH")"
    cluster-secret "$$(escaped "$$CLUSTER_SECRET")"
    END
  - resp-kv
  init: true                         # as process 1, that shell would not be stopped by a signal
  restart: unless-stopped
  stop_grace_period: 60s
  ulimits: {nofile: 16384}
  mem_limit: 1g                      # each node sizes itself by this

services:
  node-1:
    <<: *node
    build: {context: ../.., dockerfile: deploy/docker/Dockerfile}
    pull_policy: build
    hostname: node-1
    ports: ["6379:6379"]
    volumes: ["node-1:/data"]
    command: &command [
      serve, "-", --dir, /data, --bind, 0.0.0.0,
      --cluster-enabled, "yes", --cluster-standalone, "yes",
      --cluster-seeds, "node-1:16379 node-2:16379 node-3:16379", --sentinel-port, "26379",
      --sentinel-read-port, "8379"]
  node-2:
    <<: *node
    hostname: node-2
    ports: ["6380:6379"]
    volumes: ["node-2:/data"]
    command: *command
  node-3:
    <<: *node
    hostname: node-3
    ports: ["6381:6379"]
    volumes: ["node-3:/data"]
    command: *command

volumes:
  node-1:
  node-2:
  node-3:
