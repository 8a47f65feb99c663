# Run with `promtool test rules alerts.test.yml`. Each case has a faulty cluster and a healthy one,
# and checks a time at which the alert is silent and a time at which it fires.
rule_files:
  - alerts.yml

tests:
  - name: no member has a leader
    interval: 1m
    input_series:
      - series: tenure_has_leader{job="tenure",instance="a"}
        values: 1 0x9
      - series: tenure_has_leader{job="tenure-healthy",instance="b"}
        values: 1x10
      - series: tenure_has_leader{job="tenure-healthy",instance="c"}
        values: 0x10
    alert_rule_test:
      - { alertname: TenureNoLeader, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureNoLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: tenure }
            exp_annotations:
              summary: Cluster tenure has no leader.
              runbook_url: docs/reference/monitoring.md#no-leader

  - name: a scrape fails
    interval: 1m
    input_series:
      - series: up{job="tenure",instance="a"}
        values: 1 0x9
      - series: up{job="tenure-healthy",instance="b"}
        values: 1x10
      - series: up{job="node",instance="c"}
        values: 0x10
    alert_rule_test:
      - { alertname: TenureMemberDown, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureMemberDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: tenure, instance: a }
            exp_annotations:
              summary: Prometheus cannot scrape a.
              runbook_url: docs/reference/monitoring.md#member-down

  - name: a member stops serving without a drain
    interval: 1m
    input_series:
      - series: tenure_serving{job="tenure",instance="a"}
        values: 1 0x9
      - series: tenure_serving{job="tenure-healthy",instance="b"}
        values: 1x10
      - series: tenure_draining{job="tenure",instance="a"}
        values: 0x10
      - series: tenure_draining{job="tenure-healthy",instance="b"}
        values: 0x10
    alert_rule_test:
      - { alertname: TenureMemberNotServing, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureMemberNotServing
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, job: tenure, instance: a }
            exp_annotations:
              summary: Member a does not serve requests.
              runbook_url: docs/reference/monitoring.md#member-not-serving

  - name: an expiry is a loss, and a release is not
    interval: 1m
    input_series:
      - series: tenure_grant_ends_total{job="tenure",instance="a",reason="expired"}
        values: 0 0 1x8
      - series: tenure_grant_ends_total{job="tenure-healthy",instance="b",reason="expired"}
        values: 7x10
      - series: tenure_grant_ends_total{job="tenure-healthy",instance="b",reason="released"}
        values: 0+9x10
    alert_rule_test:
      - { alertname: TenureLeasesLost, eval_time: 8m, exp_alerts: [] }
      - alertname: TenureLeasesLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure }
            exp_annotations:
              summary: Leases of cluster tenure expired in the last 5 minutes.
              runbook_url: docs/reference/monitoring.md#leases-lost

  - name: extends are slow
    interval: 1m
    input_series:
      - series: tenure_extend_duration_seconds_bucket{job="tenure",instance="a",le="0.05"}
        values: 0x10
      - series: tenure_extend_duration_seconds_bucket{job="tenure-healthy",instance="b",le="0.05"}
        values: 0+60x10
      - series: tenure_extend_duration_seconds_bucket{job="tenure",instance="a",le="1"}
        values: 0+60x10
      - series: tenure_extend_duration_seconds_bucket{job="tenure-healthy",instance="b",le="1"}
        values: 0+60x10
      - series: tenure_extend_duration_seconds_bucket{job="tenure",instance="a",le="+Inf"}
        values: 0+60x10
      - series: tenure_extend_duration_seconds_bucket{job="tenure-healthy",instance="b",le="+Inf"}
        values: 0+60x10
    alert_rule_test:
      - { alertname: TenureSlowExtends, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureSlowExtends
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure }
            exp_annotations:
              summary: The p99 of extends in cluster tenure is above 500 ms.
              runbook_url: docs/reference/monitoring.md#slow-extends

  - name: syncs are slow
    interval: 1m
    input_series:
      - series: tenure_disk_sync_duration_seconds_bucket{job="tenure",instance="a",le="0.05"}
        values: 0x10
      - series: tenure_disk_sync_duration_seconds_bucket{job="tenure-healthy",instance="b",le="0.05"}
        values: 0+60x10
      - series: tenure_disk_sync_duration_seconds_bucket{job="tenure",instance="a",le="1"}
        values: 0+60x10
      - series: tenure_disk_sync_duration_seconds_bucket{job="tenure-healthy",instance="b",le="1"}
        values: 0+60x10
      - series: tenure_disk_sync_duration_seconds_bucket{job="tenure",instance="a",le="+Inf"}
        values: 0+60x10
      - series: tenure_disk_sync_duration_seconds_bucket{job="tenure-healthy",instance="b",le="+Inf"}
        values: 0+60x10
    alert_rule_test:
      - { alertname: TenureSlowDisk, eval_time: 2m, exp_alerts: [] }
      - alertname: TenureSlowDisk
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: The disk or database of a syncs slowly.
              runbook_url: docs/reference/monitoring.md#slow-disk

  - name: a sync never completes
    interval: 1m
    input_series:
      - series: tenure_unsynced_seconds{job="tenure",instance="a"}
        values: 0+60x10
      - series: tenure_unsynced_seconds{job="tenure-healthy",instance="b"}
        values: 0.004x10
    alert_rule_test:
      - { alertname: TenureSlowDisk, eval_time: 2m, exp_alerts: [] }
      - alertname: TenureSlowDisk
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: The disk or database of a syncs slowly.
              runbook_url: docs/reference/monitoring.md#slow-disk

  - name: commits are slow
    interval: 1m
    input_series:
      - series: tenure_commit_duration_seconds_bucket{job="tenure",instance="a",le="0.05"}
        values: 0x10
      - series: tenure_commit_duration_seconds_bucket{job="tenure-healthy",instance="b",le="0.05"}
        values: 0+60x10
      - series: tenure_commit_duration_seconds_bucket{job="tenure",instance="a",le="1"}
        values: 0+60x10
      - series: tenure_commit_duration_seconds_bucket{job="tenure-healthy",instance="b",le="1"}
        values: 0+60x10
      - series: tenure_commit_duration_seconds_bucket{job="tenure",instance="a",le="+Inf"}
        values: 0+60x10
      - series: tenure_commit_duration_seconds_bucket{job="tenure-healthy",instance="b",le="+Inf"}
        values: 0+60x10
    alert_rule_test:
      - { alertname: TenureSlowCommits, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureSlowCommits
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure }
            exp_annotations:
              summary: The p99 of commits in cluster tenure is above 250 ms.
              runbook_url: docs/reference/monitoring.md#slow-disk

  - name: a member lacks many entries
    interval: 1m
    input_series:
      - series: tenure_member_lag_entries{job="tenure",instance="a",member="2"}
        values: 5000x10
      - series: tenure_member_lag_entries{job="tenure-healthy",instance="b",member="2"}
        values: 900x10
    alert_rule_test:
      - { alertname: TenureMemberLagging, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureMemberLagging
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, member: "2" }
            exp_annotations:
              summary: Member 2 of cluster tenure lags behind the leader.
              runbook_url: docs/reference/monitoring.md#lagging-member

  - name: the leader does not hear a member
    interval: 1m
    input_series:
      - series: tenure_member_contact_age_seconds{job="tenure",instance="a",member="2"}
        values: 20+60x10
      - series: tenure_member_contact_age_seconds{job="tenure-healthy",instance="b",member="2"}
        values: 0.1x10
    alert_rule_test:
      - { alertname: TenureMemberLagging, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureMemberLagging
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, member: "2" }
            exp_annotations:
              summary: Member 2 of cluster tenure lags behind the leader.
              runbook_url: docs/reference/monitoring.md#lagging-member

  - name: a member does not hear the leader
    interval: 1m
    input_series:
      - series: tenure_leader_contact_age_seconds{job="tenure",instance="a"}
        values: 20+60x10
      - series: tenure_leader_contact_age_seconds{job="tenure-healthy",instance="b"}
        values: 0.1x10
      - series: tenure_member_info{job="tenure",instance="a",member="2"}
        values: 1x10
      - series: tenure_member_info{job="tenure-healthy",instance="b",member="2"}
        values: 1x10
    alert_rule_test:
      - { alertname: TenureMemberLagging, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureMemberLagging
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, member: "2" }
            exp_annotations:
              summary: Member 2 of cluster tenure lags behind the leader.
              runbook_url: docs/reference/monitoring.md#lagging-member

  - name: a drain is not ended
    interval: 1m
    input_series:
      - series: tenure_draining{job="tenure",instance="a"}
        values: 1x70
      - series: tenure_draining{job="tenure-healthy",instance="b"}
        values: 1x30 0x40
    alert_rule_test:
      - { alertname: TenureMemberLeftDraining, eval_time: 59m, exp_alerts: [] }
      - alertname: TenureMemberLeftDraining
        eval_time: 61m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: Member a has been draining for an hour.
              runbook_url: docs/reference/monitoring.md#member-left-draining

  - name: a certificate reaches its last 14 days
    interval: 1m
    input_series:
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure",instance="a",port="peer",kind="leaf"}
        values: 1209900x10
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure-healthy",instance="b",port="peer",kind="leaf"}
        values: 9000000x10
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure-healthy",instance="c",port="peer",kind="leaf"}
        values: 200000x10
      - series: tenure_certificate_lifetime_seconds{job="tenure-healthy",instance="c",port="peer",kind="leaf"}
        values: 604800x10
    alert_rule_test:
      - { alertname: TenureCertificateExpiring, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureCertificateExpiring
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a, port: peer, kind: leaf }
            exp_annotations:
              summary: The leaf certificate of the peer port of a has less than 14 days left.
              runbook_url: docs/reference/monitoring.md#expiring-certificate

  - name: backups stop
    interval: 1m
    input_series:
      - series: tenure_backup_timestamp_seconds{job="tenure",instance="a"}
        values: 0+60x20 1200x30
      - series: tenure_backup_interval_seconds{job="tenure",instance="a"}
        values: 60x50
    alert_rule_test:
      - { alertname: TenureBackupOverdue, eval_time: 31m, exp_alerts: [] }
      - alertname: TenureBackupOverdue
        eval_time: 34m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: Member a has no backup from the last two intervals.
              runbook_url: docs/reference/monitoring.md#overdue-backup

  - name: a token reaches its last 7 days
    interval: 1m
    input_series:
      - series: tenure_token_expiry_timestamp_seconds{job="tenure",instance="a",role="unit"}
        values: 605100x10
      - series: tenure_token_expiry_timestamp_seconds{job="tenure-healthy",instance="b",role="unit"}
        values: 9000000x10
    alert_rule_test:
      - { alertname: TenureTokenExpiring, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureTokenExpiring
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, role: unit }
            exp_annotations:
              summary: A token with the role unit in cluster tenure has less than 7 days left.
              runbook_url: docs/reference/monitoring.md#expiring-token

  - name: little disk is free
    interval: 1m
    input_series:
      - series: tenure_disk_free_bytes{job="tenure",instance="a"}
        values: 90x20
      - series: tenure_disk_free_bytes{job="tenure-healthy",instance="b"}
        values: 110x20
      - series: tenure_disk_size_bytes{job="tenure",instance="a"}
        values: 1000x20
      - series: tenure_disk_size_bytes{job="tenure-healthy",instance="b"}
        values: 1000x20
    alert_rule_test:
      - { alertname: TenureDiskFillingUp, eval_time: 9m, exp_alerts: [] }
      - alertname: TenureDiskFillingUp
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: The disk of a is nearly full, or will be within 4 hours.
              runbook_url: docs/reference/monitoring.md#disk-filling-up

  - name: free disk shrinks quickly
    interval: 1m
    input_series:
      - series: tenure_disk_free_bytes{job="tenure",instance="a"}
        values: 390-5x20
      - series: tenure_disk_free_bytes{job="tenure-healthy",instance="b"}
        values: 900-5x20
      - series: tenure_disk_size_bytes{job="tenure",instance="a"}
        values: 1000x20
      - series: tenure_disk_size_bytes{job="tenure-healthy",instance="b"}
        values: 1000x20
    alert_rule_test:
      - { alertname: TenureDiskFillingUp, eval_time: 9m, exp_alerts: [] }
      - alertname: TenureDiskFillingUp
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: The disk of a is nearly full, or will be within 4 hours.
              runbook_url: docs/reference/monitoring.md#disk-filling-up

  - name: connections approach the limit
    interval: 1m
    input_series:
      - series: tenure_connections{job="tenure",instance="a"}
        values: 15000x10
      - series: tenure_connections{job="tenure-healthy",instance="b"}
        values: 14000x10
      - series: tenure_connections_limit{job="tenure",instance="a"}
        values: 18000x10
      - series: tenure_connections_limit{job="tenure-healthy",instance="b"}
        values: 18000x10
    alert_rule_test:
      - { alertname: TenureConnectionsRunningOut, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureConnectionsRunningOut
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: Member a uses more than 80 % of its connections.
              runbook_url: docs/reference/monitoring.md#connections-running-out

  - name: audit lines are lost
    interval: 1m
    input_series:
      - series: tenure_audit_lines_lost_total{job="tenure",instance="a"}
        values: 0 0 3x8
      - series: tenure_audit_lines_lost_total{job="tenure-healthy",instance="b"}
        values: 5x10
    alert_rule_test:
      - { alertname: TenureAuditLinesLost, eval_time: 1m, exp_alerts: [] }
      - alertname: TenureAuditLinesLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, instance: a }
            exp_annotations:
              summary: Member a could not write lines of its audit log.
              runbook_url: docs/reference/monitoring.md#lost-audit-lines

  - name: a job stops succeeding, and then succeeds again
    interval: 1m
    input_series:
      - series: tenure:job_max_age_seconds{job="tenure",job_namespace="default",job_name="late"}
        values: 600x30
      - series: tenure_job_last_success_timestamp_seconds{job="tenure",instance="a",job_namespace="default",job_name="late"}
        values: 60x19 1200x10
      - series: tenure_job_last_success_timestamp_seconds{job="tenure",instance="b",job_namespace="default",job_name="late"}
        values: 60x19 1200x10
      # The same name succeeds in another namespace, and in a cluster with one lagging member.
      - series: tenure_job_last_success_timestamp_seconds{job="tenure",instance="a",job_namespace="other",job_name="late"}
        values: 0+60x30
      - series: tenure:job_max_age_seconds{job="tenure-healthy",job_namespace="default",job_name="late"}
        values: 600x30
      - series: tenure_job_last_success_timestamp_seconds{job="tenure-healthy",instance="c",job_namespace="default",job_name="late"}
        values: 0+60x30
      - series: tenure_job_last_success_timestamp_seconds{job="tenure-healthy",instance="d",job_namespace="default",job_name="late"}
        values: 60x30
      # One job has a longer age, and one has none.
      - series: tenure:job_max_age_seconds{job="tenure",job_namespace="default",job_name="weekly"}
        values: 3600x30
      - series: tenure_job_last_success_timestamp_seconds{job="tenure",instance="a",job_namespace="default",job_name="weekly"}
        values: 60x30
      - series: tenure_job_last_success_timestamp_seconds{job="tenure",instance="a",job_namespace="default",job_name="migration"}
        values: 60x30
    alert_rule_test:
      - { alertname: TenureJobOverdue, eval_time: 16m, exp_alerts: [] }
      - alertname: TenureJobOverdue
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, job_namespace: default, job_name: late }
            exp_annotations:
              summary: Job late in namespace default of cluster tenure has reported no success for 10m 0s.
              runbook_url: docs/reference/monitoring.md#overdue-job
      - { alertname: TenureJobOverdue, eval_time: 20m, exp_alerts: [] }

  - name: a job with a schedule stops, and later succeeds
    interval: 1m
    input_series:
      - series: tenure_job_overdue_occurrences{job="tenure",instance="a",job_namespace="default",job_name="stopped",cron="0 3 * * *",zone="UTC"}
        values: 0 1 2x7 0
      - series: tenure_job_overdue_occurrences{job="tenure",instance="b",job_namespace="default",job_name="stopped",cron="0 3 * * *",zone="UTC"}
        values: 0 1 2x7 0
      - series: tenure_job_next_run_timestamp_seconds{job="tenure",instance="a",job_namespace="default",job_name="stopped",cron="0 3 * * *",zone="UTC"}
        values: 10800x10
      # A lagging member knows neither the new schedule nor its success.
      - series: tenure_job_overdue_occurrences{job="tenure",instance="a",job_namespace="default",job_name="moved",cron="0 4 * * *",zone="UTC"}
        values: 0x10
      - series: tenure_job_overdue_occurrences{job="tenure",instance="b",job_namespace="default",job_name="moved",cron="0 3 * * *",zone="UTC"}
        values: 1x10
    alert_rule_test:
      - { alertname: TenureJobOverdue, eval_time: 5m, exp_alerts: [] }
      - alertname: TenureJobOverdue
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, job_namespace: default, job_name: stopped, cron: 0 3 * * *, zone: UTC }
            exp_annotations:
              summary: Job stopped in namespace default of cluster tenure has missed 2 of its runs (0 3 * * *, UTC). The next is due at 1970-01-01 03:00:00 +0000 UTC.
              runbook_url: docs/reference/monitoring.md#overdue-job
      - { alertname: TenureJobOverdue, eval_time: 10m, exp_alerts: [] }

  - name: a job has only failed, and another never ran
    interval: 1m
    input_series:
      - series: tenure:job_max_age_seconds{job="tenure",job_namespace="default",job_name="failing"}
        values: 600x30
      - series: tenure_job_last_success_timestamp_seconds{job="tenure",instance="a",job_namespace="default",job_name="failing"}
        values: 0x30
      - series: tenure:job_max_age_seconds{job="tenure",job_namespace="default",job_name="absent"}
        values: 600x30
    alert_rule_test:
      - { alertname: TenureJobOverdue, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureJobOverdue
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, job_namespace: default, job_name: failing }
            exp_annotations:
              summary: Job failing in namespace default of cluster tenure has reported no success for 10m 0s.
              runbook_url: docs/reference/monitoring.md#overdue-job
          - exp_labels: { severity: warning, job: tenure, job_namespace: default, job_name: absent }
            exp_annotations:
              summary: Job absent in namespace default of cluster tenure has reported no success for 10m 0s.
              runbook_url: docs/reference/monitoring.md#overdue-job

  - name: a job has passed its time limit, and later succeeds
    interval: 1m
    input_series:
      - series: tenure_job_over_time{job="tenure",instance="a",job_namespace="default",job_name="backup"}
        values: _ 1 1 stale
      # This member is cut off, and does not learn of the success.
      - series: tenure_job_over_time{job="tenure",instance="b",job_namespace="default",job_name="backup"}
        values: _ 1 1 1
      - series: tenure_has_leader{job="tenure",instance="b"}
        values: 1 1 0 0
    alert_rule_test:
      - { alertname: TenureJobOverTime, eval_time: 0m, exp_alerts: [] }
      - alertname: TenureJobOverTime
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, job_namespace: default, job_name: backup }
            exp_annotations:
              summary: Job backup in namespace default of cluster tenure has passed its time limit.
              runbook_url: docs/reference/monitoring.md#job-over-time
      - { alertname: TenureJobOverTime, eval_time: 3m, exp_alerts: [] }

  - name: a job has used up its attempts, and later succeeds
    interval: 1m
    input_series:
      - series: tenure_job_out_of_attempts{job="tenure",instance="a",job_namespace="default",job_name="backup"}
        values: _ 1 1 stale
      # This member is cut off, and does not learn of the success.
      - series: tenure_job_out_of_attempts{job="tenure",instance="b",job_namespace="default",job_name="backup"}
        values: _ 1 1 1
      - series: tenure_has_leader{job="tenure",instance="b"}
        values: 1 1 0 0
    alert_rule_test:
      - { alertname: TenureJobOutOfAttempts, eval_time: 0m, exp_alerts: [] }
      - alertname: TenureJobOutOfAttempts
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, job_namespace: default, job_name: backup }
            exp_annotations:
              summary: Job backup in namespace default of cluster tenure has used up its attempts.
              runbook_url: docs/reference/monitoring.md#job-out-of-attempts
      - { alertname: TenureJobOutOfAttempts, eval_time: 3m, exp_alerts: [] }

  - name: one keyspace has many keys, and another large values
    interval: 1m
    input_series:
      - series: tenure_keyspace_keys_limit{job="tenure",instance="a"}
        values: 100x10
      - series: tenure_keyspace_bytes_limit{job="tenure",instance="a"}
        values: 1000x10
      - series: tenure_keyspace_keys{job="tenure",instance="a",keyspace="many"}
        values: 80 81x9
      - series: tenure_keyspace_bytes{job="tenure",instance="a",keyspace="many"}
        values: 100x10
      - series: tenure_keyspace_keys{job="tenure",instance="a",keyspace="large"}
        values: 1x10
      - series: tenure_keyspace_bytes{job="tenure",instance="a",keyspace="large"}
        values: 800 801x9
      - series: tenure_keyspace_keys{job="tenure",instance="a",keyspace="healthy"}
        values: 80x10
      - series: tenure_keyspace_bytes{job="tenure",instance="a",keyspace="healthy"}
        values: 800x10
    alert_rule_test:
      - { alertname: TenureKeyspaceFillingUp, eval_time: 5m, exp_alerts: [] }
      - alertname: TenureKeyspaceFillingUp
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, keyspace: many }
            exp_annotations:
              summary: Keyspace many of cluster tenure is more than 80 % full.
              runbook_url: docs/reference/monitoring.md#keyspace-filling-up
          - exp_labels: { severity: warning, job: tenure, keyspace: large }
            exp_annotations:
              summary: Keyspace large of cluster tenure is more than 80 % full.
              runbook_url: docs/reference/monitoring.md#keyspace-filling-up

  - name: one application fills a namespace, and two take turns in filling a member
    interval: 1m
    input_series:
      - series: tenure_limit_usage_ratio{job="tenure",instance="a",limit="leases",limit_namespace="prod",application="orders/"}
        values: 0.8 0.9x9
      - series: tenure_limit_usage_ratio{job="tenure",instance="a",limit="waits"}
        values: 0.8x10
      - series: tenure_limit_usage_ratio{job="tenure",instance="b",limit="waits",application="prod/mail"}
        values: _ 1 1 stale
      - series: tenure_limit_usage_ratio{job="tenure",instance="b",limit="waits",application="prod/web"}
        values: _ _ _ 1x7
    alert_rule_test:
      - { alertname: TenureLimitFillingUp, eval_time: 5m, exp_alerts: [] }
      - alertname: TenureLimitFillingUp
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, limit: leases, limit_namespace: prod }
            exp_annotations:
              summary: The limit on leases in namespace prod of cluster tenure is 90% full. Its largest user is orders/.
              runbook_url: docs/reference/monitoring.md#limit-filling-up
          - exp_labels: { severity: warning, job: tenure, limit: waits }
            exp_annotations:
              summary: The limit on waits of cluster tenure is 100% full. Its largest user is prod/web.
              runbook_url: docs/reference/monitoring.md#limit-filling-up

  - name: a CA reaches its last year
    interval: 1m
    input_series:
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure",instance="a",port="client",kind="ca"}
        values: 31536300x10
      - series: tenure_certificate_lifetime_seconds{job="tenure",instance="a",port="client",kind="ca"}
        values: 315360000x10
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure-short-lived",instance="a",port="client",kind="ca"}
        values: 9000000x10
      - series: tenure_certificate_lifetime_seconds{job="tenure-short-lived",instance="a",port="client",kind="ca"}
        values: 31536000x10
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure-last-days",instance="a",port="client",kind="ca"}
        values: 1000000x10
      - series: tenure_certificate_lifetime_seconds{job="tenure-last-days",instance="a",port="client",kind="ca"}
        values: 315360000x10
      - series: tenure_certificate_expiry_timestamp_seconds{job="tenure-healthy",instance="a",port="client",kind="leaf"}
        values: 9000000x10
      - series: tenure_certificate_lifetime_seconds{job="tenure-healthy",instance="a",port="client",kind="leaf"}
        values: 315360000x10
    alert_rule_test:
      - { alertname: TenureCaExpiring, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureCaExpiring
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, port: client }
            exp_annotations:
              summary: The CA of the client port of cluster tenure has less than a year left.
              runbook_url: docs/reference/monitoring.md#expiring-ca

  - name: the chart's backup job stops, or has no metrics
    interval: 1m
    input_series:
      - series: tenure:backup_max_age_seconds{namespace="n",cronjob="stopped"}
        values: 300x20
      - series: tenure:backup_max_age_seconds{namespace="n",cronjob="missing"}
        values: 300x20
      - series: tenure:backup_max_age_seconds{namespace="n",cronjob="healthy"}
        values: 300x20
      - series: tenure:backup_max_age_seconds{namespace="n",cronjob="new"}
        values: 300x20
      - series: kube_cronjob_status_last_successful_time{namespace="n",cronjob="stopped"}
        values: 60x20
      - series: kube_cronjob_status_last_successful_time{namespace="n",cronjob="healthy"}
        values: 0+60x20
      - series: kube_cronjob_created{namespace="n",cronjob="healthy"}
        values: 0x20
      - series: kube_cronjob_created{namespace="n",cronjob="new"}
        values: 900x20
    alert_rule_test:
      - { alertname: TenureBackupJobOverdue, eval_time: 9m, exp_alerts: [] }
      - alertname: TenureBackupJobOverdue
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: "n", cronjob: stopped }
            exp_annotations:
              summary: CronJob stopped in namespace n has no recent success.
              runbook_url: docs/reference/monitoring.md#overdue-backup-job
          - exp_labels: { severity: warning, namespace: "n", cronjob: missing }
            exp_annotations:
              summary: CronJob missing in namespace n has no recent success.
              runbook_url: docs/reference/monitoring.md#overdue-backup-job

  - name: a problem fires once, and only if no other alert has it
    interval: 1m
    input_series:
      - series: tenure_problem{job="tenure",instance="a",code="backups_stopped"}
        values: 1x20
      - series: tenure_problem{job="tenure",instance="b",code="backups_stopped"}
        values: 1x20
      - series: tenure_problem{job="tenure",instance="a",code="unreachable"}
        values: 1x20
      - series: tenure_problem{job="tenure",instance="a",code="backup_failed"}
        values: 1x20
      - series: tenure_problem{job="tenure",instance="a",code="disk_low"}
        values: 1x20
      - series: tenure_problem{job="tenure",instance="a",code="voters_missing"}
        values: 0x20
      - series: tenure_problem{job="tenure-paged",instance="a",code="unreachable"}
        values: 1x20
      - series: up{job="tenure-paged",instance="b"}
        values: 0x20
      - series: tenure_problem{job="tenure-paged",instance="a",code="backup_failed"}
        values: 1x20
      - series: tenure_backup_timestamp_seconds{job="tenure-paged",instance="a"}
        values: 0x20
      - series: tenure_backup_interval_seconds{job="tenure-paged",instance="a"}
        values: 60x20
    alert_rule_test:
      - { alertname: TenureProblem, eval_time: 9m, exp_alerts: [] }
      - alertname: TenureProblem
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, code: backups_stopped }
            exp_annotations:
              summary: Cluster tenure reports backups_stopped. Run `tenure status`.
              runbook_url: docs/reference/monitoring.md#other-problems
          - exp_labels: { severity: warning, job: tenure, code: unreachable }
            exp_annotations:
              summary: Cluster tenure reports unreachable. Run `tenure status`.
              runbook_url: docs/reference/monitoring.md#other-problems
          - exp_labels: { severity: warning, job: tenure, code: backup_failed }
            exp_annotations:
              summary: Cluster tenure reports backup_failed. Run `tenure status`.
              runbook_url: docs/reference/monitoring.md#other-problems

  - name: leaders keep stopping
    interval: 1m
    input_series:
      - series: tenure_election_unstable{job="tenure",instance="a",lease_namespace="prod",lease_name="billing/leader"}
        values: 1x10
      - series: tenure_election_unstable{job="tenure",instance="a",lease_namespace="prod",lease_name="recovered"}
        values: 1x5 stale
    alert_rule_test:
      - { alertname: TenureElectionUnstable, eval_time: 5m, exp_alerts: [] }
      - alertname: TenureElectionUnstable
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, lease_namespace: prod, lease_name: billing/leader }
            exp_annotations:
              summary: The leaders of billing/leader in namespace prod of cluster tenure keep stopping.
              runbook_url: docs/reference/monitoring.md#unstable-election

  - name: an application is refused, unless another member accepts it or it has merely become idle
    interval: 1m
    input_series:
      - series: tenure_application_denial_age_seconds{job="tenure",instance="a",application_namespace="prod",application="revoked"}
        values: 0+60x30
      - series: tenure_application_idle_seconds{job="tenure",instance="a",application_namespace="prod",application="revoked"}
        values: 0+60x30
      - series: tenure_application_denial_age_seconds{job="tenure",instance="a",application_namespace="prod",application="moved"}
        values: 0+60x30
      - series: tenure_application_idle_seconds{job="tenure",instance="a",application_namespace="prod",application="moved"}
        values: 0+60x30
      - series: tenure_application_idle_seconds{job="tenure",instance="b",application_namespace="prod",application="moved"}
        values: 1x30
      - series: tenure_application_denial_age_seconds{job="tenure",instance="a",application_namespace="prod",application="idle"}
        values: 3600+60x30
      - series: tenure_application_idle_seconds{job="tenure",instance="a",application_namespace="prod",application="idle"}
        values: 0+60x30
    alert_rule_test:
      - { alertname: TenureApplicationRefused, eval_time: 19m, exp_alerts: [] }
      - alertname: TenureApplicationRefused
        eval_time: 22m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, application_namespace: prod, application: revoked }
            exp_annotations:
              summary: Application revoked in namespace prod of cluster tenure was refused, and has had no accepted call for 20 minutes.
              runbook_url: docs/reference/monitoring.md#refused-application

  - name: shards have no worker, or keep failing
    interval: 1m
    input_series:
      - series: tenure_shards_unowned{job="tenure",instance="a",lease_namespace="prod",lease_name="outbox"}
        values: 256x10
      - series: tenure_shards_failing{job="tenure",instance="a",lease_namespace="prod",lease_name="views"}
        values: 1x10
      - series: tenure_shards_failing{job="tenure",instance="a",lease_namespace="prod",lease_name="recovered"}
        values: 1x5 stale
    alert_rule_test:
      - { alertname: TenureShardsUnowned, eval_time: 4m, exp_alerts: [] }
      - alertname: TenureShardsUnowned
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, lease_namespace: prod, lease_name: outbox }
            exp_annotations:
              summary: Shards of outbox in namespace prod of cluster tenure have no worker.
              runbook_url: docs/reference/monitoring.md#shards
      - alertname: TenureShardsFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: tenure, lease_namespace: prod, lease_name: views }
            exp_annotations:
              summary: The work on shards of views in namespace prod of cluster tenure keeps failing.
              runbook_url: docs/reference/monitoring.md#shards
