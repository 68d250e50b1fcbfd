# Three nodes and a gateway on one machine: SHARDDB_PASSWORD=… docker compose --file deploy/compose.yaml up --wait
name: sharddb

x-image: &image
  image: sharddb:latest
  pull_policy: never

x-node: &node
  <<: *image
  command: [sharddb-node]
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    certificates: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:8433/readyz"]
    interval: 5s
    start_period: 5m

x-environment: &environment
  SHARDDB_PEERS: node1,node2,node3
  SHARDDB_CERTS_DIR: /certs
  SHARDDB_PASSWORD: ${SHARDDB_PASSWORD:?set it to a password for the role postgres}

services:
  # The authority's key is thrown away, so no further node can be certified.
  certificates:
    <<: *image
    build: {context: .., dockerfile: deploy/container/Dockerfile}
    command:
      - sh
      - -ec
      - |
        [ ! -e /certs/ca.crt ] || exit 0
        cd "$$(mktemp -d)"
        sharddb cert create-ca --certs-dir .
        sharddb cert create-node --certs-dir . node1 node2 node3 gateway
        mv node.key node.crt ca.crt /certs
        rm ca.key
    healthcheck: {disable: true}
    volumes: ["certs:/certs"]
  node1:
    <<: *node
    environment: {<<: *environment, SHARDDB_HOST: node1}
    ports: ["127.0.0.1:5434:5433", "127.0.0.1:8434:8433"]
    volumes: ["node1:/var/lib/sharddb", "certs:/certs:ro"]
  node2:
    <<: *node
    environment: {<<: *environment, SHARDDB_HOST: node2}
    ports: ["127.0.0.1:5435:5433", "127.0.0.1:8435:8433"]
    volumes: ["node2:/var/lib/sharddb", "certs:/certs:ro"]
  node3:
    <<: *node
    environment: {<<: *environment, SHARDDB_HOST: node3}
    ports: ["127.0.0.1:5436:5433", "127.0.0.1:8436:8433"]
    volumes: ["node3:/var/lib/sharddb", "certs:/certs:ro"]
  gateway:
    <<: *node
    environment: {<<: *environment, SHARDDB_HOST: gateway, SHARDDB_ROLE: gateway}
    ports: ["127.0.0.1:5433:5433", "127.0.0.1:8433:8433"]
    volumes: ["gateway:/var/lib/sharddb", "certs:/certs:ro"]

volumes: {certs: {}, gateway: {}, node1: {}, node2: {}, node3: {}}
