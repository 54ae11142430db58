# Alerts on the cluster itself, for Prometheus: rule_files: [zankv-cluster.rules.yml]. They go by what every data node has at /metrics.
#
# Most ask for a finding of GET /health: nodes judge what is wrong, rules say whom to wake and when. `zankv-cdc doctor` shows the same findings with their
# reasons. ZanKVNodeUnreachable wants the scrape job to be called zankv.
groups:
  - name: zankv-cluster
    rules:
      - alert: ZanKVPartitionWithoutLeader
        expr: max by (partition) (zankv_health_finding{code="no-leader"}) > 0 and on (partition) max by (partition) (zankv_partition_leader) == 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "Partition {{ $labels.partition }} has no leader: it can neither be read nor written"
          action: "A majority of the nodes that hold it has to run and to reach each other's raft port. zankv-cdc doctor names the nodes that are missing; start them. Don't empty the data directory of any."

      - alert: ZanKVPartitionWithoutQuorum
        expr: max by (partition) (zankv_health_finding{code="no-quorum"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Partition {{ $labels.partition }} has no majority of replicas that are up to date"
          action: "placedriver ctl health names the replicas that are missing; start their nodes. Only if their data is lost for good: placedriver ctl partition recover."

      - alert: ZanKVPartitionWithoutNode
        expr: max by (partition) (zankv_health_finding{code="no-replica"}) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "No live node holds partition {{ $labels.partition }}"
          action: "Its data is on these nodes and nowhere else: start them. /raft/stats or zankv-cdc doctor says which they are."

      - alert: ZanKVCertificateExpiring
        expr: zankv_health_finding{code="tls-expiring"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A TLS certificate or its authority expires soon, says {{ $labels.instance }}"
          action: "placedriver ctl health says which one, and when. Replace the files; no restart is needed."

      - alert: ZanKVCertificateExpired
        expr: zankv_health_finding{code="tls-expired"} > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "A TLS certificate or its authority has expired, says {{ $labels.instance }}"
          action: "New TLS connections to and from that process fail. Replace the files; no restart is needed."

      - alert: ZanKVCertificateFilesBad
        expr: zankv_health_finding{code="tls-files"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A process can't use its TLS files, says {{ $labels.instance }}"
          action: "It continues with the earlier ones, but wouldn't start again. placedriver ctl tls says what is wrong."

      - alert: ZanKVNamesUnresolved
        expr: zankv_health_finding{code="names-unresolved"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The host names of nodes don't resolve, says {{ $labels.instance }}"
          action: "Repair DNS. The processes use the last addresses that they know, so restart or move none until then."

      - alert: ZanKVMetadataStale
        expr: max by (partition) (zankv_health_finding{code="stale-metadata"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "etcd has older metadata of namespace {{ $labels.partition }} than the nodes"
          action: "etcd was restored from a backup, and the nodes haven't corrected it. Start the nodes that are down, and check that etcd takes writes. No replica moves until then."

      - alert: ZanKVNamespaceLost
        expr: max by (partition) (zankv_health_finding{code="lost-namespace"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "etcd doesn't know namespace {{ $labels.partition }}, whose data is on the nodes"
          action: "etcd was emptied or restored from an older backup. zankv namespace restore brings the namespace back; its data is kept until then, and isn't served."

      - alert: ZanKVNodeNotReady
        expr: zankv_node_ready == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.instance }} runs, but can't serve clients"
          action: "GET /health on the node says why. One that has just started opens its partitions and waits for their leaders; one that stays so is cut off from the other nodes."

      - alert: ZanKVNodeUnreachable
        expr: up{job="zankv"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus can't reach node {{ $labels.instance }}"
          action: "Look whether the process runs and what its log ends with. If ZanKVNodeDown is silent about it, the node works, and only the way from Prometheus to its HTTP port is broken."

      - alert: ZanKVHealthUnreachable
        expr: max by (node) (zankv_health_finding{code="health-unreachable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The placement driver can't read the health of node {{ $labels.node }}"
          action: "The node is registered, but GET /health gives no report. Look whether its process hangs, and whether the driver reaches its HTTP port."

      - alert: ZanKVNotChecked
        expr: max by (node) (zankv_health_finding{code="not-checked"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} isn't checked completely"
          action: "placedriver ctl health says why. Mostly the node runs an older release: finish the upgrade."

      - alert: ZanKVUnderReplicated
        expr: max by (code) (zankv_health_finding{code="under-replicated"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Partitions have had fewer replicas than wanted for 30 minutes"
          action: "placedriver ctl health names them, and says whether a repair is under way or what it lacks. Mostly a node has to be started or added."

      - alert: ZanKVReplicaMissing
        expr: max by (node) (zankv_health_finding{code="replica-missing"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} doesn't run replicas that it should have"
          action: "GET /health on the node names them. A replica that is being rebuilt comes back by itself; otherwise the node's log tells why it isn't open."

      - alert: ZanKVReplicasMisplaced
        expr: max by (code) (zankv_health_finding{code="misplaced"}) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "Replicas have waited 6 hours to be moved or removed"
          action: "placedriver ctl health says what they wait for, and placedriver ctl steps list what is under way. Draining a large node may take this long."

      - alert: ZanKVStepStuck
        expr: max by (partition) (zankv_health_finding{code="step-stuck"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A step of partition {{ $labels.partition }} stands still"
          action: "placedriver ctl steps list shows what it waits for. The driver gives it up after 10 minutes; placedriver ctl steps cancel does so at once."

      - alert: ZanKVGrowthWaits
        expr: max by (partition) (zankv_health_finding{code="growth-waits"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The growth of namespace {{ $labels.partition }} has waited for 10 minutes"
          action: "placedriver ctl health names the cause. The copies take disk space until the growth ends; placedriver ctl namespace grow NAME --abort deletes them."

      - alert: ZanKVMovesSuspended
        expr: max by (code) (zankv_health_finding{code="moves-suspended"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The placement driver has repaired nothing for an hour"
          action: "After an upgrade: placedriver ctl upgrade done. If half of the nodes are down, start them, or tell their number: placedriver ctl node stable."

      - alert: ZanKVNoPlacementDriver
        expr: max by (code) (zankv_health_finding{code="no-driver"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "No placement driver repairs the cluster"
          action: "Start a placement driver. If one runs, check that it reaches etcd, and that allow in the nodes' configuration has its address."

      - alert: ZanKVNodeDown
        expr: max by (node) (zankv_health_finding{code="node-down"}) > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} is gone from the cluster"
          action: "Its partitions are served by the others, with one replica fewer: start it before another one fails. zankv_cluster_node_up has its address. If its disk is lost, follow the manual before you start it empty."

      - alert: ZanKVPoorSpread
        expr: max by (partition) (zankv_health_finding{code="poor-spread"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The loss of one data centre would stop partition {{ $labels.partition }}"
          action: "A better spread is possible, and the placement driver moves two replicas at a time. placedriver ctl steps list shows the moves, and placedriver ctl health what keeps them from starting."

      - alert: ZanKVTimeAhead
        expr: max by (partition) (zankv_health_finding{code="time-ahead"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The time of {{ $labels.partition }} is ahead, and its keys don't expire on time"
          action: "A clock was ahead when the partition was written. Check that the nodes' clocks are right, then run placedriver ctl namespace repair-time. The manual's page on clocks says what that does."

      - alert: ZanKVClockOutlier
        expr: max by (node) (zankv_health_finding{code="clock-outlier"}) > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "The clock of node {{ $labels.node }} differs from those of the other nodes"
          action: "Correct it, and check its time service. zankv_clock_offset_seconds has the offset. Until then the node uses the others' time, and leads only where no other node can."

      - alert: ZanKVClocksDiffer
        expr: max by (node) (zankv_health_finding{code="clocks-differ"}) > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} finds no majority that agrees on the time"
          action: "Find the wrong clocks and correct them, and start the nodes that are down. zankv_clock_peer_offset_seconds has the differences. A leader whose time is wrong makes keys expire early or late."

      - alert: ZanKVReplicaSilent
        expr: sum by (node) (zankv_health_finding{code="replica-silent"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas on node {{ $labels.node }} don't answer their leaders"
          action: "If the node runs, check the network between the raft ports (12379): it reaches etcd, but not the other nodes."

      - alert: ZanKVReplicaBehind
        expr: sum by (node) (zankv_health_finding{code="replica-behind"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas on node {{ $labels.node }} have been behind for 10 minutes"
          action: "zankv_follower_lag_bytes says whether they catch up. If not, the node's disk or network takes less than is written: zankv_wal_sync_seconds compares the disks."

      - alert: ZanKVReplicaDiffers
        expr: max by (partition, node) (zankv_health_finding{code="replica-differs"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "The replica of {{ $labels.partition }} on node {{ $labels.node }} differs from the others"
          action: "It is rebuilt by itself. Check that node's memory and disk. placedriver ctl partition compared names the key."

      - alert: ZanKVReplicasDisagree
        expr: max by (partition) (zankv_health_finding{code="replicas-disagree"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "The replicas of {{ $labels.partition }} differ, and no majority says which is right"
          action: "Start the replicas that are down. If all are up, choose the right one with placedriver ctl partition compare --keep."

      - alert: ZanKVComparisonOverdue
        expr: max by (partition) (zankv_health_finding{code="comparison-overdue"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The replicas of {{ $labels.partition }} weren't compared for three periods"
          action: "placedriver ctl partition compared says which replica was missing. If none was, raise scrub_bytes_per_second or scrub_seconds."

      - alert: ZanKVReplicaLostHistory
        expr: max by (partition, node) (zankv_health_finding{code="lost-history"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "The replica of {{ $labels.partition }} on node {{ $labels.node }} lost entries that it had confirmed"
          action: "Its disk was replaced, restored or damaged. Keep the other nodes of the partition running: they have what it lost. Then follow the manual on lost and damaged disks."

      - alert: ZanKVCommitsStuck
        expr: max by (partition) (zankv_health_finding{code="commit-stuck"}) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "Partition {{ $labels.partition }} takes writes, but confirms none"
          action: "Its leader has no majority that writes: check the disks and the logs of the nodes that hold it, and the other findings of zankv-cdc doctor."

      - alert: ZanKVApplyStuck
        expr: max by (partition, node) (zankv_health_finding{code="apply-stuck"}) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "The replica of {{ $labels.partition }} on node {{ $labels.node }} applies nothing"
          action: "Its store takes no writes: compare zankv_engine_compaction_pending_bytes and zankv_engine_write_stopped, check the node's disk and log, then restart the node."

      - alert: ZanKVReplicaDamaged
        expr: max by (partition, node) (zankv_health_finding{code="replica-damaged"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "The replica of {{ $labels.partition }} on node {{ $labels.node }} is damaged"
          action: "The node rebuilds it from another replica. Check the node's disk with dmesg and smartctl; the damaged files are kept in the directory damaged of its data_dir."

      - alert: ZanKVRebuildStuck
        expr: max by (partition, node) (zankv_health_finding{code="rebuild-stuck"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "The damaged replica of {{ $labels.partition }} on node {{ $labels.node }} isn't rebuilt"
          action: "GET /health on the node says why: it is the last copy, no other replica leads, or the disk goes bad again and again. The manual on disks has the steps for each case."

      - alert: ZanKVStoreTrouble
        expr: max by (partition, node) (zankv_health_finding{code=~"write-stopped|engine-error"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The store of {{ $labels.partition }} on node {{ $labels.node }} takes no writes, or had an error"
          action: "GET /health on the node says which. Compaction that is behind catches up when less is written; after an error of the disk mend that first, then restart the node."

      - alert: ZanKVNodeStalled
        expr: max by (node) (zankv_health_finding{code="stalled"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node }} has stopped taking part in its partitions"
          action: "The usual cause is a disk that doesn't answer: dmesg and iostat -x on that machine. The other nodes take over what it led. Restart it when its disk is healthy."

      - alert: ZanKVDiskHung
        expr: max by (node) (zankv_health_finding{code="disk-hung"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The disk of node {{ $labels.node }} doesn't answer"
          action: "Other nodes take over where they have a majority. Check dmesg and iostat -x on that machine. The node catches up by itself when the disk answers."

      - alert: ZanKVDiskSlow
        expr: max by (node) (zankv_health_finding{code="disk-slow"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.node }} stalls again and again"
          action: "The node avoids leading. Compare zankv_wal_sync_seconds of the nodes, and give data_dir a faster disk or one of its own."

      - alert: ZanKVNodeSlow
        expr: max by (node, cause) (zankv_node_lag_seconds) > 0 and on (node) zankv_health_finding{code="node-slow"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.cause }} of node {{ $labels.node }} is slow: {{ $value | humanizeDuration }}, against {{ with printf `zankv_node_lag_usual_seconds{node=%q}` $labels.node | query }}{{ . | first | value | humanizeDuration }}{{ end }} on the other nodes"
          action: "placedriver ctl health says what to check, and whether the other nodes lead meanwhile."

      - alert: ZanKVLeaderUnreachable
        expr: max by (node, partition) (zankv_health_finding{code="leader-unreachable"}) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node }} refuses commands of namespace {{ $labels.partition }}: it can't forward them to a leader"
          action: "placedriver ctl health names both nodes and the gRPC port. Open that port in the firewalls between them."

      - alert: ZanKVPortBlocked
        expr: max by (node) (zankv_health_finding{code="port-blocked"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} runs, but another node can't reach its gRPC or HTTP port"
          action: "placedriver ctl health names both nodes and the port. Open that port in the firewalls between them."

      - alert: ZanKVLineCut
        expr: max by (node) (zankv_health_finding{code="line-cut"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} answers only some of the other nodes"
          action: "A node that reaches both ends leads meanwhile, so don't stop one. placedriver ctl health names the line."

      - alert: ZanKVLeaderDisplaced
        expr: max by (partition) (zankv_health_finding{code="leader-displaced"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Leaders of {{ $labels.partition }} are outside the data centres in its leader_dcs"
          action: "Clients in those data centres wait for another site. placedriver ctl health says why."

      - alert: ZanKVRetentionCut
        expr: max by (node) (zankv_health_finding{code="retention-cut"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "The log of node {{ $labels.node }} drops entries for lack of space"
          action: "Consumers may lose their position. Free space or enlarge the disk, or lower wal_max_disk_bytes."

      - alert: ZanKVLogDamaged
        expr: max by (node) (zankv_health_finding{code="log-damaged"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "An old part of the log of node {{ $labels.node }} is damaged"
          action: "Check the disk of data_dir (dmesg). The stores aren't affected, and consumers read from other replicas."

      - alert: ZanKVDiskFull
        expr: max by (node) (zankv_health_finding{code="disk-full"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "The disk of node {{ $labels.node }} is full"
          action: "Clients can read and delete on this node, but not write, and the others fill up as fast. Enlarge the disk or remove what isn't ZanKV's; never delete files in data_dir."

      - alert: ZanKVDiskLow
        expr: max by (node) (zankv_health_finding{code="disk-low"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.node }} has little space left"
          action: "zankv_disk_free_bytes shows how fast it goes. Enlarge the disk, add nodes for new namespaces, or let the log keep less: wal_max_disk_bytes, wal_consumer_bytes. disk_reserve_bytes says when to warn."

      - alert: ZanKVDiskReads
        expr: max by (node) (zankv_health_finding{code="disk-reads"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Reads from the disk limit node {{ $labels.node }}"
          action: "Give the node more memory, give its disk more IOPS, or add nodes."

      - alert: ZanKVDiskSaturated
        expr: max by (node) (zankv_health_finding{code="disk-saturated"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.node }} is at a limit, so its heaviest clients are slowed down"
          action: "GET /health names the limit: the disk's operations or bytes, or a setting. Raise it, or add nodes."

      - alert: ZanKVClientMemory
        expr: max by (node) (zankv_health_finding{code="client-memory"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} refuses clients for lack of memory"
          action: "Raise memory_bytes, or send smaller pipelines. The node's log names the closed connections, and tot-mem in CLIENT LIST shows the large ones."

      - alert: ZanKVCommandPanic
        expr: max by (node) (zankv_health_finding{code="command-panic"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} has recovered from a bug in a command"
          action: "GET /health names the command. Report the bug with the stack that follows 'recovered from a panic' in the node's log. The node needs no restart."

      - alert: ZanKVManyClients
        expr: max by (node, partition) (zankv_health_finding{code="many-clients"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Namespace {{ $labels.partition }} will soon get no more connections to node {{ $labels.node }}"
          action: "Look for a leak with CLIENT LIST on the shared port, and end it with CLIENT KILL. Otherwise raise the limit that GET /health names."

      - alert: ZanKVClientsRefused
        expr: max by (node, partition) (zankv_health_finding{code="clients-refused"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} refuses clients of namespace {{ $labels.partition }}"
          action: "GET /health and zankv_refusals_total name the limit. The manual's limits.md has the remedy for each."

      - alert: ZanKVEtcdFull
        expr: max by (code) (zankv_health_finding{code="etcd-full"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "etcd takes no more writes, or is about to"
          action: "Data is served meanwhile, but no node can start, and changefeeds don't save their progress. Compact etcd, defragment it (etcdctl defrag), then etcdctl alarm disarm."

      - alert: ZanKVEtcdLow
        expr: max by (code) (zankv_health_finding{code="etcd-low"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "etcd has used up most of its quota"
          action: "Compact etcd and defragment it (etcdctl defrag), check that it compacts by itself (--auto-compaction-retention), or raise --quota-backend-bytes."

      - alert: ZanKVEtcdMemberDown
        expr: max by (code) (zankv_health_finding{code="etcd-member-down"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A member of etcd is down"
          action: "zankv etcd members names it. Start it. If it has lost its disk, run zankv etcd replace first."

      - alert: ZanKVSlowCommand
        expr: max by (partition) (zankv_health_finding{code="slow-command"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Long commands hold up the writes to {{ $labels.partition }}"
          action: "SLOWLOG GET shows the command and its client. Let it handle fewer elements at a time."

      - alert: ZanKVEtcdUnasked
        expr: max by (code) (zankv_health_finding{code="etcd-unasked"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "etcd hides its size or its alarms from ZanKV's user"
          action: "Upgrade etcd to 3.5.32, 3.6.12 or later, or watch its size and alarms yourself."

      - alert: ZanKVBackupOverdue
        expr: max by (partition) (zankv_health_finding{code="backup-overdue"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "The regular backup of namespace {{ $labels.partition }} hasn't succeeded for too long"
          action: "Read the backup's log, and run it again."

      - alert: ZanKVRestoreUnfinished
        expr: max by (partition) (zankv_health_finding{code="restore-unfinished"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A restore into namespace {{ $labels.partition }} hasn't finished, so keys may be missing"
          action: "If restore isn't running, repeat its command. Backups are refused until it ends."

      - alert: ZanKVFullSyncUnfinished
        expr: max by (partition) (zankv_health_finding{code="full-sync-unfinished"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A full sync into namespace {{ $labels.partition }} hasn't finished, so its data is inconsistent"
          action: "Let the link finish it. If its source is lost, zankv-repair fullsync shows the way back."

      - alert: ZanKVImportStuck
        expr: max by (partition) (zankv_health_finding{code="import-stuck"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The import of namespace {{ $labels.partition }} from Redis makes no progress"
          action: "zankv-cdc doctor gives the reason, and the importer's machine."

      - alert: ZanKVImportOpen
        expr: max by (partition) (zankv_health_finding{code="importing"}) > 0
        for: 7d
        labels:
          severity: warning
        annotations:
          summary: "Namespace {{ $labels.partition }} has followed Redis for a week, and refuses clients' writes"
          action: "End the import with zankv-cdc import --cutover or --abort."

      - alert: ZanKVEtcdAway
        expr: max by (instance) (zankv_health_finding{code="etcd-away"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} can't reach etcd"
          action: "Data is served meanwhile. Namespaces can't be created, changefeeds don't save their progress, and what moves between nodes waits. Start etcd, or repair the network to it."
