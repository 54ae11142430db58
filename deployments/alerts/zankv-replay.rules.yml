# Alerts for replication between clusters, for Prometheus: rule_files: [zankv-replay.rules.yml]. They go by what the data nodes of the target have at /metrics;
# zankv_replay_peer_… is told by those of the source. zankv-cdc.rules.yml has what concerns the changefeeds that carry the changes.
#
# A sender is a partition of another cluster: cluster/namespace-n. What concerns a partition is exported by the node that leads it.
groups:
  - name: zankv-replay
    rules:
      - alert: ZanKVReplayClock
        expr: max by (partition, sender) (zankv_replay_refused{kind="CLOCK"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Partition {{ $labels.partition }} refuses {{ $labels.sender }}: its clock is too far ahead"
          action: "Nothing more comes from it until that is repaired. zankv_replay_clock_offset_seconds says by how much; check NTP on the nodes of both clusters. Versions that were made by the wrong clock stay: it continues by itself once the clock here has come within max_clock_offset of them; to take them at once raise max_clock_offset on all nodes of this cluster."

      - alert: ZanKVReplayNeedsSync
        expr: max by (partition, sender) (zankv_replay_needs_sync) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.sender }} needs a full sync into partition {{ $labels.partition }}, and none is under way"
          action: "It was down for longer than tombstone_ttl, or never was here as a whole. Its syncer does a full sync by itself: check that it runs (zankv-cdc changefeed list at the source, /syncer/runnings here). A cluster that is no more: POST /syncer/forget/CLUSTER?namespace=NAME on any node here."

      - alert: ZanKVReplayRefused
        expr: max by (partition, sender) (zankv_replay_refused{kind="REFUSED"}) > 0 or max by (partition, sender) (zankv_replay_refused{kind="INVALID"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Partition {{ $labels.partition }} refuses what {{ $labels.sender }} sends"
          action: "GET /syncer/runnings on the node that leads the partition has the message. Mostly the clusters' versions don't fit: upgrade the one that takes changes first."

      - alert: ZanKVReplayFarBehind
        expr: max by (partition, sender) (zankv_replay_lag_seconds) > 600
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Partition {{ $labels.partition }} is {{ $value | humanizeDuration }} behind {{ $labels.sender }}"
          action: "See that the syncer runs and what holds it back: zankv-cdc doctor at the source says so. Once the source's log no longer reaches back there (wal_consumer_bytes, wal_consumer_seconds) a full sync follows."

      - alert: ZanKVReplayBehind
        expr: max by (partition, sender) (zankv_replay_lag_seconds) > 60
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Partition {{ $labels.partition }} is {{ $value | humanizeDuration }} behind {{ $labels.sender }}"
          action: "What is written to both clusters meanwhile may conflict. zankv_replay_catchup_eta_seconds says whether it catches up; zankv-cdc doctor at the source names the stage that is slow."

      - alert: ZanKVPeerBehind
        expr: max by (partition, peer) (zankv_replay_peer_lag_seconds) > 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.peer }} hasn't confirmed partition {{ $labels.partition }} for {{ $value | humanizeDuration }}"
          action: "What is deleted here is remembered until it has, at the longest for tombstone_ttl; after that it needs a full sync. See that its syncer runs. A cluster that is no more: POST /syncer/forget/CLUSTER?namespace=NAME on any node here."

      - alert: ZanKVDivergedKeys
        expr: sum by (partition) (zankv_diverged_keys) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} keys of partition {{ $labels.partition }} differ between this cluster and another"
          action: "Both clusters wrote them, and there is no rule to bring them together. zankv-repair conflicts list --diverged shows them, zankv-repair conflicts apply writes the side that you choose. A later write of the whole key settles it, too."

      - alert: ZanKVConflicts
        expr: sum by (partition) (increase(zankv_conflicts_total[10m])) > 100
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} conflicts in partition {{ $labels.partition }} within 10 minutes"
          action: "Both clusters write the same keys. zankv-repair conflicts list shows which; send the clients of a key to one of the two. Conflicts of strings and hash fields are decided by time, and the log has what was lost."

      - alert: ZanKVConflictLogFull
        expr: max by (partition) (zankv_conflict_log_bytes) > on (partition) 0.9 * max by (partition) (zankv_conflict_log_limit_bytes)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The conflict log of partition {{ $labels.partition }} is nearly full"
          action: "Beyond conflict_log_bytes the oldest conflicts are forgotten; keys that have diverged are not. Check them (zankv-repair conflicts list), then purge what is resolved, or raise conflict_log_bytes on all nodes."

      - alert: ZanKVReplayMemoryFull
        expr: zankv_replay_memory_used_bytes / zankv_replay_memory_bytes > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} has used up the memory for changes of other clusters for 5 minutes"
          action: "Senders are told to come again later, and fall behind. Its partitions take changes slowly (disk, compaction, a follower that is down?); or raise replay_memory_bytes."
