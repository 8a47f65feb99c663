# shellcheck shell=bash disable=SC2034
# The common start of the packaging scripts. Their arguments are the programs to pack, at most one
# for each platform. Without any, they build one for this machine. They print the path of each file
# that they write.
#
#   NATIVE              a program that runs here, for the version and the man pages; default an argument
#   PROJECT_ADDRESS     the project's address for the metadata, as HOST/PATH; default none
#   OUT                 the output folder; default target/dist
#   COMPRESSION         the compression level, 1 to 9; default 6
#   SOURCE_DATE_EPOCH   the time stamp of all files; default that of the last commit
set -euo pipefail
umask 022
# shellcheck source=deploy/platform.sh
. "$(dirname "${BASH_SOURCE[0]}")/platform.sh"

if [ -z "${1:-}" ]; then
  (cd "$checkout" && cargo build --profile optimized --locked --package tenure --target-dir target)
  set -- "$checkout/target/optimized/tenure"
fi
# A script that packs a single program uses $program and $platform.
declare -A programs=()
glibc_programs=()
for program; do
  platform=$(platform_of "$program")
  [ -z "${programs[$platform]:-}" ] || fail "${programs[$platform]} and $program are both for $platform: give only one"
  program=$(realpath "$program")
  programs[$platform]=$program
  [[ $platform != *-linux ]] || glibc_programs+=("$program")
done
mapfile -t platforms < <(printf '%s\n' "${!programs[@]}" | LC_ALL=C sort)
host=$(uname -m)-linux
: "${NATIVE:=${programs[$host]:-${programs[$host-static]:-}}}"
[ -n "$NATIVE" ] || fail "a program for ${platforms[*]} cannot print its version here: set NATIVE to one for $host"
NATIVE=$(realpath "$NATIVE")
out=${OUT:+$(realpath -m "$OUT")}
cd "$checkout"

: "${out:=target/dist}" "${COMPRESSION:=6}"
: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct 2>/dev/null || date +%s)}"
export NATIVE SOURCE_DATE_EPOCH
version=$("$NATIVE" --version | cut -d' ' -f2)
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

# Runs a Python that has the tools to build packages.
packaging_python() {
  local tools=target/release-tools
  if ! $tools/bin/python -c 'import build.env, wheel.wheelfile' 2>/dev/null; then
    python3 -m venv --clear $tools
    $tools/bin/pip install --quiet --disable-pip-version-check build 'setuptools>=77' wheel >&2
  fi
  $tools/bin/python "$@"
}
