# For the alert TenureJobOverdue: the longest time that a job may go without a success. A job that
# has run with --cron needs no rule here. Uncomment the example, and copy it for each other job. The
# label `job` names the cluster's scrape job in prometheus.yml. See docs/reference/jobs.md.
groups:
  - name: tenure-job-ages
    rules:
      # - record: tenure:job_max_age_seconds
      #   expr: 26 * 3600
      #   labels: { job: tenure, job_namespace: default, job_name: nightly }
