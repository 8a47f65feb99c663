#!/bin/sh
# Cargo starts its programs through this script. It hides the shell's settings from tests, whose
# servers and clients would otherwise use a real cluster or database. A test cannot change its own
# environment without `unsafe`. The programs of `cargo run` keep all variables.
case ${1%/*} in
*/out)
  for name in $(env | cut -d= -f1); do
    case $name in
    TENURE_SKIPPED | TENURE_PREVIOUS | *[!A-Z0-9_]*) ;;
    TENURE_* | PG* | NOTIFY_SOCKET) unset "$name" ;;
    esac
  done
  # A background job ignores SIGINT, and nohup ignores SIGHUP. The tested programs would inherit that.
  if env --default-signal true 2>/dev/null; then set -- env --default-signal "$@"; fi
  ;;
esac
exec "$@"
