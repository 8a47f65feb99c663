# shellcheck shell=bash disable=SC2034
# The common start of the packaging scripts. Their first argument is the program to pack. Without
# it, they build a release. They print the path of each file that they write.
#
#   PROJECT_ADDRESS     the project's address for the metadata, as HOST/PATH; default none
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
homepage=${PROJECT_ADDRESS:+https://$PROJECT_ADDRESS}
mkdir -p "$out"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Runs tar so that the same files give the same archive.
stable_tar() { tar --numeric-owner --owner 0 --group 0 --sort name --mtime "@$SOURCE_DATE_EPOCH" "$@"; }

# Shows a command's output only if it fails.
quietly() { "$@" >"$work/log" 2>&1 || { cat "$work/log" >&2 && exit 1; }; }

# Copies these paths to $work/source, without the files that git ignores.
copy_sources() {
  mkdir -p "$work/source"
  git ls-files -z --cached --others --exclude-standard -- "$@" |
    tar --create --null --ignore-failed-read --files-from - | tar --extract --directory "$work/source"
}

# Prints the oldest version of glibc that has all symbols of the program, such as 2.35.
needed_glibc() {
  objdump --private-headers "$program" | grep -oP ' GLIBC_\K\d+\.\d+' | sort --version-sort | tail -n 1 ||
    { echo "$program does not use glibc: build it for a target *-linux-gnu" >&2 && exit 2; }
}

# Runs a Python that has the tools to build packages.
packaging_python() {
  local tools=target/release-tools
  if ! $tools/bin/python -c 'import build.env, wheel.wheelfile' 2>/dev/null; then
    python3 -m venv --clear $tools
    $tools/bin/pip install --quiet --disable-pip-version-check build 'setuptools>=77' wheel >&2
  fi
  $tools/bin/python "$@"
}
