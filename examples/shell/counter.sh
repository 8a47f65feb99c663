#!/bin/sh
# A critical section: reads a counter in PostgreSQL, and writes it back. See ../counter.sql.
# shellcheck disable=SC2016  # the inner shell expands the variables that `tenure run` sets
export TENURE_HOLDER="${1:?usage: counter.sh NAME}"
: "${DATABASE_URL:?set it to postgres://USER@HOST/DATABASE}"

trap exit INT
while :; do
  # Both queries present the token, so the database rejects them once a newer holder has read.
  tenure run --ttl 5s counter -- sh -ec '
    value=$(psql -XAt "$DATABASE_URL" -c "SELECT read_counter($TENURE_TOKEN)")
    echo "$TENURE_HOLDER read $value with token $TENURE_TOKEN"
    sleep 0.5
    psql -X "$DATABASE_URL" -c "SELECT write_counter($TENURE_TOKEN, $value + 1)" >/dev/null
    echo "$TENURE_HOLDER wrote $((value + 1)) with token $TENURE_TOKEN"' || sleep 1
done
