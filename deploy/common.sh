# shellcheck shell=bash disable=SC2034
# The common start of the packaging scripts. Their first argument is the program to pack. Without
# it, they build a release. They write one file, and print its path.
#
#   OUT                 the output folder; default target/dist
#   COMPRESSION         the compression level, 1 to 9; default 6
#   SOURCE_DATE_EPOCH   the time stamp of all files; default that of the last commit
set -euo pipefail
umask 022
program=${1:+$(realpath "$1")}
out=${OUT:+$(realpath -m "$OUT")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [ -z "$program" ]; then
  cargo build --profile optimized --locked --package tenure --target-dir target
  program=$PWD/target/optimized/tenure
fi
: "${out:=target/dist}" "${COMPRESSION:=6}"
: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct 2>/dev/null || date +%s)}"
export SOURCE_DATE_EPOCH
version=$("${NATIVE:-$program}" --version | cut -d' ' -f2)
mkdir -p "$out"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Runs tar so that the same files give the same archive.
stable_tar() { tar --numeric-owner --owner 0 --group 0 --sort name --mtime "@$SOURCE_DATE_EPOCH" "$@"; }
