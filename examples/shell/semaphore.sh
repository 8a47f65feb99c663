#!/bin/sh
# At most three at a time: each round waits for one of three slots, works, and releases the slot.
# shellcheck disable=SC2016  # the inner shell expands the variables that `tenure run` sets
export TENURE_HOLDER="${1:?usage: semaphore.sh NAME}"

trap exit INT
while :; do
  tenure run --ttl 5s --slots 3 gpu -- sh -c '
    for _ in 1 2 3 4; do
      echo "$TENURE_HOLDER works on $TENURE_LEASE with token $TENURE_TOKEN"
      sleep 0.5
    done' || sleep 1
done
