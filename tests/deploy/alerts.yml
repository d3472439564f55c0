# A bad day for each alert of deploy/prometheus: promtool test rules tests/deploy/alerts.yml
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 15s
tests:
- name: one of three nodes is killed after two minutes
  interval: 15s
  input_series:
  - {series: 'up{job="resp-kv", instance="a"}', values: 1x60}
  - {series: 'up{job="resp-kv", instance="b"}', values: 1x8 0x52}
  - {series: 'resp_kv_member_state{address="b", state="down", instance="a"}', values: _x8 1x52}
  - {series: 'resp_kv_slots_unserved{instance="a"}', values: 0x60}
  alert_rule_test:
  - {alertname: RespKvNodeGone, eval_time: 3m, exp_alerts: []}
  - alertname: RespKvNodeGone
    eval_time: 4m
    exp_alerts:
    - exp_labels: {severity: warning, job: resp-kv, instance: b}
      exp_annotations:
        summary: b does not answer
        description: "With three copies of each key clients notice nothing. Start it again: systemctl start resp-kv"
  - {alertname: RespKvMemberDown, eval_time: 11m, exp_alerts: []}
  - alertname: RespKvMemberDown
    eval_time: 13m
    exp_alerts:
    - exp_labels: {severity: warning, address: b}
      exp_annotations:
        summary: b has been down for ten minutes
        description: "Every key that it holds has one copy less. If it does not come back, resp-kv status prints the command that removes it."
  - {alertname: RespKvKeysUnserved, eval_time: 13m, exp_alerts: []}

- name: everything else goes wrong
  interval: 15s
  input_series:
  - {series: 'resp_kv_slots_unserved{instance="a"}', values: 16384x60}
  - {series: 'resp_kv_halted{instance="a"}', values: 1x60}
  - {series: 'resp_kv_partitions_held_up{instance="a"}', values: 256x60}
  - {series: 'resp_kv_engine_lost_ranges{instance="a"}', values: 1x60}
  - {series: 'resp_kv_engine_damage_found_total{instance="a"}', values: 0x10 1x50}
  - {series: 'resp_kv_copies{instance="a"}', values: 1x60}
  - {series: 'resp_kv_copies_wanted{instance="a"}', values: 3x60}
  - {series: 'resp_kv_writes_refused{instance="a"}', values: 1x60}
  - {series: 'resp_kv_disk_failed{instance="a", cause="a read has waited for the disk"}', values: 1x60}
  - {series: 'resp_kv_member_disk_hangs{instance="a", address="b"}', values: 1x60}
  - {series: 'resp_kv_sync_seconds_sum{instance="a"}', values: 0+15x80}
  - {series: 'resp_kv_sync_seconds_count{instance="a"}', values: 0+75x80}
  - {series: 'resp_kv_disk_free_bytes{instance="a"}', values: 10x60}
  - {series: 'resp_kv_disk_total_bytes{instance="a"}', values: 100x60}
  - {series: 'resp_kv_loop_cpu_seconds_total{instance="a"}', values: 0+13.5x80}
  - {series: 'resp_kv_clock_correction_seconds{instance="a"}', values: -90x60}
  - {series: 'resp_kv_eviction_warning{instance="a"}', values: 1x60}
  - {series: 'resp_kv_hints_oldest_seconds{instance="a", address="b"}', values: 7300x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="RespKvBusy"}', value: 1}
    - {labels: '{alertname="RespKvClockWrong"}', value: 1}
    - {labels: '{alertname="RespKvDamageFound"}', value: 1}
    - {labels: '{alertname="RespKvDataLost"}', value: 1}
    - {labels: '{alertname="RespKvDiskFailed"}', value: 1}
    - {labels: '{alertname="RespKvDiskHangs"}', value: 1}
    - {labels: '{alertname="RespKvDiskNearlyFull"}', value: 1}
    - {labels: '{alertname="RespKvDiskSlow"}', value: 1}
    - {labels: '{alertname="RespKvEvictionWarning"}', value: 1}
    - {labels: '{alertname="RespKvHintsGrowOld"}', value: 1}
    - {labels: '{alertname="RespKvKeysUnserved"}', value: 1}
    - {labels: '{alertname="RespKvNodeHalted"}', value: 1}
    - {labels: '{alertname="RespKvTooFewCopies"}', value: 1}
    - {labels: '{alertname="RespKvWaitsForReplica"}', value: 1}
    - {labels: '{alertname="RespKvWritesRefused"}', value: 1}

- name: a certificate has 14 days and five minutes left, and is renewed after ten minutes
  interval: 1m
  input_series:
  - series: 'resp_kv_tls_certificate_expiry_timestamp_seconds{instance="a", directive="tls-cert-file"}'
    values: 1209900x10 9000000x10
  alert_rule_test:
  - {alertname: RespKvCertificateExpires, eval_time: 4m, exp_alerts: []}
  - alertname: RespKvCertificateExpires
    eval_time: 6m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a, directive: tls-cert-file}
      exp_annotations:
        summary: A certificate in the tls-cert-file of a has less than 14 days left
        description: "New TLS connections fail once it has expired. Renew it, and send the node SIGHUP."
  - {alertname: RespKvCertificateExpires, eval_time: 12m, exp_alerts: []}
