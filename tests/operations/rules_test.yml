# Test cases for `promtool test rules`, with one sample per minute. Replica a has the fault and must raise the alert.
# Replica b must not, because it is healthy, claims to be, or has a condition that the rule excludes.
rule_files: [../../docs/monitoring/rules.yml]
evaluation_interval: 1m
tests:
  - name: no quorum fires when one reason follows another
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="links", hinders="all"}', values: 1 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="quorum", hinders="all"}', values: _ 1 stale}
      - {series: 'loyal_healthy{job="loyalkv", instance="b"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalNoQuorum}
      - {eval_time: 2m, alertname: LoyalNoQuorum}
      - eval_time: 1m
        alertname: LoyalNoQuorum
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: critical}
            exp_annotations:
              summary: "a is not part of a working quorum and cannot commit writes"
              runbook: no-quorum.md

  - name: no commit fires only if the replica is connected to a quorum
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="stalled", hinders="all"}', values: 1 1 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="b", reason="stalled", hinders="all"}', values: 1x5}
      - {series: 'loyal_reason{job="loyalkv", instance="b", reason="links", hinders="all"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalNoCommit}
      - {eval_time: 2m, alertname: LoyalNoCommit}
      - eval_time: 1m
        alertname: LoyalNoCommit
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: critical}
            exp_annotations:
              summary: "a is connected to a quorum, but pending requests do not commit"
              runbook: no-commit.md

  - name: replica down does not fire for a short restart
    interval: 1m
    input_series:
      - {series: 'up{job="loyalkv", instance="a"}', values: 0 0 0 1}
      - {series: 'up{job="loyalkv", instance="b"}', values: 1 0 0 1}
    alert_rule_test:
      - {eval_time: 1m, alertname: LoyalReplicaDown}
      - {eval_time: 3m, alertname: LoyalReplicaDown}
      - eval_time: 2m
        alertname: LoyalReplicaDown
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: critical}
            exp_annotations:
              summary: "a cannot be scraped by Prometheus"
              runbook: replica-down.md

  - name: replica down fires if no target is scraped
    interval: 1m
    input_series: []
    alert_rule_test:
      - {eval_time: 1m, alertname: LoyalReplicaDown}
      - eval_time: 2m
        alertname: LoyalReplicaDown
        exp_alerts:
          - exp_labels: {job: loyalkv, severity: critical}
            exp_annotations:
              summary: "the replica cannot be scraped by Prometheus"
              runbook: replica-down.md

  - name: peer missing fires only on a replica that has a working quorum
    interval: 1m
    input_series:
      - {series: 'loyal_peer_working{job="loyalkv", instance="a", peer="2"}', values: 0x10 1}
      - {series: 'loyal_peer_working{job="loyalkv", instance="a", peer="3"}', values: 1x11}
      - {series: 'loyal_peer_working{job="loyalkv", instance="b", peer="2"}', values: 0x11}
      - {series: 'loyal_peer_working{job="loyalkv", instance="b", peer="3"}', values: 0x11}
    alert_rule_test:
      - {eval_time: 9m, alertname: LoyalPeerMissing}
      - {eval_time: 11m, alertname: LoyalPeerMissing}
      - eval_time: 10m
        alertname: LoyalPeerMissing
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, peer: "2", severity: warning}
            exp_annotations:
              summary: "replica 2 is missing from the working quorum of a"
              runbook: peer-missing.md

  - name: not participating does not fire for a learner
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="state", hinders="part"}', values: 1x19 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="behind", hinders="part"}', values: _x20 1x10 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="b", reason="newcomer", hinders="part"}', values: 1x40}
    alert_rule_test:
      - {eval_time: 29m, alertname: LoyalTakesNoPart}
      - {eval_time: 31m, alertname: LoyalTakesNoPart}
      - eval_time: 30m
        alertname: LoyalTakesNoPart
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a is running but not voting"
              runbook: takes-no-part.md

  - name: clock skew fires only for clock reasons
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="clock", hinders="nothing"}', values: 1x5 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="b", reason="slow_disk", hinders="nothing"}', values: 1x9}
    alert_rule_test:
      - {eval_time: 4m, alertname: LoyalClockOff}
      - {eval_time: 6m, alertname: LoyalClockOff}
      - eval_time: 5m
        alertname: LoyalClockOff
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "the clock of a disagrees with its peers or with its wall clock"
              runbook: clock.md

  - name: disk low counts the reserve file as free space
    interval: 1m
    input_series:
      - {series: 'loyal_disk_free_bytes{job="loyalkv", instance="a"}', values: 1073741824x10 9e9}
      - {series: 'loyal_disk_held_bytes{job="loyalkv", instance="a"}', values: 0x11}
      - {series: 'loyal_db_bytes{job="loyalkv", instance="a"}', values: 0x11}
      - {series: 'loyal_log_bytes{job="loyalkv", instance="a"}', values: 0x11}
      - {series: 'loyal_disk_free_bytes{job="loyalkv", instance="b"}', values: 2e9x11}
      - {series: 'loyal_disk_held_bytes{job="loyalkv", instance="b"}', values: 2e8x11}
      - {series: 'loyal_db_bytes{job="loyalkv", instance="b"}', values: 0x11}
      - {series: 'loyal_log_bytes{job="loyalkv", instance="b"}', values: 0x11}
    alert_rule_test:
      - {eval_time: 9m, alertname: LoyalDiskLow}
      - {eval_time: 11m, alertname: LoyalDiskLow}
      - eval_time: 10m
        alertname: LoyalDiskLow
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a has 1GiB of disk space left"
              runbook: disk-full.md

  - name: disk low fires earlier for a replica with more data
    interval: 1m
    input_series:
      - {series: 'loyal_disk_free_bytes{job="loyalkv", instance="a"}', values: 10737418240x11}
      - {series: 'loyal_disk_held_bytes{job="loyalkv", instance="a"}', values: 0x11}
      - {series: 'loyal_db_bytes{job="loyalkv", instance="a"}', values: 3e10x11}
      - {series: 'loyal_log_bytes{job="loyalkv", instance="a"}', values: 3e10x11}
      - {series: 'loyal_disk_free_bytes{job="loyalkv", instance="b"}', values: 10737418240x11}
      - {series: 'loyal_disk_held_bytes{job="loyalkv", instance="b"}', values: 0x11}
      - {series: 'loyal_db_bytes{job="loyalkv", instance="b"}', values: 1e10x11}
      - {series: 'loyal_log_bytes{job="loyalkv", instance="b"}', values: 1e10x11}
    alert_rule_test:
      - eval_time: 10m
        alertname: LoyalDiskLow
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a has 10GiB of disk space left"
              runbook: disk-full.md

  - name: disk full fires once for several reasons
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="disk_full", hinders="writes"}', values: 1 1 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="room", hinders="writes"}', values: 1 1 stale}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalDiskFull}
      - {eval_time: 2m, alertname: LoyalDiskFull}
      - eval_time: 1m
        alertname: LoyalDiskFull
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: critical}
            exp_annotations:
              summary: "a or too many of its peers refuse writes for lack of disk space"
              runbook: disk-full.md

  - name: corruption fires until the replica restarts
    interval: 1m
    input_series:
      - {series: 'loyal_state_damaged_total{job="loyalkv", instance="a"}', values: 0 1 0}
      - {series: 'loyal_log_damaged_blocks{job="loyalkv", instance="a"}', values: 0x2}
      - {series: 'loyal_log_blocks_repaired_total{job="loyalkv", instance="a"}', values: 0x2}
      - {series: 'loyal_log_records_mended_total{job="loyalkv", instance="a"}', values: 0x2}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalDiskDamaged}
      - {eval_time: 2m, alertname: LoyalDiskDamaged}
      - eval_time: 1m
        alertname: LoyalDiskDamaged
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a found corrupt records on its disk"
              runbook: disk-damaged.md

  - name: a conviction fires regardless of what another replica reports
    interval: 1m
    input_series:
      - {series: 'loyal_member_convicted{job="loyalkv", instance="a", member="3"}', values: 0 1 0}
      - {series: 'loyal_member_convicted{job="loyalkv", instance="b", member="3"}', values: -1x2}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalLiarFound}
      - {eval_time: 2m, alertname: LoyalLiarFound}
      - eval_time: 1m
        alertname: LoyalLiarFound
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, member: "3", severity: critical}
            exp_annotations:
              summary: "a holds evidence that replica 3 is Byzantine"
              runbook: liar.md

  - name: a pending membership change fires after an hour
    interval: 1m
    input_series:
      - {series: 'loyal_change_pending_seconds{job="loyalkv", instance="a"}', values: 3600 3660 0}
      - {series: 'loyal_change_pending_seconds{job="loyalkv", instance="b"}', values: 0x2}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalChangeWaits}
      - {eval_time: 2m, alertname: LoyalChangeWaits}
      - eval_time: 1m
        alertname: LoyalChangeWaits
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a reports a membership change pending for 1h 1m 0s"
              runbook: change-waits.md

  - name: a lasting forecast fires for each kind of quota until it is withdrawn, and a brief one does not
    interval: 1m
    input_series:
      - {series: 'loyal_quota_full_in_seconds{job="loyalkv", instance="a", organization="org-a"}', values: 8100-60x5 stale}
      - {series: 'loyal_quota_full_in_seconds{job="loyalkv", instance="a", organization="org-a", guest="(none)"}', values: 900-60x5 stale}
      - {series: 'loyal_quota_full_in_seconds{job="loyalkv", instance="a"}', values: 3600x5 stale}
      - {series: 'loyal_quota_full_in_seconds{job="loyalkv", instance="b", organization="org-a"}', values: _ _ 900x3 stale}
      - {series: 'loyal_quota_full_in_seconds{job="loyalkv", instance="b", organization="run this"}', values: 900x6}
    alert_rule_test:
      - {eval_time: 4m, alertname: LoyalQuotaFilling}
      - {eval_time: 6m, alertname: LoyalQuotaFilling}
      - eval_time: 5m
        alertname: LoyalQuotaFilling
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, organization: org-a, severity: warning}
            exp_annotations:
              summary: >-
                a reports that the storage quota of org-a will be full in 2h 10m 0s
                at the rate observed in the last 10 minutes; raise the limit or write less
              runbook: quota-full.md
          - exp_labels: {job: loyalkv, instance: a, organization: org-a, guest: (none), severity: warning}
            exp_annotations:
              summary: >-
                a reports that the storage quota of (none) on the prefixes of org-a will be full in 10m 0s
                at the rate observed in the last 10 minutes; raise the limit or write less
              runbook: quota-full.md
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: >-
                a reports that its state file will be full in 1h 0m 0s
                at the rate observed in the last 10 minutes; raise the limit or write less
              runbook: quota-full.md

  - name: a quota fires at 80 % until it is raised, and usage without a limit does not
    interval: 1m
    input_series:
      - {series: 'loyal_quota_used_bytes{job="loyalkv", instance="a", organization="org-a"}', values: 800x11}
      - {series: 'loyal_quota_limit_bytes{job="loyalkv", instance="a", organization="org-a"}', values: 1000x10 2000}
      - {series: 'loyal_quota_used_bytes{job="loyalkv", instance="a", organization="org-a", guest="org-b"}', values: 700x11}
      - {series: 'loyal_quota_used_bytes{job="loyalkv", instance="b", organization="org-a"}', values: 799x11}
      - {series: 'loyal_quota_limit_bytes{job="loyalkv", instance="b", organization="org-a"}', values: 1000x11}
      - {series: 'loyal_quota_used_bytes{job="loyalkv", instance="b", organization="run this"}', values: 1000x11}
      - {series: 'loyal_quota_limit_bytes{job="loyalkv", instance="b", organization="run this"}', values: 1000x11}
    alert_rule_test:
      - {eval_time: 9m, alertname: LoyalQuotaLow}
      - {eval_time: 11m, alertname: LoyalQuotaLow}
      - {eval_time: 10m, alertname: LoyalQuotaFull}
      - eval_time: 10m
        alertname: LoyalQuotaLow
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, organization: org-a, severity: warning}
            exp_annotations:
              summary: "a reports that org-a uses 80% of its storage quota"
              runbook: quota-full.md

  - name: a guest's quota is full before its last byte is used, and a large quota is not full at 99 %
    interval: 1m
    input_series:
      - {series: 'loyal_quota_used_bytes{job="loyalkv", instance="a", organization="org-a", guest="org-b"}', values: 3970 3970 3891}
      - {series: 'loyal_quota_limit_bytes{job="loyalkv", instance="a", organization="org-a", guest="org-b"}', values: 4096x2}
      - {series: 'loyal_quota_used_bytes{job="loyalkv", instance="b", organization="org-a"}', values: 990000000x2}
      - {series: 'loyal_quota_limit_bytes{job="loyalkv", instance="b", organization="org-a"}', values: 1000000000x2}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalQuotaFull}
      - {eval_time: 2m, alertname: LoyalQuotaFull}
      - eval_time: 1m
        alertname: LoyalQuotaFull
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, organization: org-a, guest: org-b, severity: warning}
            exp_annotations:
              summary: "a reports that org-b on the prefixes of org-a has filled its storage quota"
              runbook: quota-full.md

  - name: throttling fires when one resource follows another, but not for short bursts
    interval: 1m
    input_series:
      - {series: 'loyal_throttled{job="loyalkv", instance="a", kind="organization", name="org-d", resource="queue"}', values: 1x5 stale}
      - {series: 'loyal_throttled{job="loyalkv", instance="a", kind="organization", name="org-d", resource="cpu"}', values: _x6 1x4 stale}
      - {series: 'loyal_throttled{job="loyalkv", instance="a", kind="client", name="app", resource="queue"}', values: _x9 1 1 stale}
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="throttled", hinders="nothing"}', values: 1x10 stale}
      - {series: 'loyal_throttled{job="loyalkv", instance="b", kind="client", name="app", resource="queue"}', values: 1x11}
    alert_rule_test:
      - {eval_time: 9m, alertname: LoyalThrottled}
      - {eval_time: 11m, alertname: LoyalThrottled}
      - eval_time: 10m
        alertname: LoyalThrottled
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, kind: organization, name: org-d, severity: warning}
            exp_annotations:
              summary: "a keeps throttling organization org-d"
              runbook: throttled.md

  - name: throttling fires for callers without a name
    interval: 1m
    input_series:
      - {series: 'loyal_throttled{job="loyalkv", instance="a", kind="unauthenticated", resource="connections"}', values: 1x10}
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="throttled", hinders="nothing"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: LoyalThrottled
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, kind: unauthenticated, severity: warning}
            exp_annotations:
              summary: "a keeps throttling unauthenticated traffic"
              runbook: throttled.md

  - name: a pending upgrade fires after a day
    interval: 1m
    input_series:
      - {series: 'loyal_upgrade_pending_seconds{job="loyalkv", instance="a"}', values: 86400 86460 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalUpgradeWaits}
      - {eval_time: 2m, alertname: LoyalUpgradeWaits}
      - eval_time: 1m
        alertname: LoyalUpgradeWaits
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a has waited 1d 0h 1m 0s for the other replicas to upgrade"
              runbook: upgrade-waits.md

  - name: a clone fires immediately
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="clone", hinders="nothing"}', values: 1 stale}
    alert_rule_test:
      - {eval_time: 1m, alertname: LoyalCloneFound}
      - eval_time: 0m
        alertname: LoyalCloneFound
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: critical}
            exp_annotations:
              summary: "a sees two processes with one replica's key"
              runbook: clone.md

  - name: a rollback fires until the gateway restarts
    interval: 1m
    input_series:
      - {series: 'loyal_gateway_rollbacks_total{job="loyalkv-gateway", instance="a"}', values: 0 1 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalRolledBack}
      - {eval_time: 2m, alertname: LoyalRolledBack}
      - eval_time: 1m
        alertname: LoyalRolledBack
        exp_alerts:
          - exp_labels: {job: loyalkv-gateway, instance: a, severity: critical}
            exp_annotations:
              summary: "a found that the cluster was rolled back and has lost committed writes"
              runbook: rollback.md

  - name: placeholders fire from the first scrape until the gateway restarts
    interval: 1m
    input_series:
      - {series: 'loyal_gateway_placeholders_total{job="loyalkv-gateway", instance="a"}', values: 3 3 0}
    alert_rule_test:
      - {eval_time: 2m, alertname: LoyalPlaceholders}
      - eval_time: 1m
        alertname: LoyalPlaceholders
        exp_alerts:
          - exp_labels: {job: loyalkv-gateway, instance: a, severity: warning}
            exp_annotations:
              summary: "a returned placeholders for values that it cannot decrypt"
              runbook: placeholders.md

  - name: different settings fire after 15 minutes
    interval: 1m
    input_series:
      - {series: 'loyal_reason{job="loyalkv", instance="a", reason="settings", hinders="nothing"}', values: 1x15 stale}
    alert_rule_test:
      - {eval_time: 14m, alertname: LoyalSettingsDiffer}
      - {eval_time: 16m, alertname: LoyalSettingsDiffer}
      - eval_time: 15m
        alertname: LoyalSettingsDiffer
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "the cluster.toml of a differs from a peer's"
              runbook: settings-differ.md

  - name: a replica's failed reload fires after a minute
    interval: 1m
    input_series:
      - {series: 'loyal_reload_failed{job="loyalkv", instance="a"}', values: 1 1 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalReloadFailed}
      - {eval_time: 2m, alertname: LoyalReloadFailed}
      - eval_time: 1m
        alertname: LoyalReloadFailed
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "a cannot load its changed settings or credentials"
              runbook: reload-failed.md

  - name: failed reloads cover a gateway's users
    interval: 1m
    input_series:
      - {series: 'loyal_gateway_users_reload_failed{job="loyalkv-gateway", instance="a"}', values: 1 1 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalReloadFailed}
      - {eval_time: 2m, alertname: LoyalReloadFailed}
      - eval_time: 1m
        alertname: LoyalReloadFailed
        exp_alerts:
          - exp_labels: {job: loyalkv-gateway, instance: a, severity: warning}
            exp_annotations:
              summary: "a cannot load its changed settings or credentials"
              runbook: reload-failed.md

  - name: failed reloads cover a gateway's keyrings
    interval: 1m
    input_series:
      - {series: 'loyal_gateway_keyring_reload_failed{job="loyalkv-gateway", instance="a"}', values: 1 1 0}
      - {series: 'loyal_gateway_users_reload_failed{job="loyalkv-gateway", instance="a"}', values: 0 0 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalReloadFailed}
      - {eval_time: 2m, alertname: LoyalReloadFailed}
      - eval_time: 1m
        alertname: LoyalReloadFailed
        exp_alerts:
          - exp_labels: {job: loyalkv-gateway, instance: a, severity: warning}
            exp_annotations:
              summary: "a cannot load its changed settings or credentials"
              runbook: reload-failed.md

  - name: failed reloads cover a gateway's TLS files
    interval: 1m
    input_series:
      - {series: 'loyal_gateway_tls_reload_failed{job="loyalkv-gateway", instance="a"}', values: 1 1 0}
      - {series: 'loyal_gateway_users_reload_failed{job="loyalkv-gateway", instance="a"}', values: 0 0 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalReloadFailed}
      - {eval_time: 2m, alertname: LoyalReloadFailed}
      - eval_time: 1m
        alertname: LoyalReloadFailed
        exp_alerts:
          - exp_labels: {job: loyalkv-gateway, instance: a, severity: warning}
            exp_annotations:
              summary: "a cannot load its changed settings or credentials"
              runbook: reload-failed.md

  - name: certificate expiry fires 14 days ahead
    interval: 1m
    input_series:
      - {series: 'loyal_http_certificate_expiry_timestamp_seconds{job="loyalkv", instance="a"}', values: 1209600 1209600 9e6}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalCertificateEnds}
      - {eval_time: 2m, alertname: LoyalCertificateEnds}
      - eval_time: 1m
        alertname: LoyalCertificateEnds
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "the HTTP certificate of a expires in 13d 23h 59m 0s"
              runbook: certificate-ends.md

  - name: certificate expiry covers gateways
    interval: 1m
    input_series:
      - {series: 'loyal_gateway_certificate_expiry_timestamp_seconds{job="loyalkv-gateway", instance="a"}', values: 1209600 1209600}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalCertificateEnds}
      - eval_time: 1m
        alertname: LoyalCertificateEnds
        exp_alerts:
          - exp_labels: {job: loyalkv-gateway, instance: a, severity: warning}
            exp_annotations:
              summary: "the HTTP certificate of a expires in 13d 23h 59m 0s"
              runbook: certificate-ends.md

  - name: key rotation fires 14 days ahead
    interval: 1m
    input_series:
      - {series: 'loyal_key_expiry_timestamp_seconds{job="loyalkv", instance="a"}', values: 1209600 1209600 9e6}
    alert_rule_test:
      - {eval_time: 0m, alertname: LoyalKeyEnds}
      - {eval_time: 2m, alertname: LoyalKeyEnds}
      - eval_time: 1m
        alertname: LoyalKeyEnds
        exp_alerts:
          - exp_labels: {job: loyalkv, instance: a, severity: warning}
            exp_annotations:
              summary: "the key of a is due for rotation in 13d 23h 59m 0s"
              runbook: key-ends.md

  # The test starts at time 0, so the backups of a and b are then 36 and 25 hours old.
  - name: an old backup fires until the next one succeeds, and a daily one does not
    interval: 1m
    input_series:
      - {series: 'loyal_backup_last_success_timestamp_seconds{job="node", instance="a"}', values: -129600x61 3720}
      - {series: 'loyal_backup_last_success_timestamp_seconds{job="node", instance="b"}', values: -90000x62}
    alert_rule_test:
      - {eval_time: 60m, alertname: LoyalBackupOld}
      - {eval_time: 62m, alertname: LoyalBackupOld}
      - eval_time: 61m
        alertname: LoyalBackupOld
        exp_alerts:
          - exp_labels: {job: node, instance: a, severity: warning}
            exp_annotations:
              summary: "a has no verified backup from the last 36 hours"
              runbook: backup-old.md
