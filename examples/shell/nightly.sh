#!/bin/sh
# Once a night: keep this running on every machine, and one of them runs the job at 03:00 UTC.
# If the job fails or its machine dies, the job runs again. In a crontab, omit --repeat.
# shellcheck disable=SC2016  # the inner shell expands the variables that `tenure run` sets
export TENURE_HOLDER="${1:?usage: nightly.sh NAME}"

exec tenure run --ttl 5s --cron '0 3 * * *' --zone UTC --repeat --attempts 4 nightly -- sh -c '
  for _ in 1 2 3 4 5 6; do
    echo "$TENURE_HOLDER works on $TENURE_LEASE with token $TENURE_TOKEN"
    sleep 0.5
  done
  tenure check "$TENURE_LEASE" "$TENURE_TOKEN" >/dev/null &&
    echo "$TENURE_HOLDER finished with token $TENURE_TOKEN"'
