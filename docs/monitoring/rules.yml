# Prometheus alerts for problems that need an operator. The annotation "runbook" names the alert's page in
# docs/operate/runbooks/.
#
# Each rule evaluates one replica using only that replica's metrics. The rules therefore work for an organization that
# scrapes only its own replica, and a Byzantine replica cannot suppress the alerts of another replica.
#
# Prometheus sets only the labels `job` and `instance`; a faulty replica controls all others. If two of its series
# produced the same alert, Prometheus would drop the result of the whole rule, for all replicas. Every selector is
# therefore aggregated with `by (job, instance)`, plus the labels that name the alert's subject. If you route alerts by
# a target label of your own, add it to every `by` and `on` list.
groups:
  - name: loyalkv
    rules:
      - alert: LoyalNoQuorum
        expr: max by (job, instance) (loyal_reason{job="loyalkv", reason=~"links|quorum"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not part of a working quorum and cannot commit writes"
          runbook: no-quorum.md

      - alert: LoyalNoCommit
        expr: >-
          max by (job, instance) (loyal_reason{job="loyalkv", reason="stalled"})
          unless max by (job, instance) (loyal_reason{job="loyalkv", reason="links"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is connected to a quorum, but pending requests do not commit"
          runbook: no-commit.md

      - alert: LoyalReplicaDown
        expr: min by (job, instance) (up{job="loyalkv"}) == 0 or absent(up{job="loyalkv"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.instance "the replica" }} cannot be scraped by Prometheus'
          runbook: replica-down.md

      # The second condition excludes a replica without a working quorum, which reports all its peers as missing.
      - alert: LoyalPeerMissing
        expr: >-
          min by (job, instance, peer) (loyal_peer_working{job="loyalkv", peer=~"[0-9]{1,5}"}) == 0
          and on (job, instance) max by (job, instance) (loyal_peer_working{job="loyalkv"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "replica {{ $labels.peer }} is missing from the working quorum of {{ $labels.instance }}"
          runbook: peer-missing.md

      - alert: LoyalTakesNoPart
        expr: >-
          max by (job, instance)
          (loyal_reason{job="loyalkv", reason=~"halted|state|votes|behind|execution|disk_hangs"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not voting"
          runbook: takes-no-part.md

      - alert: LoyalClockOff
        expr: >-
          max by (job, instance)
          (loyal_reason{job="loyalkv", reason=~"clock|clocks|clock_step|time_ahead"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.instance }} disagrees with its peers or with its wall clock"
          runbook: clock.md

      # Heavy load can add gigabytes of log between two checkpoints, so the threshold grows with the data size.
      - alert: LoyalDiskLow
        expr: >-
          min by (job, instance) (loyal_disk_free_bytes{job="loyalkv"})
          + min by (job, instance) (loyal_disk_held_bytes{job="loyalkv"})
          < clamp_min(
          (max by (job, instance) (loyal_db_bytes{job="loyalkv"})
          + max by (job, instance) (loyal_log_bytes{job="loyalkv"})) / 4, 2 * 1024 ^ 3)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ humanize1024 $value }}B of disk space left"
          runbook: disk-full.md

      - alert: LoyalDiskFull
        expr: >-
          max by (job, instance)
          (loyal_reason{job="loyalkv", reason=~"disk_full|log_quota|state_quota|room"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} or too many of its peers refuse writes for lack of disk space"
          runbook: disk-full.md

      # Every replica reports the quotas of all organizations, and any of them can fill its own, so these alerts are not
      # critical. Route or silence them by the labels `organization` and `guest`.
      #
      # The replica makes the forecast, because only it knows when history stops counting toward a quota.
      - alert: LoyalQuotaFilling
        expr: >-
          min by (job, instance, organization, guest)
          (loyal_quota_full_in_seconds{job="loyalkv", organization=~"[-.\\w]{0,64}", guest=~"[-.()\\w]{0,64}"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} reports that {{ with $labels.organization }}the storage quota of
            {{ with $labels.guest }}{{ . }} on the prefixes of {{ end }}{{ . }}{{ else }}its state file{{ end }}
            will be full in {{ humanizeDuration $value }} at the rate observed in the last 10 minutes;
            raise the limit or write less
          runbook: quota-full.md

      - alert: LoyalQuotaLow
        expr: >-
          max by (job, instance, organization, guest)
          (loyal_quota_used_bytes{job="loyalkv", organization=~"[-.\\w]{1,64}", guest=~"[-.()\\w]{0,64}"})
          / min by (job, instance, organization, guest) (loyal_quota_limit_bytes{job="loyalkv"}) >= 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} reports that {{ with $labels.guest }}{{ . }} on the prefixes of {{ end -}}
            {{ $labels.organization }} uses {{ humanizePercentage $value }} of its storage quota
          runbook: quota-full.md

      # Less than a twentieth is free, and a value of the largest size, 1.5 MiB, no longer fits.
      - alert: LoyalQuotaFull
        expr: >-
          min by (job, instance, organization, guest) (loyal_quota_limit_bytes{job="loyalkv"})
          - max by (job, instance, organization, guest)
          (loyal_quota_used_bytes{job="loyalkv", organization=~"[-.\\w]{1,64}", guest=~"[-.()\\w]{0,64}"})
          < clamp_max(min by (job, instance, organization, guest) (loyal_quota_limit_bytes{job="loyalkv"}) / 20,
          1.5 * 1024 ^ 2)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} reports that {{ with $labels.guest }}{{ . }} on the prefixes of {{ end -}}
            {{ $labels.organization }} has filled its storage quota
          runbook: quota-full.md

      # The second condition excludes short bursts that happen to precede each scrape.
      - alert: LoyalThrottled
        expr: >-
          max by (job, instance, kind, name)
          (loyal_throttled{job="loyalkv", kind=~"replica|organization|client|unauthenticated", name=~"[-.\\w]{0,64}"})
          and on (job, instance) max by (job, instance) (loyal_reason{job="loyalkv", reason="throttled"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps throttling {{ $labels.kind }} {{ or $labels.name "traffic" }}'
          runbook: throttled.md

      - alert: LoyalDiskDamaged
        expr: >-
          max by (job, instance) (loyal_state_damaged_total{job="loyalkv"})
          + max by (job, instance) (loyal_log_damaged_blocks{job="loyalkv"})
          + max by (job, instance) (loyal_log_blocks_repaired_total{job="loyalkv"})
          + max by (job, instance) (loyal_log_records_mended_total{job="loyalkv"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found corrupt records on its disk"
          runbook: disk-damaged.md

      - alert: LoyalLiarFound
        expr: max by (job, instance, member) (loyal_member_convicted{job="loyalkv", member=~"[0-9]{1,5}"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds evidence that replica {{ $labels.member }} is Byzantine"
          runbook: liar.md

      - alert: LoyalCloneFound
        expr: max by (job, instance) (loyal_reason{job="loyalkv", reason="clone"})
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees two processes with one replica's key"
          runbook: clone.md

      - alert: LoyalRolledBack
        expr: max by (job, instance) (loyal_gateway_rollbacks_total{job="loyalkv-gateway"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found that the cluster was rolled back and has lost committed writes"
          runbook: rollback.md

      # increase() would miss an application that lists its keys once, before the first scrape.
      - alert: LoyalPlaceholders
        expr: max by (job, instance) (loyal_gateway_placeholders_total{job="loyalkv-gateway"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} returned placeholders for values that it cannot decrypt"
          runbook: placeholders.md

      - alert: LoyalChangeWaits
        expr: max by (job, instance) (loyal_change_pending_seconds{job="loyalkv"}) > 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a membership change pending for {{ humanizeDuration $value }}"
          runbook: change-waits.md

      - alert: LoyalUpgradeWaits
        expr: max by (job, instance) (loyal_upgrade_pending_seconds{job="loyalkv"}) > 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has waited {{ humanizeDuration $value }} for the other replicas to upgrade"
          runbook: upgrade-waits.md

      - alert: LoyalSettingsDiffer
        expr: max by (job, instance) (loyal_reason{job="loyalkv", reason=~"settings|timers"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the cluster.toml of {{ $labels.instance }} differs from a peer's"
          runbook: settings-differ.md

      # The delay covers files that are replaced one after the other.
      - alert: LoyalReloadFailed
        expr: >-
          max by (job, instance) (loyal_reload_failed{job="loyalkv"}) == 1
          or max by (job, instance) (loyal_gateway_users_reload_failed{job="loyalkv-gateway"}) == 1
          or max by (job, instance) (loyal_gateway_keyring_reload_failed{job="loyalkv-gateway"}) == 1
          or max by (job, instance) (loyal_gateway_tls_reload_failed{job="loyalkv-gateway"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load its changed settings or credentials"
          runbook: reload-failed.md

      - alert: LoyalCertificateEnds
        expr: >-
          min by (job, instance) (loyal_http_certificate_expiry_timestamp_seconds{job="loyalkv"}) - time() < 14 * 86400
          or min by (job, instance) (loyal_gateway_certificate_expiry_timestamp_seconds{job="loyalkv-gateway"})
          - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the HTTP certificate of {{ $labels.instance }} expires in {{ humanizeDuration $value }}"
          runbook: certificate-ends.md

      - alert: LoyalKeyEnds
        expr: min by (job, instance) (loyal_key_expiry_timestamp_seconds{job="loyalkv"}) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the key of {{ $labels.instance }} is due for rotation in {{ humanizeDuration $value }}"
          runbook: key-ends.md

      # The metric comes from the node exporter on the machine that takes the backups, so it has that exporter's job.
      # The threshold suits the package's daily timer. The metric is 0 while the first backup is running.
      - alert: LoyalBackupOld
        expr: time() - min by (job, instance) (loyal_backup_last_success_timestamp_seconds) > 36 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no verified backup from the last 36 hours"
          runbook: backup-old.md
