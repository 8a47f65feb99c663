# Alerts for Tenure. Each `runbook_url` names the section of the documentation that says what to do.
# It is a path in the repository: prefix it with the URL at which you host the repository.
# In the repository, edit deploy/prometheus/alerts.yml and its cases in alerts.test.yml. `just fix`
# copies it into the Helm chart.
groups:
  - name: tenure
    rules:
      - alert: TenureNoLeader
        expr: max by (job) (tenure_has_leader) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.job }} has no leader.
          runbook_url: docs/reference/monitoring.md#no-leader

      - alert: TenureMemberDown
        expr: up{job=~"tenure.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          runbook_url: docs/reference/monitoring.md#member-down

      - alert: TenureMemberNotServing
        expr: tenure_serving == 0 unless tenure_draining == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Member {{ $labels.instance }} does not serve requests.
          runbook_url: docs/reference/monitoring.md#member-not-serving

      - alert: TenureLeasesLost
        expr: sum by (job) (increase(tenure_grant_ends_total{reason="expired"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Leases of cluster {{ $labels.job }} expired in the last 5 minutes.
          runbook_url: docs/reference/monitoring.md#leases-lost

      # A job with a schedule needs no configuration. All members must agree, because one may lag.
      # Other jobs need an age in job-ages.yml. With `unless`, one without a metric fires too: it never ran.
      - alert: TenureJobOverdue
        expr: |
          min by (job, job_namespace, job_name, cron, zone) (tenure_job_overdue_occurrences)
          unless on (job, job_namespace, job_name) tenure_job_overdue_occurrences == 0
          or on (job, job_namespace, job_name)
          tenure:job_max_age_seconds unless on (job, job_namespace, job_name) (
            time() - max by (job, job_namespace, job_name) (tenure_job_last_success_timestamp_seconds)
            <= max by (job, job_namespace, job_name) (tenure:job_max_age_seconds)
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Job {{ $labels.job_name }} in namespace {{ $labels.job_namespace }} of cluster {{ $labels.job }}
            {{ if $labels.cron }}has missed {{ $value }} of its runs ({{ $labels.cron }}, {{ $labels.zone }}).
            {{- range printf "max(tenure_job_next_run_timestamp_seconds{job=%q,job_namespace=%q,job_name=%q})" $labels.job $labels.job_namespace $labels.job_name | query }}
            The next is due at {{ .Value | humanizeTimestamp }}.{{ end }}
            {{- else }}has reported no success for {{ $value | humanizeDuration }}.{{ end }}
          runbook_url: docs/reference/monitoring.md#overdue-job

      # These two fire at once. They ignore a member without a leader, which may have missed a run's end.
      - alert: TenureJobOverTime
        expr: |
          max by (job, job_namespace, job_name) (tenure_job_over_time unless on (job, instance) tenure_has_leader == 0)
        labels:
          severity: warning
        annotations:
          summary: >-
            Job {{ $labels.job_name }} in namespace {{ $labels.job_namespace }} of cluster {{ $labels.job }}
            has passed its time limit.
          runbook_url: docs/reference/monitoring.md#job-over-time

      - alert: TenureJobOutOfAttempts
        expr: |
          max by (job, job_namespace, job_name) (tenure_job_out_of_attempts unless on (job, instance) tenure_has_leader == 0)
        labels:
          severity: warning
        annotations:
          summary: >-
            Job {{ $labels.job_name }} in namespace {{ $labels.job_namespace }} of cluster {{ $labels.job }}
            has used up its attempts.
          runbook_url: docs/reference/monitoring.md#job-out-of-attempts

      # One member suffices, because each sees only the terms of its own clients. A term of five minutes
      # ends the series, so a short outage of the leaders' database does not alert.
      - alert: TenureElectionUnstable
        expr: max by (job, lease_namespace, lease_name) (tenure_election_unstable)
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: >-
            The leaders of {{ $labels.lease_name }} in namespace {{ $labels.lease_namespace }} of cluster
            {{ $labels.job }} keep stopping.
          runbook_url: docs/reference/monitoring.md#unstable-election

      - alert: TenureShardsUnowned
        expr: max by (job, lease_namespace, lease_name) (tenure_shards_unowned)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Shards of {{ $labels.lease_name }} in namespace {{ $labels.lease_namespace }} of cluster
            {{ $labels.job }} have no worker.
          runbook_url: docs/reference/monitoring.md#shards

      # A shard counts for five minutes after its last failure, so with the default pause, one does not alert.
      - alert: TenureShardsFailing
        expr: max by (job, lease_namespace, lease_name) (tenure_shards_failing)
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: >-
            The work on shards of {{ $labels.lease_name }} in namespace {{ $labels.lease_namespace }} of
            cluster {{ $labels.job }} keeps failing.
          runbook_url: docs/reference/monitoring.md#shards

      # The last condition spares an application that worked on for long after the denial, and is now idle.
      - alert: TenureApplicationRefused
        expr: |
          min by (job, application_namespace, application) (tenure_application_denial_age_seconds)
          unless min by (job, application_namespace, application) (tenure_application_idle_seconds) < 1200
          unless min by (job, application_namespace, application) (tenure_application_idle_seconds)
            < min by (job, application_namespace, application) (tenure_application_denial_age_seconds) - 1200
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            Application {{ $labels.application }} in namespace {{ $labels.application_namespace }} of cluster
            {{ $labels.job }} was refused, and has had no accepted call for 20 minutes.
          runbook_url: docs/reference/monitoring.md#refused-application

      - alert: TenureSlowExtends
        expr: |
          histogram_quantile(0.99, sum by (job, le) (rate(tenure_extend_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The p99 of extends in cluster {{ $labels.job }} is above 500 ms.
          runbook_url: docs/reference/monitoring.md#slow-extends

      - alert: TenureSlowDisk
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(tenure_disk_sync_duration_seconds_bucket[5m]))) > 0.1
          or max by (job, instance) (tenure_unsynced_seconds) > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The disk or database of {{ $labels.instance }} syncs slowly.
          runbook_url: docs/reference/monitoring.md#slow-disk

      - alert: TenureSlowCommits
        expr: |
          histogram_quantile(0.99, sum by (job, le) (rate(tenure_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The p99 of commits in cluster {{ $labels.job }} is above 250 ms.
          runbook_url: docs/reference/monitoring.md#slow-disk

      - alert: TenureMemberLagging
        expr: |
          max by (job, member) (
            tenure_member_lag_entries > 1000
            or tenure_member_contact_age_seconds > 10
            or (tenure_leader_contact_age_seconds > 10) * on (job, instance) group_left (member) tenure_member_info
          )
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.member }} of cluster {{ $labels.job }} lags behind the leader.
          runbook_url: docs/reference/monitoring.md#lagging-member

      - alert: TenureMemberLeftDraining
        expr: tenure_draining == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.instance }} has been draining for an hour.
          runbook_url: docs/reference/monitoring.md#member-left-draining

      - alert: TenureCertificateExpiring
        expr: |
          tenure_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless tenure_certificate_expiry_timestamp_seconds - time() >= tenure_certificate_lifetime_seconds / 4
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.kind }} certificate of the {{ $labels.port }} port of {{ $labels.instance }} has less than 14 days left.
          runbook_url: docs/reference/monitoring.md#expiring-certificate

      # TenureCertificateExpiring takes over for the last 14 days.
      - alert: TenureCaExpiring
        expr: |
          min by (job, port) (
            tenure_certificate_expiry_timestamp_seconds{kind="ca"} - time()
            < clamp_max(tenure_certificate_lifetime_seconds / 4, 365 * 86400)
          ) >= 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: The CA of the {{ $labels.port }} port of cluster {{ $labels.job }} has less than a year left.
          runbook_url: docs/reference/monitoring.md#expiring-ca

      - alert: TenureTokenExpiring
        expr: min by (job, role) (tenure_token_expiry_timestamp_seconds) - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: A token with the role {{ $labels.role }} in cluster {{ $labels.job }} has less than 7 days left.
          runbook_url: docs/reference/monitoring.md#expiring-token

      - alert: TenureBackupOverdue
        expr: time() - tenure_backup_timestamp_seconds > 2 * tenure_backup_interval_seconds
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.instance }} has no backup from the last two intervals.
          runbook_url: docs/reference/monitoring.md#overdue-backup

      # The Helm chart records the age. With `unless`, a CronJob without metrics fires too.
      - alert: TenureBackupJobOverdue
        expr: |
          tenure:backup_max_age_seconds unless on (namespace, cronjob) (
            time() - max by (namespace, cronjob) (kube_cronjob_status_last_successful_time or kube_cronjob_created)
            <= max by (namespace, cronjob) (tenure:backup_max_age_seconds)
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: CronJob {{ $labels.cronjob }} in namespace {{ $labels.namespace }} has no recent success.
          runbook_url: docs/reference/monitoring.md#overdue-backup-job

      - alert: TenureDiskFillingUp
        expr: |
          tenure_disk_free_bytes / tenure_disk_size_bytes < 0.1
          or (
            tenure_disk_free_bytes / tenure_disk_size_bytes < 0.4
            and predict_linear(tenure_disk_free_bytes[1h], 4 * 3600) < 0
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full, or will be within 4 hours.
          runbook_url: docs/reference/monitoring.md#disk-filling-up

      # The application is no label of the alert, because each change of it would restart `for`.
      - alert: TenureLimitFillingUp
        expr: max by (job, limit, limit_namespace) (tenure_limit_usage_ratio) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The limit on {{ $labels.limit }}{{ with $labels.limit_namespace }} in namespace {{ . }}{{ end }}
            of cluster {{ $labels.job }} is {{ $value | humanizePercentage }} full.
            {{ range printf "topk(1, tenure_limit_usage_ratio{job=%q,limit=%q,limit_namespace=%q})" $labels.job $labels.limit $labels.limit_namespace | query -}}
            Its largest user is {{ .Labels.application }}.{{ end }}
          runbook_url: docs/reference/monitoring.md#limit-filling-up

      - alert: TenureKeyspaceFillingUp
        expr: |
          max by (job, keyspace) (
            tenure_keyspace_keys / ignoring (keyspace) group_left tenure_keyspace_keys_limit > 0.8
            or tenure_keyspace_bytes / ignoring (keyspace) group_left tenure_keyspace_bytes_limit > 0.8
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Keyspace {{ $labels.keyspace }} of cluster {{ $labels.job }} is more than 80 % full.
          runbook_url: docs/reference/monitoring.md#keyspace-filling-up

      - alert: TenureConnectionsRunningOut
        expr: tenure_connections / tenure_connections_limit > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.instance }} uses more than 80 % of its connections.
          runbook_url: docs/reference/monitoring.md#connections-running-out

      - alert: TenureAuditLinesLost
        expr: increase(tenure_audit_lines_lost_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.instance }} could not write lines of its audit log.
          runbook_url: docs/reference/monitoring.md#lost-audit-lines

      - alert: TenureChangeUnfinished
        expr: max by (job) (tenure_problem{code=~"mixed_versions|upgrade_pending|old_ca"}) == 1
        for: 24h
        labels:
          severity: warning
        annotations:
          summary: An upgrade or a change of CA in cluster {{ $labels.job }} has been unfinished for a day.
          runbook_url: docs/reference/monitoring.md#unfinished-change

      # This covers every other code of `tenure status`, including future ones. The excluded codes have
      # their own alerts. Those after `unless` usually do, so they count only while these are silent.
      - alert: TenureProblem
        expr: |
          max by (job, code) (
            tenure_problem{
              code!~"mixed_versions|upgrade_pending|old_ca|member_unhealthy|draining|audit_lines_lost",
              code!~"certificate_expiring|certificate_expired|token_expiring|disk_low|connections_high|limit_high"
            } == 1
            unless (
              tenure_problem{code=~"no_leader|behind|stopping|disk_full|disk_stalled|overloaded|unreachable|lagging"}
              and on (job) ALERTS{alertname=~"TenureNoLeader|TenureMember(Down|NotServing|Lagging)", alertstate="firing"}
            )
            unless (
              tenure_problem{code=~"backup_failed|backup_overdue"} and on (job) ALERTS{alertname="TenureBackupOverdue"}
            )
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.job }} reports {{ $labels.code }}. Run `tenure status`.
          runbook_url: docs/reference/monitoring.md#other-problems
