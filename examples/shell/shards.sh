#!/bin/sh
# 20 shards on 5 workers. A worker takes up to 7 shards, so any three workers cover all 20.
# shellcheck disable=SC2016  # the inner shell expands the variables that `tenure run` sets
export TENURE_HOLDER="${1:?usage: shards.sh NAME}"

task() {
  trap 'kill $!; exit' TERM
  while :; do
    # TENURE_SLOT is the number of the shard, from 0 to 19.
    tenure run --ttl 5s --slots 20 shards -- sh -c '
      while :; do
        echo "$TENURE_HOLDER works on shards/$TENURE_SLOT with token $TENURE_TOKEN"
        sleep 0.5
      done' &
    wait $! || sleep 1
  done
}

# Background tasks ignore Ctrl-C, so stop them explicitly.
tasks=
trap 'kill $tasks; exit' INT TERM
for _ in 1 2 3 4 5 6 7; do
  task &
  tasks="$tasks $!"
  # The pause gives equal shares to workers that start together.
  sleep 0.5
done
wait
