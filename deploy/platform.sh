# shellcheck shell=bash
# Functions that inspect and install a program of any platform, without running it. A platform is
# ARCHITECTURE-SYSTEM, as `deploy/compile --list` prints it.
shopt -s inherit_errexit
checkout=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")

fail() { echo "$*" >&2 && exit 2; }

# Prints a little-endian number of a file in hexadecimal.
number_at() { # file, offset, bytes
  od --address-radix n --endian little --skip-bytes "$2" --read-bytes "$3" --format "x$3" "$1" 2>/dev/null | tr -d ' '
}

# Prints the dynamic loader of a Linux program, or nothing for a static program.
loader_of() { LC_ALL=C readelf --program-headers "$1" | sed -n 's/.*interpreter: \(.*\)]/\1/p'; }

libraries_of() { objdump --private-headers "$1" | sed -n 's/^ *NEEDED *//p'; }

platform_of() {
  local architecture
  # The magic number, Mach-O's cputype and ELF's e_machine.
  case $(number_at "$1" 0 4):$(number_at "$1" 4 4):$(number_at "$1" 18 2) in
    feedfacf:0100000c:*) echo aarch64-macos && return ;;
    464c457f:*:003e) architecture=x86_64 ;;
    464c457f:*:00b7) architecture=aarch64 ;;
    *) fail "$1 is not a program for a platform of 'deploy/compile --list': build one with deploy/compile" ;;
  esac
  case $(loader_of "$1") in
    '') echo "$architecture-linux-static" ;;
    */ld-linux-*) echo "$architecture-linux" ;;
    *) fail "$1 is not static, and does not use glibc: build it with deploy/compile" ;;
  esac
}

rust_target() { # platform
  case $1 in
    *-linux) echo "${1%%-*}-unknown-linux-gnu" ;;
    *-static) echo "${1%%-*}-unknown-linux-musl" ;;
    *-macos) echo "${1%%-*}-apple-darwin" ;;
  esac
}

# Images use the same names as Debian.
debian_architecture() { # platform
  case $1 in
    x86_64-linux) echo amd64 ;;
    aarch64-linux) echo arm64 ;;
    *) fail "a Debian package or an image cannot contain the program for $1: give one that uses glibc" ;;
  esac
}

# Prints the oldest version of glibc that has all symbols of these programs, such as 2.17.
needed_glibc() { objdump --private-headers "$@" | grep -oP ' GLIBC_\K\d+\.\d+' | sort --version-sort | tail -n 1; }

# Prints the oldest version of macOS that a program accepts, such as 13.0.
needed_macos() {
  local offset=32 left minimum lc_build_version=00000032
  for ((left = 0x$(number_at "$1" 16 4); left > 0; left--)); do
    if [ "$(number_at "$1" $offset 4)" = $lc_build_version ]; then
      minimum=0x$(number_at "$1" $((offset + 12)) 4)
      echo "$((minimum >> 16)).$((minimum >> 8 & 255))" && return
    fi
    offset=$((offset + 0x$(number_at "$1" $((offset + 4)) 4)))
  done
  fail "$1 states no version of macOS: build it with deploy/compile"
}

# Prints the folder with the glibc of another architecture. Only the first gets security updates.
foreign_libraries() { # platform
  local folder
  for folder in "/lib/$1-gnu" "/usr/$1-gnu/lib"; do
    [ ! -e "$folder/libc.so.6" ] || { echo "$folder" && return; }
  done
  fail "the image needs glibc for $1: install the Debian package libc6-$(debian_architecture "$1")-cross"
}

# Unlike `strip`, this tool handles every architecture.
rust_objcopy() {
  LD_LIBRARY_PATH=$(rustc --print sysroot)/lib "$(rustc --print target-libdir)/../bin/rust-objcopy" "$@"
}

install_program() { # program, destination
  mkdir -p "$(dirname "$2")"
  case $(platform_of "$1") in
    # Stripping rewrites the signed file, and no test can show that macOS accepts the result.
    *-macos) cp "$1" "$2" ;;
    *) rust_objcopy --strip-all "$1" "$2" ;;
  esac
  chmod 755 "$2"
}

# A program for Linux contains mimalloc. A static one contains musl too, parts of which Zig replaces.
install_licences() { # program, folder
  install -D -m 644 -t "$2" "$checkout/LICENSE"
  [[ $(platform_of "$1") != *-linux* ]] || install -m 644 -t "$2" "$checkout"/deploy/licences/LICENSE-mimalloc
  [[ $(platform_of "$1") != *-static ]] || install -m 644 -t "$2" "$checkout"/deploy/licences/LICENSE-{musl,Zig}
}
