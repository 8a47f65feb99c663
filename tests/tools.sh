# shellcheck shell=bash
# Installs what the stages of ./test need, if it is missing. Nothing but Debian packages stays
# installed outside target/.

# Whether the programs or files of a Debian package are there, however they were installed.
has_package() {
  local PATH=$PATH:/usr/sbin
  case $1 in
    postgresql) compgen -G '/usr/lib/postgresql/*/bin/initdb' ;;
    python3-venv) python3 -c 'import venv, ensurepip' ;;
    golang-github-lib-pq-dev) [ -d /usr/share/gocode/src/github.com/lib/pq ] ;;
    faketime) compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' ;;
    libzookeeper-java) [ -e /usr/share/java/zookeeper.jar ] ;;
    fonts-dejavu-core) [ -d /usr/share/fonts/truetype/dejavu ] ;;
    ca-certificates) [ -e /etc/ssl/certs/ca-certificates.crt ] ;;
    debian-archive-keyring) [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] ;;
    tzdata) [ -e /usr/share/zoneinfo/America/Havana ] ;;
    libc6-dev) [ -e /usr/include/stdio.h ] ;;
    gcc) command -v cc ;;
    binutils) command -v strip ;;
    default-jre-headless) command -v java ;;
    dpkg-dev) command -v dpkg-shlibdeps ;;
    e2fsprogs) command -v mkfs.ext4 ;;
    etcd-server) command -v etcd ;;
    iproute2) command -v ip ;;
    nftables) command -v nft ;;
    procps) command -v ps ;;
    *) command -v "$1" ;;
  esac >/dev/null 2>&1
}

# Runs a command under a lock, because stages run side by side. A daemon that the command starts does
# not inherit the lock.
exclusively() { { flock 9; "$@" 9>&-; } 9>"target/test/$1.lock"; }

# Installs Debian packages. Without root, prints the command and fails.
need() { exclusively install_packages "$@"; }
install_packages() {
  local package missing=()
  for package in "$@"; do has_package "$package" || missing+=("$package"); done
  [ ${#missing[@]} -gt 0 ] || return 0
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    echo "This stage needs more programs. On Debian: sudo apt-get install ${missing[*]}" >&2
    return 1
  fi
  echo "installing ${missing[*]}"
  if [ ! -e target/test/apt-updated ]; then
    apt-get update -qq
    touch target/test/apt-updated
  fi
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "${missing[@]}" >/dev/null
}

# For suites that skip their tests without root.
need_as_root() { [ "$(id -u)" != 0 ] || need "$@"; }

need_nextest() {
  if ! cargo nextest --version >/dev/null 2>&1; then
    echo "installing cargo-nextest"
    cargo install --locked --quiet --debug --root target/tools/nextest cargo-nextest@0.9.143
  fi
}

python=$PWD/target/python
need_python() {
  need python3-venv
  exclusively install_python
}
install_python() {
  if ! "$python/bin/python" -c 'import freezegun, gevent, mypy, pytest, ruff, websockets' 2>/dev/null; then
    python3 -m venv --clear "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check 'websockets>=15' mypy==2.4.1 ruff==0.17.7 \
      'freezegun>=1.5' 'gevent>=24' 'pytest>=8'
  fi
}

# If a Rust program is missing, installs this version of it: from conda-forge if micromamba is
# there, or else from source.
need_program() {
  if command -v "$1" >/dev/null; then
    return
  elif command -v micromamba >/dev/null; then
    micromamba create --yes --quiet --prefix "$PWD/target/tools/$1" --channel conda-forge "$1=$2"
  else
    echo "building $1; with micromamba (https://mamba.readthedocs.io), it would be downloaded"
    cargo install --locked --quiet --debug --root "target/tools/$1" "$1@^$2"
  fi
}

# Runs a command with a major version of PostgreSQL from conda-forge. The installation is temporary, and
# outside target/: under root, PostgreSQL runs as another user, who may have no access to this folder.
with_postgresql() ( # version, command
  if ! command -v micromamba >/dev/null; then
    echo "This stage needs micromamba, to get PostgreSQL $1 from conda-forge. Install it as described at" \
      "https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html" >&2
    exit 1
  fi
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  chmod 755 "$folder"
  micromamba create --yes --quiet --prefix "$folder/postgresql" --override-channels --channel conda-forge "postgresql=$1"
  "$folder/postgresql/bin/postgres" --version
  PATH=$folder/postgresql/bin:$PATH "${@:2}"
)

export PATH=$PATH:$PWD/target/tools/nextest/bin:$PWD/target/tools/mdbook/bin:$PWD/target/tools/cargo-deny/bin
