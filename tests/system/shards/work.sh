#!/usr/bin/env bash
# usage: work.sh LINGER_SECONDS FAILING_SLOT
#
# The work of one shard under `tenure run --shards`. It prints the events of a conformance driver.
report() { echo "{\"$1\":\"$TENURE_TOKEN\",\"slot\":$TENURE_SLOT,\"at_ms\":$((${EPOCHREALTIME/[.,]/} / 1000))}"; }

# A `read` from this pipe sleeps without a further process.
exec 3<> <(:)
linger=$1
trap 'read -rt "$linger" -u 3; report stopped; exit' TERM
report started
if [ "$TENURE_SLOT" = "$2" ]; then
  report stopped
  exit 3
fi
read -ru 3
