# Two data centres that replicate in both directions through Kafka. Each has a network of its own, and only Kafka is on
# both. See ../manual/containers.md.
name: zankv-two-dcs

services:
  dc-a-etcd:
    extends: {file: services.yaml, service: etcd}
    environment: {CLUSTER: dc-a}
    networks: [dc-a]
    volumes: ["dc-a-etcd:/var/lib/zankv"]
  dc-a-node1:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-a}
    networks: [dc-a]
    hostname: dc-a-node1
    volumes: ["dc-a-node1:/var/lib/zankv"]
    ports: ["127.0.0.1:16379:16379"]
  dc-a-node2:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-a}
    networks: [dc-a]
    hostname: dc-a-node2
    volumes: ["dc-a-node2:/var/lib/zankv"]
    ports: ["127.0.0.1:16389:16379"]
  dc-a-node3:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-a}
    networks: [dc-a]
    hostname: dc-a-node3
    volumes: ["dc-a-node3:/var/lib/zankv"]
    ports: ["127.0.0.1:16399:16379"]
  dc-a-driver:
    extends: {file: services.yaml, service: driver}
    environment: {CLUSTER: dc-a}
    networks: [dc-a]
    ports: ["127.0.0.1:18001:18001"]
  dc-a-setup:
    extends: {file: services.yaml, service: setup}
    environment: {CLUSTER: dc-a}
    networks: [dc-a]
  dc-a-producer:
    extends: {file: services.yaml, service: syncer}
    command: zankv-cdc sync --source dc-a-node1:12382,dc-a-node2:12382,dc-a-node3:12382 --target kafka://kafka:9092/dc-a
    networks: [dc-a]
    depends_on: {dc-a-setup: {condition: service_completed_successfully}}
  dc-a-consumer:
    extends: {file: services.yaml, service: syncer}
    command: zankv-cdc sync --source kafka://kafka:9092/dc-b --target dc-a-node1:12382,dc-a-node2:12382,dc-a-node3:12382
    networks: [dc-a]
    depends_on: {dc-a-setup: {condition: service_completed_successfully}}

  dc-b-etcd:
    extends: {file: services.yaml, service: etcd}
    environment: {CLUSTER: dc-b}
    networks: [dc-b]
    volumes: ["dc-b-etcd:/var/lib/zankv"]
  dc-b-node1:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-b}
    networks: [dc-b]
    hostname: dc-b-node1
    volumes: ["dc-b-node1:/var/lib/zankv"]
    ports: ["127.0.0.1:26379:16379"]
  dc-b-node2:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-b}
    networks: [dc-b]
    hostname: dc-b-node2
    volumes: ["dc-b-node2:/var/lib/zankv"]
    ports: ["127.0.0.1:26389:16379"]
  dc-b-node3:
    extends: {file: services.yaml, service: node}
    environment: {CLUSTER: dc-b}
    networks: [dc-b]
    hostname: dc-b-node3
    volumes: ["dc-b-node3:/var/lib/zankv"]
    ports: ["127.0.0.1:26399:16379"]
  dc-b-driver:
    extends: {file: services.yaml, service: driver}
    environment: {CLUSTER: dc-b}
    networks: [dc-b]
    ports: ["127.0.0.1:28001:18001"]
  dc-b-setup:
    extends: {file: services.yaml, service: setup}
    environment: {CLUSTER: dc-b}
    networks: [dc-b]
  dc-b-producer:
    extends: {file: services.yaml, service: syncer}
    command: zankv-cdc sync --source dc-b-node1:12382,dc-b-node2:12382,dc-b-node3:12382 --target kafka://kafka:9092/dc-b
    networks: [dc-b]
    depends_on: {dc-b-setup: {condition: service_completed_successfully}}
  dc-b-consumer:
    extends: {file: services.yaml, service: syncer}
    command: zankv-cdc sync --source kafka://kafka:9092/dc-a --target dc-b-node1:12382,dc-b-node2:12382,dc-b-node3:12382
    networks: [dc-b]
    depends_on: {dc-b-setup: {condition: service_completed_successfully}}

  kafka:
    image: apache/kafka:4.1.0
    restart: unless-stopped
    networks: [dc-a, dc-b]
    volumes: ["kafka:/var/lib/kafka/data"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_LOG_DIRS: /var/lib/kafka/data

networks:
  dc-a:
  dc-b:

volumes:
  dc-a-etcd:
  dc-a-node1:
  dc-a-node2:
  dc-a-node3:
  dc-b-etcd:
  dc-b-node1:
  dc-b-node2:
  dc-b-node3:
  kafka:
