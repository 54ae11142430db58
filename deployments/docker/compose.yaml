# One data centre: etcd, three data nodes, a placement driver, and the namespace "default". See ../manual/containers.md.
name: zankv

services:
  dc-a-etcd:
    extends: {file: services.yaml, service: etcd}
    environment: {CLUSTER: dc-a}
    volumes: ["dc-a-etcd:/var/lib/zankv"]
  dc-a-node1:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-a}
    hostname: dc-a-node1
    volumes: ["dc-a-node1:/var/lib/zankv"]
    ports: ["127.0.0.1:16379:16379"]
  dc-a-node2:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-a}
    hostname: dc-a-node2
    volumes: ["dc-a-node2:/var/lib/zankv"]
    ports: ["127.0.0.1:16389:16379"]
  dc-a-node3:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-a}
    hostname: dc-a-node3
    volumes: ["dc-a-node3:/var/lib/zankv"]
    ports: ["127.0.0.1:16399:16379"]
  dc-a-driver:
    extends: {file: services.yaml, service: driver}
    environment: {CLUSTER: dc-a}
    ports: ["127.0.0.1:18001:18001"]
  dc-a-setup:
    extends: {file: services.yaml, service: setup}
    environment: {CLUSTER: dc-a}

volumes:
  dc-a-etcd:
  dc-a-node1:
  dc-a-node2:
  dc-a-node3:
