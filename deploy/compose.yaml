# Three servers on one host. See docs/operations/deploy.md#docker-compose.
name: vivarium

x-environment: &environment
  ZOO_SERVERS: server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888;2181 server.3=zk3:2888:3888;2181
  ZOO_INIT_LIMIT: "10"
  ZOO_SYNC_LIMIT: "5"
  ZOO_AUTOPURGE_PURGEINTERVAL: "1"
  ZOO_4LW_COMMANDS_WHITELIST: srvr,ruok,mntr,conf,hash,envi
  # Set JOIN_EXISTING_CLUSTER=true after the first start, so that a server that loses its volumes does not vote while empty.
  ZOO_CFG_EXTRA: session.generateSecret=true joinExistingCluster=${JOIN_EXISTING_CLUSTER:-false}

x-server: &server
  image: vivarium:1.0.0-rc.2
  restart: unless-stopped
  user: "1000:1000"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1g

services:
  zk1:
    <<: *server
    build: ..
    environment:
      <<: *environment
      ZOO_MY_ID: "1"
    ports: ["127.0.0.1:2181:2181"]
    volumes: ["zk1-data:/data", "zk1-log:/datalog"]
  zk2:
    <<: *server
    # zk1 builds the image.
    pull_policy: never
    environment:
      <<: *environment
      ZOO_MY_ID: "2"
    ports: ["127.0.0.1:2182:2181"]
    volumes: ["zk2-data:/data", "zk2-log:/datalog"]
  zk3:
    <<: *server
    pull_policy: never
    environment:
      <<: *environment
      ZOO_MY_ID: "3"
    ports: ["127.0.0.1:2183:2181"]
    volumes: ["zk3-data:/data", "zk3-log:/datalog"]

volumes:
  zk1-data:
  zk1-log:
  zk2-data:
  zk2-log:
  zk3-data:
  zk3-log:
