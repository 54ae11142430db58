# Alerts on changefeeds, for Prometheus: rule_files: [zankv-cdc.rules.yml]. They go by what every data node has at /metrics.
#
# What concerns one partition is exported by the node that runs it, what concerns a whole changefeed by every node alike: hence the max over nodes.
# `zankv-cdc changefeed query -c ID` and `zankv-cdc doctor` say in words what is wrong; each alert says where to begin.
groups:
  - name: zankv-changefeeds
    rules:
      - alert: ZanKVChangefeedFailed
        expr: max by (changefeed) (zankv_changefeed_partitions{state="failed"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}: {{ $value }} partitions have failed and rest"
          action: "zankv-cdc changefeed query -c {{ $labels.changefeed }} names the cause and what to do about it; when that is done: zankv-cdc changefeed resume -c {{ $labels.changefeed }}. Its position in the log is kept for the time in zankv_cdc_consumer_left_seconds."

      - alert: ZanKVChangefeedPlaceAtRisk
        expr: max by (changefeed, partition) (zankv_changefeed_trouble{code="place-at-risk"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}, partition {{ $labels.partition }}, is about to lose its position in the log"
          action: "Its sink takes less than is written. Give the log more space (wal_max_disk_bytes) or write less meanwhile, and find what holds it back: zankv-cdc doctor. If the position is lost it continues from an archive, else from a snapshot of the state: consumers get the state, but not every change in between."

      - alert: ZanKVConsumerPlaceAtRisk
        expr: max by (partition, consumer) (zankv_cdc_consumer_lag_bytes > 4 * zankv_cdc_consumer_headroom_bytes) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Consumer {{ $labels.consumer }} of partition {{ $labels.partition }} is about to lose its position in the log"
          action: "A paused changefeed, or another consumer that doesn't read: resume it (zankv-cdc changefeed resume), give the log more space (wal_max_disk_bytes), or, if nobody needs it any more, take it away: zankv-cdc consumers list, remove."

      - alert: ZanKVConsumerTimeRunsOut
        expr: min by (partition, consumer) ((zankv_cdc_consumer_left_seconds > 0) < zankv_cdc_consumer_lag_seconds) < 21600
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Consumer {{ $labels.consumer }} of partition {{ $labels.partition }} loses its position in {{ $value | humanizeDuration }} unless it reads"
          action: "It has used up half of its time, at the present rate of writes. zankv-cdc doctor says what holds it back. Get it running, write less, or give the log more space (wal_max_disk_bytes) or time (wal_consumer_seconds)."

      - alert: ZanKVChangefeedGap
        expr: max by (changefeed) (zankv_changefeed_gaps) > 0
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }} has lost changes in {{ $value }} partitions"
          action: "zankv-cdc changefeed query -c {{ $labels.changefeed }} names the positions and times. For an archive, take a backup. Otherwise tell the sink's readers, and run zankv-cdc changefeed accept-gap."

      - alert: ZanKVChangefeedPlaceLost
        expr: max by (changefeed, partition) (increase(zankv_changefeed_snapshots_total[15m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}, partition {{ $labels.partition }}, lost its position in the log and continues from a snapshot"
          action: "The sink is right again when the snapshot ends, but the changes in between aren't in it one by one; the stream says from where to where (snapshot-begin). To have more room: wal_max_disk_bytes, wal_consumer_seconds, or a file:// changefeed as archive."

      - alert: ZanKVChangefeedNoOwner
        expr: max by (changefeed) (zankv_changefeed_partitions_unowned) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}: nobody runs {{ $value }} of its partitions"
          action: "See that data nodes are up, reach etcd, and that run_changefeeds isn't false on all of them. A dead owner's partitions are free after 5 s."

      - alert: ZanKVChangefeedFarBehind
        expr: max by (changefeed, partition) (zankv_changefeed_checkpoint_lag_seconds) > 600
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}, partition {{ $labels.partition }}, is {{ $value | humanizeDuration }} behind"
          action: "zankv-cdc changefeed query -c {{ $labels.changefeed }} says whether it catches up (ETA) and what holds it back; zankv_changefeed_headroom_bytes how much room is left before its position is lost."

      - alert: ZanKVChangefeedBehind
        expr: max by (changefeed, partition) (zankv_changefeed_checkpoint_lag_seconds) > 60
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}, partition {{ $labels.partition }}, is {{ $value | humanizeDuration }} behind"
          action: "zankv-cdc doctor names the stage: reading the log, encoding, the sink, the broker, a quota. A feed that was just created or resumed catches up by itself: check its ETA."

      - alert: ZanKVChangefeedStuck
        expr: >-
          max by (changefeed, partition) (changes(zankv_changefeed_checkpoint_index[5m])) == 0
          and on (changefeed, partition) max by (changefeed, partition) (zankv_changefeed_checkpoint_lag_seconds) > 30
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}, partition {{ $labels.partition }}: the checkpoint hasn't moved for 5 minutes, although there is more"
          action: "The sink acknowledges nothing. zankv-cdc changefeed query -c {{ $labels.changefeed }} shows what it runs into; if it shows nothing, check the sink, and the log of the owner."

      - alert: ZanKVChangefeedWarning
        expr: max by (changefeed) (zankv_changefeed_partitions{state="warning"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}: {{ $value }} partitions have run into something for 10 minutes"
          action: "zankv-cdc changefeed query -c {{ $labels.changefeed }} says what, and what to do."

      - alert: ZanKVChangefeedRetries
        expr: sum by (changefeed) (increase(zankv_changefeed_retries_total[10m])) > 20
        labels:
          severity: warning
        annotations:
          summary: "Changefeed {{ $labels.changefeed }} began anew {{ $value | humanize }} times within 10 minutes"
          action: "The sink or the network to it comes and goes. zankv-cdc changefeed query -c {{ $labels.changefeed }} shows the last failure."

      - alert: ZanKVChangefeedThrottled
        expr: max by (changefeed, partition) (rate(zankv_changefeed_throttled_seconds_total[5m])) > 0.3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Changefeed {{ $labels.changefeed }}, partition {{ $labels.partition }}, is throttled by the broker {{ $value | humanizePercentage }} of the time"
          action: "Raise the broker's quota of this client: producer_byte_rate, consumer_byte_rate, request_percentage."

      - alert: ZanKVChangefeedMemoryFull
        expr: zankv_changefeed_memory_used_bytes / zankv_changefeed_memory_bytes > 0.95
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.instance }} has used up the memory for changefeeds for 5 minutes"
          action: "A slow sink holds it, and all changefeeds of the node wait. zankv_changefeed_buffered_bytes shows which; mend that sink, pause that changefeed, or raise changefeed_memory_bytes."

      - alert: ZanKVChangefeedMemoryOver
        expr: sum by (instance) (zankv_changefeed_buffered_bytes) > on (instance) 1.1 * zankv_changefeed_memory_bytes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.instance }} holds more for changefeeds than it may"
          action: "This is a fault of ZanKV: report it, with /stats of the node. Until then pause the changefeed that holds most (zankv_changefeed_buffered_bytes)."

      - alert: ZanKVConsumerPlaceLost
        expr: max by (partition, consumer) (zankv_cdc_consumer_lost) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Consumer {{ $labels.consumer }} of partition {{ $labels.partition }} lost its position in the log of the leader"
          action: "Another replica may still have it: a reader finds out by itself. A consumer that is gone for good holds nothing back, but should be removed: zankv-cdc consumers list shows them."
