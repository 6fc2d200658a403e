# Five nodes on one machine, for development: docker compose -f deploy/compose.yaml up --build --wait
#
# NOT SECURE: no TLS and no credentials. The ports are published only on loopback, but every user of
# this machine can read and change all data.
name: quorate

x-node: &node
  image: quorate
  pull_policy: never
  environment:
    QUORATE_INSECURE: "true"
    QUORATE_ALLOWED_HOSTS: n1,n2,n3,n4,n5 # besides localhost and IP addresses; keeps web pages out
    QUORATE_JOIN: n1:7401,n2:7401,n3:7401,n4:7401,n5:7401
    QUORATE_BOOTSTRAP_EXPECT: "5"
  restart: on-failure
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

x-health: &health {interval: 5s, start_period: 1m}

services:
  n1:
    <<: *node
    build: {context: .., dockerfile: deploy/Dockerfile, args: [GO_IMAGE]} # for all five
    command: serve --name n1
    healthcheck: {<<: *health, test: [CMD, quorate, node, wait, n1, --timeout=5s]}
    ports: ["127.0.0.1:7400:7400"]
    volumes: ["n1:/var/lib/quorate"]
  n2:
    <<: *node
    command: serve --name n2
    healthcheck: {<<: *health, test: [CMD, quorate, node, wait, n2, --timeout=5s]}
    ports: ["127.0.0.1:7410:7400"]
    volumes: ["n2:/var/lib/quorate"]
  n3:
    <<: *node
    command: serve --name n3
    healthcheck: {<<: *health, test: [CMD, quorate, node, wait, n3, --timeout=5s]}
    ports: ["127.0.0.1:7420:7400"]
    volumes: ["n3:/var/lib/quorate"]
  n4:
    <<: *node
    command: serve --name n4
    healthcheck: {<<: *health, test: [CMD, quorate, node, wait, n4, --timeout=5s]}
    ports: ["127.0.0.1:7430:7400"]
    volumes: ["n4:/var/lib/quorate"]
  n5:
    <<: *node
    command: serve --name n5
    healthcheck: {<<: *health, test: [CMD, quorate, node, wait, n5, --timeout=5s]}
    ports: ["127.0.0.1:7440:7400"]
    volumes: ["n5:/var/lib/quorate"]

volumes: {n1: {}, n2: {}, n3: {}, n4: {}, n5: {}}
