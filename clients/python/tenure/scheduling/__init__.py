"""Jobs: work under a lease that runs once for each occurrence, and its reports.

schedule          the loop that runs a job, and retries it; `planner` asks the cluster when
occurrence        keys, markers and defaults
occurrence_start  takes the leases of an occurrence, and `occurrence_guard` ends it
job_guard         decides whether a job was interrupted, with `sigterm_watch`
exits             judges a job's sys.exit
report            sends the start and the outcome; `reasons` says why an attempt failed
"""
