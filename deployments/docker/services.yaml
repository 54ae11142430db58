# The kinds of containers that compose.yaml and two-dcs.yaml extend. CLUSTER is a container's cluster_id. The etcd
# and the placement driver of a cluster are the services CLUSTER-etcd and CLUSTER-driver.
#
# These clusters have no TLS and no passwords. Publish their ports on 127.0.0.1 only.
services:
  etcd:
    image: &image ${ZANKV_IMAGE:-zankv}
    restart: unless-stopped
    command:
      - sh
      - -c
      - >-
        exec zankv-etcd --data-dir /var/lib/zankv/etcd --log-level warn
        --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$$CLUSTER-etcd:2379
        --auto-compaction-mode periodic --auto-compaction-retention 1h

  node:
    image: *image
    restart: unless-stopped
    stop_grace_period: 45s # the node has 30 s to hand its partitions over
    mem_limit: 1g # the node sizes its caches by this
    command:
      - sh
      - -c
      - |
        cat > /tmp/node.json <<END
        {
          "cluster_id": "$$CLUSTER",
          "etcd_cluster_addresses": "http://$$CLUSTER-etcd:2379",
          "broadcast_addr": "$$(uname -n)",
          "data_dir": "/var/lib/zankv/node",
          "namespace_ports": {"default": 16379},
          "allow": "all"
        }
        END
        exec zankv --config /tmp/node.json
    healthcheck:
      test: [CMD, curl, -fsS, "http://127.0.0.1:12380/health"]
      interval: 2s
      start_period: 1m

  driver:
    image: *image
    restart: unless-stopped
    command:
      - sh
      - -c
      - >-
        exec placedriver --cluster-id $$CLUSTER --cluster-leadership-addresses http://$$CLUSTER-etcd:2379
        --broadcast-address $$CLUSTER-driver --allow all

  # It creates the namespace unless that exists, and ends.
  setup:
    image: *image
    command:
      - sh
      - -c
      - |
        export ZANKV_DRIVERS=$$CLUSTER-driver:18001
        until placedriver ctl namespace list | grep '^default ' ||
          placedriver ctl namespace create default --partitions ${PARTITIONS:-1} --replicas 3 --wait; do sleep 1; done

  # It ends if Kafka or its topic isn't there yet, and is started again.
  syncer:
    image: *image
    restart: unless-stopped
