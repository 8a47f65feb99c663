#!/bin/sh
# Leader election: of all processes that run this script, one works at a time.
# shellcheck disable=SC2016  # the inner shell expands the variables that `tenure run` sets
export TENURE_HOLDER="${1:?usage: election.sh NAME}"

trap exit INT
while :; do
  # `tenure run` waits for the lease, and terminates the command before the lease is lost.
  tenure run --ttl 5s --standby leader -- sh -c '
    while :; do
      echo "$TENURE_HOLDER works on $TENURE_LEASE with token $TENURE_TOKEN"
      sleep 0.5
    done' || sleep 1
done
