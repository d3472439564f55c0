# What somebody should know of, and what to do: docs/troubleshoot.md.
groups:
- name: resp-kv
  rules:
  - alert: RespKvNodeGone
    expr: up{job="resp-kv"} == 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} does not answer"
      description: "With three copies of each key clients notice nothing. Start it again: systemctl start resp-kv"
  - alert: RespKvKeysUnserved
    expr: max(resp_kv_slots_unserved) > 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "{{ $value }} of 16384 slots are not served"
      description: "Too few replicas are up for the consistency that is configured. Start the nodes that are down."
  - alert: RespKvNodeHalted
    expr: resp_kv_halted == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has halted after a broken invariant"
      description: "It serves no keys, and the other nodes go on without it. Keep its log for a bug report, and restart it."
  - alert: RespKvWaitsForReplica
    expr: resp_kv_partitions_held_up > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} may have lost writes, and waits for a node that is down"
      description: "It counts for no quorum meanwhile. Start the other node, or give up what only that has: resp-kv repair --accept-loss"
  - alert: RespKvMemberDown
    expr: max by (address) (resp_kv_member_state{state="down"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.address }} has been down for ten minutes"
      description: "Every key that it holds has one copy less. If it does not come back, resp-kv status prints the command that removes it."
  - alert: RespKvTooFewCopies
    expr: min(resp_kv_copies) < max(resp_kv_copies_wanted)
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Some keys have only {{ $value }} separate copies, fewer than the replication factor"
      description: "Nodes share a machine or a node-server, machines are missing, or copies are still being made. resp-kv status says which."
  - alert: RespKvWritesRefused
    expr: resp_kv_writes_refused == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} takes no writes: its disk is full or broken"
      description: "Its log says which. On a full disk deletes still work, and writes resume by themselves when there is space."
  - alert: RespKvDataLost
    expr: resp_kv_engine_lost_ranges > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has lost records to a damaged block, and cannot get them back"
      description: "`resp-kv status` names the range, and says why no other replica supplies it."
  - alert: RespKvDamageFound
    expr: increase(resp_kv_engine_damage_found_total[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has found damage in its data"
      description: "A member mends it from the other replicas. Check its disk and its memory."
  - alert: RespKvDiskFailed
    expr: resp_kv_disk_failed == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has a bad disk: {{ $labels.cause }}"
      description: "In a cluster the other nodes do its work. It returns by itself when the disk does, but needs a restart after a failed fsync."
  - alert: RespKvDiskHangs
    expr: max by (address) (resp_kv_member_disk_hangs) == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.address }} has a bad disk: it waits for the disk, and answers nothing"
      description: "The other nodes do its work. It returns by itself when the disk does."
  - alert: RespKvDiskSlow
    expr: rate(resp_kv_sync_seconds_sum[5m]) / rate(resp_kv_sync_seconds_count[5m]) > 0.05
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "A sync at {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
      description: "Writes wait that long, unless a majority of the replicas is quicker. Its volume may be throttled."
  - alert: RespKvDiskNearlyFull
    expr: resp_kv_disk_free_bytes / resp_kv_disk_total_bytes < 0.15
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left"
      description: "Compaction needs room, too. Add a node or a larger disk."
  - alert: RespKvEvictionWarning
    expr: resp_kv_eviction_warning == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Eviction at {{ $labels.instance }} needs attention"
      description: "resp-kv status says what is wrong with its cache."
  - alert: RespKvBusy
    expr: rate(resp_kv_loop_cpu_seconds_total[5m]) > 0.85
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The thread of {{ $labels.instance }} that serves clients is busy {{ $value | humanizePercentage }} of the time"
      description: "Latency rises from here on. Add a node."
  - alert: RespKvClockWrong
    expr: abs(resp_kv_clock_correction_seconds) > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
      description: "The node goes by the majority's time meanwhile. See to its NTP."
  - alert: RespKvHintsGrowOld
    expr: max by (instance, address) (resp_kv_hints_oldest_seconds) > 7200
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has kept writes for {{ $labels.address }} for two hours"
      description: "After hint-window they are dropped, and comparing all copies takes longer."
  - alert: RespKvCertificateExpires
    expr: resp_kv_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
    labels: {severity: warning}
    annotations:
      summary: "A certificate in the {{ $labels.directive }} of {{ $labels.instance }} has less than 14 days left"
      description: "New TLS connections fail once it has expired. Renew it, and send the node SIGHUP."
