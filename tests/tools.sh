# shellcheck shell=bash
# Finds and installs what the stages of ./test need. Only Debian packages go outside target/.

# The Rust programs that go into target/tools, with their versions.
declare -A tools=([cargo-deny]=0.19 [cargo-nextest]=0.9.132 [mdbook]=0.5)
# What the user has to install.
declare -A instructions=(
  [cargo]=https://rustup.rs
  [python]='https://www.python.org/downloads (3.15 or later)'
  [node]='https://nodejs.org/en/download (26 or later)'
  [jdk]='https://adoptium.net/installation (25 or later)'
  [maven]='https://maven.apache.org/install.html (3.10 or later)'
  [micromamba]=https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html
)

is_at_least() { # version, command that prints a version
  local found
  found=$("${@:2}" | grep -oE '[0-9]+(\.[0-9]+)*') || return
  printf '%s\n' "$1" "${found%%$'\n'*}" | sort --version-sort --check=quiet
}

# Whether the programs or files of a package are there, however they were installed.
has_package() {
  local PATH=$PATH:/usr/sbin
  case $1 in
    postgresql) compgen -G '/usr/lib/postgresql/*/bin/initdb' ;;
    python) python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))' ;;
    node) is_at_least 26 node --version && npm --version ;;
    faketime) compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' ;;
    libzookeeper-java) [ -e /usr/share/java/zookeeper.jar ] ;;
    fonts-dejavu-core) [ -d /usr/share/fonts/truetype/dejavu ] ;;
    ca-certificates) [ -e /etc/ssl/certs/ca-certificates.crt ] ;;
    debian-archive-keyring) [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] ;;
    tzdata) [ -e /usr/share/zoneinfo/America/Havana ] ;;
    wine64) [ -e /usr/lib/wine/wine64 ] ;;
    libc6-dev) [ -e /usr/include/stdio.h ] ;;
    libprotobuf-dev) [ -d /usr/include/google/protobuf ] ;;
    protobuf-compiler) command -v protoc ;;
    gcc) command -v cc ;;
    binutils) command -v strip ;;
    jdk) is_at_least 25 javac --version ;;
    maven) is_at_least 3.10 mvn --version ;;
    dpkg-dev) command -v dpkg-shlibdeps ;;
    e2fsprogs) command -v mkfs.ext4 ;;
    etcd-server) command -v etcd ;;
    iproute2) command -v ip ;;
    nftables) command -v nft ;;
    procps) command -v ps ;;
    *) command -v "$1" ;;
  esac >/dev/null 2>&1
}

# Lists all needs that are missing. Then it installs them, or fails if it cannot.
provide() {
  local need packages=() programs=() can_install=true
  set -- "${@/#build/cargo-nextest}"
  [ $EUID != 0 ] || set -- "${@#root:}"
  for need in $(printf '%s\n' "$@" | sort -u); do
    if [[ $need == root:* ]] || has_package "$need"; then
      continue
    elif [ -n "${tools[$need]:-}" ]; then
      programs+=("$need")
    elif [ -n "${instructions[$need]:-}" ]; then
      echo "missing: $need. Install it as described at ${instructions[$need]}"
      can_install=false
    else
      packages+=("$need")
    fi
  done
  [ ${#programs[@]} = 0 ] || echo "missing tools, which ./test installs in target/tools: ${programs[*]}"
  if [ ${#packages[@]} != 0 ]; then
    printf 'missing packages. On Debian:\n\n    sudo apt-get update && sudo apt-get install --no-install-recommends %s\n\n' "${packages[*]}"
    if [ $EUID != 0 ] || ! has_package apt-get; then can_install=false; fi
  fi
  if ! $can_install; then
    echo "Nothing was run. Plain ./test needs only Rust and a C compiler."
    return 1
  fi
  if [ ${#packages[@]} != 0 ]; then
    echo "installing the packages"
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "${packages[@]}" >/dev/null
  fi
  for need in "${programs[@]}"; do install_tool "$need" "${tools[$need]}"; done
} >&2

install_from_conda() { # folder, package
  micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "$2"
}

install_tool() { # name, version
  if has_package micromamba; then
    install_from_conda "$PWD/target/tools/$1" "$1=$2"
  else
    echo "building $1"
    echo "With micromamba (https://mamba.readthedocs.io), it is downloaded instead."
    cargo install --locked --quiet --debug --root "target/tools/$1" "$1@=$2"
  fi
}

install_python() { tests/venv target/venv tests/requirements.txt; }

# Runs a command with a major version of PostgreSQL from conda-forge. The installation is temporary, and
# outside target/: under root, PostgreSQL runs as another user, who may have no access to this folder.
with_postgresql() ( # version, command
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  chmod 755 "$folder"
  install_from_conda "$folder/postgresql" "postgresql=$1"
  "$folder/postgresql/bin/postgres" --version
  PATH=$folder/postgresql/bin:$PATH "${@:2}"
)

for tool in "${!tools[@]}"; do export PATH=$PATH:$PWD/target/tools/$tool/bin; done
