# Alert rules for Prometheus, for Vivarium and Apache ZooKeeper servers alike; `promtool check rules` reads them.
# Their metrics are explained in docs/metrics.md, what to do about each in docs/troubleshooting.md.
groups:
  - name: zookeeper
    rules:
      - alert: ZooKeeperDown
        expr: up{job="zookeeper"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"

      - alert: ZooKeeperWithoutLeader
        expr: count by (job) (quorum_size) unless count by (job) (leader_uptime)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No server of {{ $labels.job }} leads: nobody can write"

      - alert: ZooKeeperFollowerMissing
        expr: quorum_size - 1 - synced_followers + synced_non_voting_followers > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The leader {{ $labels.instance }} lacks {{ $value }} voters; the next loss may stop writes"

      - alert: ZooKeeperElectsTooOften
        expr: increase(looking_count[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has looked for a leader {{ $value | humanize }} times in half an hour"

      - alert: ZooKeeperSlowDisk
        expr: fsynctime{quantile="0.5"} > 100
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Every write on {{ $labels.instance }} waits {{ $value }} ms for the disk of the log"

      - alert: ZooKeeperSlowWrites
        expr: updatelatency{quantile="0.99"} > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "One in a hundred writes on {{ $labels.instance }} takes over {{ $value }} ms"

      - alert: ZooKeeperRequestsPileUp
        expr: outstanding_requests > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} requests wait on {{ $labels.instance }}"

      - alert: ZooKeeperSessionsExpire
        expr: rate(stale_sessions_expired[5m]) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} sessions a second expire on {{ $labels.instance }}"

      - alert: ZooKeeperRefusesConnections
        expr: increase(connection_rejected[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses clients: a limit on connections is reached"

      - alert: ZooKeeperFewFileDescriptors
        expr: open_file_descriptor_count / max_file_descriptor_count > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its files and sockets"

      - alert: ZooKeeperTreesDiffer
        expr: increase(digest_mismatches_count[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "The data of {{ $labels.instance }} is not what its leader says it should be"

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
          summary: "{{ $labels.instance }} has stopped serving because its data is wrong; run vivarium repair on it"

      - alert: ZooKeeperMemberRepaired
        expr: repair_attempts > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found damaged files and moved them to quarantine; check its disk"

      - alert: ZooKeeperRepairStalled
        expr: repair_in_progress + join_in_progress > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has not copied the data from a leader and cannot vote; see docs/repair.md"

      - alert: ZooKeeperArchiveFails
        expr: increase(archive_error_count[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its archive.folder; its log says why"

      # Also fires without any error: on a member that has no quorum, lags behind its leader, or waits for a hung mount.
      # Keep the threshold well above archive.interval.
      - alert: ZooKeeperArchiveStale
        expr: archive_age / 1000 > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.instance }} may lack the writes of the last {{ $value | humanizeDuration }}"
