# Prometheus alerting rules for both Vivarium and Apache ZooKeeper. Validate them with `promtool check rules`.
# docs/reference/metrics.md describes the metrics, and docs/operations/troubleshooting.md describes how to respond.
groups:
  - name: zookeeper
    rules:
      - alert: ZooKeeperDown
        expr: up{job="zookeeper"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not responding"

      - alert: ZooKeeperWithoutLeader
        expr: count by (job) (quorum_size) unless count by (job) (leader_uptime)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has no leader, so writes are unavailable"

      - alert: ZooKeeperFollowerMissing
        expr: quorum_size - 1 - synced_followers + synced_non_voting_followers > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The leader {{ $labels.instance }} is missing {{ $value }} voting members; another failure may lose the quorum"

      - alert: ZooKeeperFrequentElections
        expr: increase(looking_count[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} started {{ $value | humanize }} leader elections in 30 minutes"

      - alert: ZooKeeperSlowDisk
        expr: fsynctime{quantile="0.5"} > 100
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Median fsync latency on {{ $labels.instance }} is {{ $value }} ms"

      - alert: ZooKeeperSlowWrites
        expr: updatelatency{quantile="0.99"} > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "99th percentile write latency on {{ $labels.instance }} is {{ $value }} ms"

      - alert: ZooKeeperRequestBacklog
        expr: outstanding_requests > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} requests are outstanding on {{ $labels.instance }}"

      - alert: ZooKeeperSessionsExpire
        expr: rate(stale_sessions_expired[5m]) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} sessions per second are expiring on {{ $labels.instance }}"

      - alert: ZooKeeperRefusesConnections
        expr: increase(connection_rejected[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting clients because a connection limit was reached"

      - alert: ZooKeeperFewFileDescriptors
        expr: open_file_descriptor_count / max_file_descriptor_count > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"

      - alert: ZooKeeperDigestMismatch
        expr: increase(digest_mismatches_count[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "Digest mismatch: the data tree on {{ $labels.instance }} differs from the leader's"

      - alert: ZooKeeperDigestAlarm
        expr: digest_alarm > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has an unresolved digest mismatch and has suspended purging; run vivarium doctor"

      - alert: ZooKeeperQuarantined
        expr: digest_quarantined > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has stopped serving because its data has diverged; run vivarium repair on it"

      - alert: ZooKeeperMemberRepaired
        expr: repair_attempts > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found corrupt files and moved them to quarantine; check its disk"

      - alert: ZooKeeperRepairStalled
        expr: repair_in_progress + join_in_progress > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has not copied the data from a leader and cannot vote; see docs/operations/repair.md"

      - alert: ZooKeeperArchiveFails
        expr: increase(archive_error_count[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its archive.folder; check its log for the cause"

      # Also fires without any error: on a member that has no quorum, lags behind its leader, or waits for a hung mount.
      # Keep the threshold well above archive.interval.
      - alert: ZooKeeperArchiveStale
        expr: archive_age / 1000 > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.instance }} may lack the writes of the last {{ $value | humanizeDuration }}"
