#!/bin/sh
# Workers share 20 shards evenly. The command runs once for each shard of this worker.
# shellcheck disable=SC2016  # the inner shell expands the variables that `tenure run` sets
name="${1:?usage: shards.sh NAME}"

# TENURE_SLOT is the number of the shard, from 0 to 19.
exec tenure run --shards 20 --ttl 5s --holder "$name" shards -- sh -c '
  while :; do
    echo "$0 works on shards/$TENURE_SLOT with token $TENURE_TOKEN"
    sleep 0.5
  done' "$name"
