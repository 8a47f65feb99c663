#!/bin/sh
# A replica of a service with a leader, a lock in a request, and a scheduled job. See ../web.sql.
#
#   web.sh                  runs the leader and the job until SIGTERM; the job writes to the folder $REPORTS
#   web.sh charge ACCOUNT   handles one request; let your web server call it
: "${DATABASE_URL:?set it to postgres://USER@HOST/DATABASE}"

execute() { # statement, value of :'key'
  # With a trap, the shell waits for psql. If psql were killed, its statement would outlive the lease.
  trap 'exit 143' TERM
  echo "$1" | psql -Xq -v ON_ERROR_STOP=1 -v token="$TENURE_TOKEN" -v key="${2-}" "$DATABASE_URL" && return
  echo "the work under $TENURE_LEASE failed" >&2
  exit 1
}

serve() {
  # With -c, the whole line runs under the lease. A replica that skips the job leaves the archive alone.
  # The line needs its own trap, because the exit of its shell would terminate psql.
  # shellcheck disable=SC2016
  SCRIPT=$0 tenure run --cron '* * * * *' --zone UTC --repeat --attempts 4 --retry-after 5s --finish-within 20s \
    billing/report -c 'trap "exit 143" TERM; "$SCRIPT" report | gzip >"${REPORTS:-.}/$TENURE_OCCURRENCE.gz"' &
  job=$!
  trap 'kill $job $!; wait; exit 0' INT TERM
  # `tenure run` exits after one term. This loop does what Restart=always does under systemd.
  while :; do
    tenure run --standby billing/leader -- "$0" sweep &
    wait $!
    sleep 2 &
    wait $!
  done
}

case "${1:-serve}" in
  serve) serve ;;
  charge)
    lease="billing/account/${2:?name an account}"
    tenure run --timeout 30s --patience 30s "$lease" -- "$0" debit "$2" && exit
    echo "the charge of $2 failed: exit code $?" >&2
    exit 1
    ;;
  # `tenure run` starts these three under their leases.
  sweep) while execute "INSERT INTO sweeps VALUES (:token)"; do sleep 1; done ;;
  report) execute "INSERT INTO reports VALUES (:'key', :token) RETURNING *" "$TENURE_OCCURRENCE" ;;
  debit) execute "INSERT INTO charges VALUES (:'key', :token)" "$2" ;;
  *) echo "usage: web.sh [charge ACCOUNT]" >&2 && exit 2 ;;
esac
