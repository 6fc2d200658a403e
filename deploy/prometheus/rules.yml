# Each alert has a line in deploy/RUNBOOK.md. "job" stands for one cluster.
#
# An alert must not resolve because its source can no longer be scraped. So the last part of its expression keeps
# it firing while that node, or the whole cluster, is silent. Its value is then 1, so no summary shows a value.
groups:
  - name: quorate
    rules:
      # Requests for keys, without probes and operators' calls. "other" includes those shed before routing.
      - record: instance_code:quorate_requests:rate5m
        labels: {via: http}
        expr: sum by (job, instance, code) (rate(quorate_http_requests_total{op=~"other|get|head|put|delete|list|multi_get|batch|counter"}[5m]))
      - record: instance_code:quorate_requests:rate5m
        labels: {via: frames}
        expr: sum by (job, instance, code) (rate(quorate_frames_requests_total[5m]))
      - record: instance_code:quorate_requests:rate5m
        labels: {via: redis}
        expr: sum by (job, instance, code) (rate(quorate_redis_requests_total{op!="other"}[5m]))

      # Service discovery drops the target of a node that has gone, so "up == 0" is not enough. A node is expected
      # for an hour after that, and a cluster for a day. Each alert compares these with "up" itself: a failed
      # scrape may be stored between the evaluations of two rules.
      - record: instance:quorate_expected:bool
        expr: group by (job, instance) (last_over_time(up{job=~"quorate.*"}[1h]))
      - record: job:quorate_expected:bool
        expr: group by (job) (last_over_time(up{job=~"quorate.*"}[1d]))

      - alert: QuorateClusterUnreachable
        expr: |
          job:quorate_expected:bool unless on (job) up == 1
          or (absent(up{job=~"quorate.*"}) unless on () job:quorate_expected:bool)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus can scrape no node of {{ or $labels.job \"quorate\" }}."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quorateclusterunreachable

      - alert: QuorateNodeUnreachable
        expr: up{job=~"quorate.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratenodeunreachable

      - alert: QuorateNodeDown
        expr: |
          max by (job) (quorate_members_down) > 0
          or group by (job) (ALERTS{alertname="QuorateNodeDown",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node of {{ $labels.job }} is down."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratenodedown

      - alert: QuorateNodeNotReady
        expr: |
          quorate_ready == 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateNodeNotReady",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs but is not ready."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratenodenotready

      - alert: QuoratePartitionsBelowQuorum
        expr: |
          max by (job) (sum by (job, instance) (quorate_partitions{state=~"below_quorum|lost"})) > 0
          or group by (job) (ALERTS{alertname="QuoratePartitionsBelowQuorum",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions of {{ $labels.job }} have no quorum, as at least one node sees it."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratepartitionsbelowquorum

      - alert: QuorateNoRaftLeader
        expr: |
          max by (job) (quorate_raft_is_leader) == 0
          or group by (job) (ALERTS{alertname="QuorateNoRaftLeader",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no Raft leader."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratenoraftleader

      - alert: QuorateFrequentElections
        expr: |
          sum by (job) (increase(quorate_raft_became_leader_total[30m])) > 5
          or group by (job) (ALERTS{alertname="QuorateFrequentElections",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        labels: {severity: warning}
        annotations:
          summary: "The Raft leader of {{ $labels.job }} keeps changing."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratefrequentelections

      - alert: QuorateNoPrimary
        expr: |
          min by (job) (quorate_strong_partitions_inactive) > 0
          or group by (job) (ALERTS{alertname="QuorateNoPrimary",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Strong partitions of {{ $labels.job }} have no active primary."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratenoprimary

      - alert: QuorateRequestsFailing
        expr: |
          sum by (job) (instance_code:quorate_requests:rate5m{code=~"overloaded|quorum_unavailable|primary_unavailable|read_quorum_timeout|write_quorum_timeout|replica_failure|primary_changed|insufficient_storage|clock_skew|internal"})
            / sum by (job) (instance_code:quorate_requests:rate5m) > 0.01
          or group by (job) (ALERTS{alertname="QuorateRequestsFailing",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than 1 % of the requests to {{ $labels.job }} fail."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoraterequestsfailing

      - alert: QuorateSlowRequests
        expr: |
          quorate_foreground_p99_seconds > 0.25
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateSlowRequests",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency at {{ $labels.instance }} is above 250 ms."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quorateslowrequests

      - alert: QuorateHotKeyThrottled
        expr: |
          rate(quorate_hot_key_relieved_total{by="throttled"}[5m]) > 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateHotKeyThrottled",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses writes of a hot key."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratehotkeythrottled

      - alert: QuorateDiskFull
        expr: |
          quorate_disk_full == 1
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateDiskFull",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses new values for lack of space."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratediskfull

      - alert: QuorateDiskFilling
        expr: |
          predict_linear(quorate_disk_free_bytes[6h], 24 * 3600) < quorate_disk_reserve_bytes
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateDiskFilling",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratediskfilling

      - alert: QuorateHintsOverflow
        expr: |
          increase(quorate_hints_dropped_total[15m]) + increase(quorate_hints_refused_total[15m]) > 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateHintsOverflow",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot keep all hints for a node that is away."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratehintsoverflow

      - alert: QuorateRepairBehind
        expr: |
          min_over_time(quorate_repair_debt_keys[1h]) > 0 and quorate_repair_behind_seconds > 3600
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateRepairBehind",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        labels: {severity: warning}
        annotations:
          summary: "Replicas at {{ $labels.instance }} have differed for an hour."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoraterepairbehind

      - alert: QuorateTaskStalled
        expr: |
          quorate_task_still_seconds > 900
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateTaskStalled",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        labels: {severity: warning}
        annotations:
          summary: >-
            The task {{ $labels.task }} at {{ $labels.instance }} has made no progress for 15 minutes.
            {{- with printf "quorate_task_waiting{instance=%q,task=%q}" $labels.instance $labels.task | query }}
            It waits for {{ . | first | label "waits_for" }}.{{ end }}
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratetaskstalled

      - alert: QuorateNodeNotRemoved
        expr: |
          max by (job) (quorate_partitions_absent) > 0
          or group by (job) (ALERTS{alertname="QuorateNodeNotRemoved",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Partitions of {{ $labels.job }} still wait for a lost node."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratenodenotremoved

      - alert: QuorateDataDamaged
        expr: |
          increase(quorate_damaged_records_total[1h]) + increase(quorate_strong_rebuilds_total[1h]) > 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateDataDamaged",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged data and is repairing it."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratedatadamaged

      - alert: QuorateRecordsLost
        expr: |
          quorate_lost_records > 0 or increase(quorate_mended_short_total[1h]) > 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateRecordsLost",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        labels: {severity: critical}
        annotations:
          summary: "Several replicas of a key at {{ $labels.instance }} are damaged."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoraterecordslost

      - alert: QuoratePossibleLoss
        expr: |
          delta(quorate_partitions_possible_loss[1h]) > 0 or delta(quorate_strong_partitions_possible_loss[1h]) > 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuoratePossibleLoss",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that an operator has given up data."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratepossibleloss

      - alert: QuorateClockWrong
        expr: |
          abs(quorate_clock_ahead_seconds) > 0.5
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateClockWrong",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by more than 0.5 s."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quorateclockwrong

      - alert: QuorateCertificateExpiring
        expr: |
          quorate_trust_certificate_expiring == 1
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateCertificateExpiring",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 30 days."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratecertificateexpiring

      - alert: QuorateTrustFilesUnusable
        expr: |
          quorate_trust_reload_failing == 1
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateTrustFilesUnusable",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use the files in its trust directory."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratetrustfilesunusable

      - alert: QuorateTokenExpiring
        expr: |
          min by (job, who) (quorate_access_token_expiry_seconds) > 0 < 7 * 86400
          or group by (job, who) (ALERTS{alertname="QuorateTokenExpiring",alertstate="firing"}
            and on (job) job:quorate_expected:bool unless on (job) up == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.who }} of {{ $labels.job }} expires within a week."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quoratetokenexpiring

      - alert: QuorateForeignCluster
        expr: |
          quorate_foreign_clusters > 0
          or group without (alertname, alertstate, severity) (ALERTS{alertname="QuorateForeignCluster",alertstate="firing"}
            and on (job, instance) instance:quorate_expected:bool unless on (job, instance) up == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is in contact with another cluster."
          runbook_url: https://github.com/quoratedb/quorate/blob/main/deploy/RUNBOOK.md#quorateforeigncluster
