# Three servers on one host. See docs/operations/deploy.md#docker-compose.
name: vivarium

x-environment: &environment
  ZOO_SERVERS: server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888;2181 server.3=zk3:2888:3888;2181
  ZOO_INIT_LIMIT: "10"
  ZOO_SYNC_LIMIT: "5"
  ZOO_AUTOPURGE_PURGEINTERVAL: "1"
  ZOO_4LW_COMMANDS_WHITELIST: srvr,ruok,mntr,conf,hash,envi
  # Set JOIN_EXISTING_CLUSTER=true after the first start, so that a server that loses its volumes does not vote while empty.
  ZOO_CFG_EXTRA: session.generateSecret=true shutdownTimeoutMs=55000 joinExistingCluster=${JOIN_EXISTING_CLUSTER:-false}

x-container: &container
  image: vivarium:2.0.0
  restart: unless-stopped
  # A stopping server first moves its clients to the others. Keep this above shutdownTimeoutMs.
  stop_grace_period: 60s
  user: "1000:1000"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1g

services:
  zk1:
    <<: *container
    build: ..
    environment:
      <<: *environment
      ZOO_MY_ID: "1"
    ports: ["127.0.0.1:2181:2181"]
    volumes: ["zk1-data:/data", "zk1-log:/datalog"]
  zk2:
    <<: *container
    # zk1 builds the image.
    pull_policy: never
    environment:
      <<: *environment
      ZOO_MY_ID: "2"
    ports: ["127.0.0.1:2182:2181"]
    volumes: ["zk2-data:/data", "zk2-log:/datalog"]
  zk3:
    <<: *container
    pull_policy: never
    environment:
      <<: *environment
      ZOO_MY_ID: "3"
    ports: ["127.0.0.1:2183:2181"]
    volumes: ["zk3-data:/data", "zk3-log:/datalog"]
  # The web console and the REST API. It starts only with `--profile console`, and gets none of the servers' volumes.
  console:
    <<: *container
    profiles: [console]
    pull_policy: never
    entrypoint: [vivarium, gateway]
    command: ["zk1:2181,zk2:2181,zk3:2181", --host=0.0.0.0, --port=9998, "--admin=http://zk1:8080/commands"]
    healthcheck:
      test: [CMD, wget, --quiet, --output-document=/dev/null, "http://127.0.0.1:9998/healthz"]
    mem_limit: 512m
    ports: ["127.0.0.1:9998:9998"]

volumes:
  zk1-data:
  zk1-log:
  zk2-data:
  zk2-log:
  zk3-data:
  zk3-log:
