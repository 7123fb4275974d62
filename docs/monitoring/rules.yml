# Prometheus rules for what needs a person. Each says "runbook": its page in docs/runbooks/.
#
# Every rule judges one replica by that replica's own metrics. So the rules work for who sees only their own replica,
# and where several are scraped, what a liar reports silences no alarm of another.
groups:
  - name: loyalkv
    rules:
      - alert: LoyalNoQuorum
        expr: max without (reason, hinders) (loyal_reason{job="loyalkv", reason=~"links|quorum"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} works with no quorum: no write commits there"
          runbook: no-quorum.md

      - alert: LoyalNoCommit
        expr: >-
          max without (reason, hinders) (loyal_reason{job="loyalkv", reason="stalled"})
          unless ignoring (reason, hinders) loyal_reason{job="loyalkv", reason="links"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches a quorum, requests wait, and nothing commits"
          runbook: no-commit.md

      - alert: LoyalReplicaDown
        expr: up{job="loyalkv"} == 0 or absent(up{job="loyalkv"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.instance "the replica" }} does not answer Prometheus'
          runbook: replica-down.md

      # A replica that works with no quorum cannot tell who is missing.
      - alert: LoyalPeerMissing
        expr: >-
          loyal_peer_working{job="loyalkv"} == 0
          and ignoring (peer) max without (peer) (loyal_peer_working{job="loyalkv"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} works without replica {{ $labels.peer }}: one fault fewer is tolerated"
          runbook: peer-missing.md

      - alert: LoyalTakesNoPart
        expr: >-
          max without (reason, hinders)
          (loyal_reason{job="loyalkv", reason=~"halted|state|votes|behind|execution"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs and does not vote"
          runbook: takes-no-part.md

      - alert: LoyalClockOff
        expr: >-
          max without (reason, hinders)
          (loyal_reason{job="loyalkv", reason=~"clock|clocks|clock_step|time_ahead"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.instance }} disagrees with the others', or with its machine's"
          runbook: clock.md

      # Heavy load can add gigabytes of log between two checkpoints, so a large replica is warned earlier.
      - alert: LoyalDiskLow
        expr: >-
          loyal_disk_free_bytes{job="loyalkv"} + loyal_disk_held_bytes
          < clamp_min((loyal_db_bytes + loyal_log_bytes) / 4, 2 * 1024 ^ 3)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ humanize1024 $value }}B of its disk left"
          runbook: disk-full.md

      - alert: LoyalDiskFull
        expr: >-
          max without (reason, hinders)
          (loyal_reason{job="loyalkv", reason=~"disk_full|log_quota|state_quota|room"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "writes are refused for lack of room, by {{ $labels.instance }} or by too many of its peers"
          runbook: disk-full.md

      - alert: LoyalDiskDamaged
        expr: >-
          loyal_state_damaged_total{job="loyalkv"} + loyal_log_damaged_blocks
          + loyal_log_blocks_repaired_total + loyal_log_records_mended_total > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged records on its disk"
          runbook: disk-damaged.md

      - alert: LoyalLiarFound
        expr: loyal_member_convicted{job="loyalkv"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds proof that replica {{ $labels.member }} lied"
          runbook: liar.md

      - alert: LoyalChangeWaits
        expr: loyal_change_pending_seconds{job="loyalkv"} > 3600
        labels: {severity: warning}
        annotations:
          summary: "a change has waited for {{ humanizeDuration $value }}, says {{ $labels.instance }}"
          runbook: change-waits.md

      - alert: LoyalUpgradeWaits
        expr: loyal_upgrade_pending_seconds{job="loyalkv"} > 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has waited {{ humanizeDuration $value }} for the others to upgrade"
          runbook: upgrade-waits.md

      - alert: LoyalSettingsDiffer
        expr: max without (reason, hinders) (loyal_reason{job="loyalkv", reason=~"settings|timers"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the cluster.toml of {{ $labels.instance }} differs from a peer's"
          runbook: settings-differ.md

      - alert: LoyalCertificateEnds
        expr: loyal_http_certificate_expiry_timestamp_seconds{job="loyalkv"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the HTTP certificate of {{ $labels.instance }} ends in {{ humanizeDuration $value }}"
          runbook: certificate-ends.md

      - alert: LoyalKeyEnds
        expr: loyal_key_expiry_timestamp_seconds{job="loyalkv"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the key of {{ $labels.instance }} is due for its next one in {{ humanizeDuration $value }}"
          runbook: key-ends.md
