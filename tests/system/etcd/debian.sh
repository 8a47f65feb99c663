# shellcheck shell=bash
# Unpacks packages of Debian 13 in a folder. That installs nothing, and needs no root.
#
# The packages come from $DEBIAN_MIRROR, or else from the Debian mirror that apt uses. apt verifies
# them with the keys in $DEBIAN_KEYRING, by default those of the package debian-archive-keyring.

unpack_debian() ( # absolute folder, packages
  fail() { echo "$*" >&2 && exit 1; }
  folder=$1
  shift
  keyring=${DEBIAN_KEYRING:-/usr/share/keyrings/debian-archive-keyring.gpg}
  [ -r "$keyring" ] || fail "$keyring is missing: install debian-archive-keyring, or set DEBIAN_KEYRING"
  # shellcheck disable=SC2016 # apt expands it.
  mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
  [ -n "$mirror" ] || fail "apt knows no Debian mirror: run apt-get update, or set DEBIAN_MIRROR"
  echo "fetching $* of Debian 13"
  mkdir -p "$folder"
  state=$(mktemp -d "$folder/apt.XXXXXX")
  trap 'rm -rf "$state"' EXIT
  mkdir -p "$state"/{lists,archives}/partial
  cd "$state/archives" || exit
  echo "deb [signed-by=$keyring target=Packages] $mirror trixie main" >"$state/sources.list"
  apt=(apt-get -qq -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=-
    -o Dir::State="$state" -o Dir::State::status=/dev/null -o Dir::Cache="$state"
    -o APT::Sandbox::User="$(id -un)")
  "${apt[@]}" update --error-on=any
  "${apt[@]}" download "$@"
  for file in *.deb; do dpkg-deb --extract "$file" "$folder"; done
)
