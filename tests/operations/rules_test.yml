# For `promtool test rules`. Replica a has the fault, replica b is well or says so; a sample a minute.
rule_files: [../../docs/monitoring/rules.yml]
evaluation_interval: 1m
tests:
  - name: no quorum, for one reason after the other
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
              summary: "a works with no quorum: no write commits there"
              runbook: no-quorum.md

  - name: no commit, unless it is for lack of links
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
              summary: "a reaches a quorum, requests wait, and nothing commits"
              runbook: no-commit.md

  - name: down, but not for a restart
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
              summary: "a does not answer Prometheus"
              runbook: replica-down.md

  - name: nothing is scraped
    interval: 1m
    input_series: []
    alert_rule_test:
      - {eval_time: 1m, alertname: LoyalReplicaDown}
      - eval_time: 2m
        alertname: LoyalReplicaDown
        exp_alerts:
          - exp_labels: {job: loyalkv, severity: critical}
            exp_annotations:
              summary: "the replica does not answer Prometheus"
              runbook: replica-down.md

  - name: a peer is missing; who works with nobody names nobody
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
              summary: "a works without replica 2: one fault fewer is tolerated"
              runbook: peer-missing.md

  - name: takes no part, unless it is a newcomer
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
              summary: "a runs and does not vote"
              runbook: takes-no-part.md

  - name: a clock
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
              summary: "the clock of a disagrees with the others', or with its machine's"
              runbook: clock.md

  - name: a disk is low; what the replica holds back is free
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
              summary: "a has 1GiB of its disk left"
              runbook: disk-full.md

  - name: a disk is low for a large replica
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
              summary: "a has 10GiB of its disk left"
              runbook: disk-full.md

  - name: a disk is full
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
              summary: "writes are refused for lack of room, by a or by too many of its peers"
              runbook: disk-full.md

  - name: damage, until a restart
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
              summary: "a found damaged records on its disk"
              runbook: disk-damaged.md

  - name: a liar, whatever another says of it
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
              summary: "a holds proof that replica 3 lied"
              runbook: liar.md

  - name: a change waits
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
              summary: "a change has waited for 1h 1m 0s, says a"
              runbook: change-waits.md

  - name: an upgrade waits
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
              summary: "a has waited 1d 0h 1m 0s for the others to upgrade"
              runbook: upgrade-waits.md

  - name: settings differ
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

  - name: a certificate ends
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
              summary: "the HTTP certificate of a ends in 13d 23h 59m 0s"
              runbook: certificate-ends.md

  - name: a key ends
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
              summary: "the key of a is due for its next one in 13d 23h 59m 0s"
              runbook: key-ends.md
