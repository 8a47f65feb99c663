# For the alert TenureJobOverdue: the longest time that each scheduled job may go without a success.
# A job without a rule here has no alert. Uncomment the example, and copy it for each job. The label
# `job` names the cluster's scrape job in prometheus.yml. See docs/guide/jobs.md.
groups:
  - name: tenure-job-ages
    rules:
      # - record: tenure:job_max_age_seconds
      #   expr: 26 * 3600
      #   labels: { job: tenure, job_namespace: default, job_name: nightly }
