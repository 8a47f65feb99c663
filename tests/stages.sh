# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# The stages of ./test. A new test needs no line here, unless it needs a new package: its folder
# and its marker, or its target and its module, decide its stage.

stages=()
declare -A tier steps about needs command ignores
stage() { # name, tier, parts, description
  stages+=("$1")
  tier[$1]=$2 steps[$1]=$3 about[$1]=$4
}
# A need is a Debian package, or a tool of tools.sh, or `build`: the debug binaries. With `root:`,
# only root needs it, because other users skip those tests.
part() { # name, needs, command
  needs[$1]=$2 command[$1]=$3
}

stage quick '' quick 'the short Rust tests that need no other program'
stage lints --ci 'lints java-lints book' 'formats, linters and type checkers; the links of the book'
stage clippy --ci 'clippy doctests' 'clippy, and the examples in doc comments'
stage suites --ci 'java node dashboard go' 'all clients, the data of all releases, etcd, Juju, the chart, alerts, a browser'
stage rust --ci rust 'the Rust tests that are slow or need other programs'
stage torture --ci torture 'real processes under faults of the network, disks and clocks'
stage simulations --ci simulations 'deterministic simulations with fixed seeds'
stage binaries --full fast 'an optimized binary'
stage releases --full earlier 'the binary of the previous release'
stage slow --full 'rustdoc deny kubelock' 'the slow tests of each suite; a first lease from the Debian package and the chart'
stage interop --full 'questions postgresql monitoring' 'programs for etcd, Prometheus, PostgreSQL 14 and 18'
stage exclusive --full 'upgrade java-full java-torture sync-torture database scenarios cuts' 'upgrades, and tests that need a quiet machine'
stage planted --search 'planted-simulations planted-clients' 'each planted bug must be caught'
stage searches --search 'seeds properties nights fuzz differential robustness spellings faults database-faults power-cuts weeks' 'new seeds, fuzzing and long runs'
stage packages named 'publish consumers packaging' 'every package, the chart in Kubernetes, and the clients under Wine'
stage benchmarks named 'benches bench-suites' 'the benchmarks give sound results; their speed is not judged'

py='build python openssl procps'
java='jdk maven'
clients="$py $java node"
etcd="$py debian-archive-keyring postgresql"
programs="$etcd $java libprotobuf-dev node protobuf-compiler"
peers="$py $java etcd-server libzookeeper-java postgresql redis-server"
packaging="$py $java binutils ca-certificates curl dpkg-dev lintian micromamba node strace umoci root:debootstrap root:faketime root:iproute2 root:nftables"
browser='build chromium fonts-dejavu-core node openssl'
faults='build root:e2fsprogs root:faketime root:iproute2 root:nftables root:procps'

part quick '' 'cargo test --tests --no-fail-fast -- --quiet --skip slow::'
part lints 'node python shellcheck' lints
part java-lints "$java" 'clients/java/run lint'
part book 'build mdbook' docs/build
part clippy '' clippy
part doctests '' 'cargo test "${workspace[@]}" --doc --quiet'
part rust 'build ca-certificates curl etcd-server iproute2 openssl pgbouncer postgresql procps prometheus strace' \
  "rust_tests 'binary(external) + test(slow::) + package(torture)'"
part go "$py" 'in_memory clients/go/run'
part node 'build node openssl' 'in_memory clients/node/run'
part java "build $java openssl" 'in_memory clients/java/run'
part dashboard "$browser postgresql prometheus" 'tests/monitoring/run tour'
part torture "$faults $clients" 'install_python; torture --each 4'
part simulations cargo-nextest 'sim_tests run --no-fail-fast --status-level slow; simulate 0 1'

# With the examples, the dependencies have the same features as for clippy, and are not checked again.
part rustdoc '' 'RUSTDOCFLAGS="-D warnings" cargo doc --workspace --lib --bins --examples --no-deps --quiet'
# `just deny` also checks advisories, which needs the internet.
part deny cargo-deny 'cargo deny check --hide-inclusion-graph licenses bans sources'
part kubelock "$py" 'fast clients/go/kubelock/run lint; fast clients/go/kubelock/run'
part questions "$browser faketime postgresql prometheus strace" 'fast tests/monitoring/run questions'
part postgresql 'build micromamba openssl pgbouncer' other_postgresql_versions
part fast build 'fast true'
part earlier build 'tests/released/upgrade --only-build'
part upgrade build tests/released/upgrade
part java-full "build $java openssl" 'fast in_memory clients/java/run test -DexcludedGroups=none -Dtenure.keys=100000'
part java-torture "$faults $py $java" 'install_python; fast torture --each 4 --clients rust,java'
part sync-torture "$faults $py" 'install_python; fast torture --each 4 --clients rust,sync'
part monitoring "$browser postgresql prometheus" 'fast tests/monitoring/run rest'
part database "$faults root:postgresql" 'fast torture postgres'
part scenarios "$faults root:postgresql" 'fast torture --scenarios'
part cuts "$faults" 'fast torture cuts --runs 1'

part planted-simulations cargo-nextest 'build_simulations; target/checked/leader_sim --planted; target/checked/cluster_sim --planted'
part planted-clients "$py" 'fast tests/pytest tests/conformance -m search'
# Each run has a new $seed, for the parts that take one. A simulation prints the seed that fails: add
# it to tests/sim/regressions.
part seeds cargo-nextest 'build_simulations; simulate $((seed * 100000)) 5'
part properties '' properties
part nights '' 'EXPLORER_NIGHTS=100000 PROPTEST_RNG_SEED=$seed cargo test --tests --quiet random_nights'
part fuzz g++ 'tests/fuzz/run 10'
part differential "$etcd" 'fast tests/pytest tests/system/etcd/differential -m search --seed=$seed'
part robustness "$programs" 'fast tests/pytest tests/system/etcd/{test_robustness.py,programs} -m search'
part spellings "$py postgresql" 'fast tests/pytest tests/released -m search'
part faults "$faults $clients" 'install_python; fast torture --seconds 120 --seed $seed'
part database-faults "$faults root:postgresql" 'fast torture postgres --full'
part power-cuts "$faults" 'fast torture cuts --runs 3'
part weeks "$clients haproxy postgresql" 'fast tests/pytest tests/system/week -m "not slow" --seeds=$seed'

part publish '' package_crates
part consumers 'build node' 'clients/node/run consumers'
part packaging "$clients $packaging etcd-server postgresql wine64" 'fast tests/pytest tests/system/{install,kubernetes,windows} -m packaging'
part benches 'build etcd-server postgresql procps redis-server strace' benches
part bench-suites "$clients $peers $programs micromamba valgrind" bench_suites

gate='not search and (not packaging or first_lease)'
# Each Python suite has a part for each tier. The long ones go to the front, for a run without target/times.
suites_at_once=3
for folder in tests/system/[a-z]*/ clients/python/tests tests/released tests/conformance; do
  name=$(basename "${folder%/tests}")
  # These suites test only a release's packages: see docs/internals/releasing.md.
  [[ $name != release && $name != windows ]] || continue
  part "$name.ci" "$clients $etcd curl haproxy micromamba nginx redis-server root:iproute2" "suite $folder 'not slow'"
  part "$name.slow" "$clients $packaging etcd-server haproxy nginx postgresql redis-server root:tzdata" "fast suite $folder 'slow and not exclusive and $gate'"
  part "$name.exclusive" "$clients $packaging debian-archive-keyring haproxy nginx postgresql redis-server root:tzdata" "fast suite $folder 'exclusive and $gate'"
  case $name in
    conformance | released | python | week) steps[suites]="$name.ci ${steps[suites]}" ;;
    *) steps[suites]+=" $name.ci" ;;
  esac
  case $name in
    etcd) steps[interop]="$name.slow ${steps[interop]}" needs[$name.slow]="$programs etcd-server" ;;
    conformance | install | kubernetes) steps[slow]="$name.slow ${steps[slow]}" ;;
    *) steps[slow]+=" $name.slow" ;;
  esac
  steps[exclusive]+=" $name.exclusive"
done

# The groups of files in resume.sh that cannot change a part's result. The default is `pages`.
ignore() { # groups, parts
  local name
  for name in "${@:2}"; do ignores[$name]=$1; done
}
ignore '' quick book
ignore 'pages python go node java deploy' clippy doctests simulations rustdoc deny fast earlier upgrade database scenarios cuts
ignore 'pages go node java deploy' python.{ci,slow,exclusive} sync-torture
ignore 'pages python node java deploy' go kubelock
ignore 'pages python go java deploy' node
ignore 'pages python go node deploy' java java-full
ignore 'pages rust python go node deploy' java-lints
ignore 'pages python go node java' dashboard monitoring questions

# Aliases for tests that the parts above include.
part python "$py" 'tests/pytest clients/python/tests'
part conformance "$clients haproxy" 'tests/pytest tests/conformance/test_{rules,schedules,order,silence,members,secrets,variables,addresses,balancers}.py -m "not slow"'
part contract "$clients" 'tests/pytest tests/conformance/test_{contract,jwts,tables}.py'
part proxies "$clients haproxy nginx" 'tests/pytest tests/conformance/test_proxies.py -m "not slow"'
part clients "$clients haproxy nginx" 'tests/pytest tests/conformance -m "slow and not exclusive"; clients/node/run consumers'
part released "$py postgresql" 'tests/pytest tests/released'
part etcd "$etcd" 'tests/pytest tests/system/etcd -m "not slow"'
part programs "$programs" 'tests/pytest tests/system/etcd/programs'
part patroni "$etcd strace" 'tests/pytest tests/system/etcd/patroni'
part install "$clients $packaging postgresql" 'tests/pytest tests/system/install -m "not exclusive"'
part helm "$packaging etcd-server postgresql" 'tests/pytest tests/system/kubernetes'
part examples "$clients postgresql" 'tests/pytest tests/system/examples'
part juju "$py" 'tests/pytest tests/system/juju'
part openapi "$py" 'tests/pytest tests/system/openapi'
part recipes "$py postgresql redis-server" 'tests/pytest tests/system/recipes'
part schedule "$clients postgresql root:faketime root:iproute2 root:tzdata" 'tests/pytest tests/system/schedule'
part services "$clients" 'tests/pytest tests/system/services'
part spring "$py $java postgresql redis-server" 'tests/pytest tests/system/spring'
part week "$clients haproxy postgresql" 'tests/pytest tests/system/week'

# CI uses the binaries of the test build. Another build would compile the dependencies again, with other features.
export TENURE_BIN=$PWD/target/debug/tenure
workspace=(--workspace --exclude sim --exclude benches --exclude tenure-bench)
# `--tests` and `--all-targets` leave out the targets `external`, even beside `--test external`.
test_targets=(--lib --bins --test '*')

build_tests() {
  # This includes the examples, which the suites run.
  cargo test "${workspace[@]}" --no-run --quiet
  cargo nextest list "${workspace[@]}" "${test_targets[@]}" --list-type binaries-only --message-format json >"$work/binaries.json"
  cargo metadata --format-version 1 --no-deps >"$work/packages.json"
}

# Runs a command with an optimized `tenure`, because unoptimized members saturate two cores. That
# profile has no link-time optimization, and builds in a third of the time. The suites look for the
# examples beside the binary.
fast() {
  local folder=$work/fast
  (
    flock 9
    [ ! -e "$folder/tenure" ] || exit 0
    cargo build --quiet --profile simulation --package tenure
    mkdir -p "$folder"
    ln -sfn "$PWD/target/debug/examples" "$folder/examples"
    ln target/simulation/tenure "$folder/tenure"
  ) 9>"$folder.lock"
  TENURE_BIN=$folder/tenure "$@"
}

# Runs tests without Cargo, which another stage may be using.
rust_tests() { # filter
  cargo nextest run --binaries-metadata "$work/binaries.json" --cargo-metadata "$work/packages.json" \
    --no-fail-fast --status-level "${NEXTEST_STATUS_LEVEL:-slow}" -E "$1"
}

# Keeps a command's temporary files in memory, if there is room. On a busy disk, one sync can
# outlast the ttl of a test's lease.
in_memory() {
  local free
  free=$(findmnt --first-only --noheadings --bytes --output AVAIL --options nonoexec /dev/shm) || free=0
  if ((free >= 2 << 30)); then TMPDIR=/dev/shm "$@"; else "$@"; fi
}

# Exit code 5 means that the suite has no test with these markers. Conformance has some of each
# kind, so a wrong marker cannot pass everywhere.
suite() { # folder, markers
  local code=0
  tests/pytest "$1" -m "$2" || code=$?
  [[ $code -eq 5 && $1 != tests/conformance ]] || return $code
}

lints() {
  install_python
  cargo fmt --all --check
  cargo fmt --check --manifest-path tests/fuzz/Cargo.toml
  git ls-files -z '*.py' | xargs -0 target/venv/bin/ruff format --check --quiet --force-exclude
  git ls-files -z '*.py' | xargs -0 target/venv/bin/ruff check --quiet --force-exclude
  target/venv/bin/mypy
  (cd clients/python && ../../target/venv/bin/lint-imports --no-cache --no-logo)
  git grep -zlE '^(#!.*\b(ba)?sh$|# shellcheck shell=)' -- ':!*.'{md,py,rs} | xargs -0 shellcheck --external-sources
  for script in clients/{go,node}/run tests/monitoring/run tests/{system/etcd/programs,bench/locks}/tools; do "$script" lint; done
}

clippy() {
  cargo clippy --workspace "${test_targets[@]}" --examples --benches --quiet -- -D warnings
  # The code for macOS. With the examples, the dependencies are not checked again.
  cargo clippy --workspace --bins --examples --features tenure/portable --quiet -- -D warnings
}

# Repeats the tests in the files that use a seed, with a new one.
properties() {
  local names
  mapfile -t names < <(git grep -zlE 'proptest!|TestRunner|PROPTEST_RNG_SEED' -- '*.rs' |
    xargs -0 grep -hA3 '#\[test\]' | grep -oP '^\s*fn \K\w+(?=\()')
  PROPTEST_RNG_SEED=$seed cargo test --tests --quiet --no-fail-fast -- "${names[@]}"
}

package_crates() { cargo package --quiet --allow-dirty --package=tenure-{lease,api,input,clock,pki,client}; }

# With the other packages, the dependencies have the features of the test build.
benches() { cargo nextest run --workspace --exclude sim --exclude benches --no-fail-fast -E 'package(tenure-bench)'; }

bench_suites() {
  cargo build --quiet --profile simulation --package tenure --package tenure-bench
  TENURE_BIN=$PWD/target/simulation/tenure tests/pytest tests/bench
}

other_postgresql_versions() {
  local tests='package(database) + binary(external) & test(/^postgres::/)'
  with_postgresql 18 rust_tests "$tests"
  # conda-forge's 14 has no ICU, and its psql ignores $HOME.
  with_postgresql 14 rust_tests "($tests) - test(/comparison_repairs_the_table|revocation_lists_restrict/)"
}

# Exit code 4 means that this machine lacks a prerequisite, which the rig has printed.
torture() {
  local code=0
  target/debug/torture "$@" --tenure "$TENURE_BIN" || code=$?
  [ $code -eq 4 ] || return $code
  echo "torture $*: a prerequisite is missing" >>"$TENURE_SKIPPED"
}

# The simulations are optimized, and have every assertion, openraft's too. They contain the planted
# bugs, which are off unless --planted turns one on, so that one build serves all stages.
sim_tests() { RUSTC_WORKSPACE_WRAPPER=$PWD/tests/sim/rustc-with-planted-bugs cargo nextest "$@" --cargo-profile checked -p sim; }
build_simulations() { sim_tests list --list-type binaries-only --cargo-quiet >/dev/null; }

# Each store and workload, with the number of seeds that two cores run in about 4 s.
simulated=(ideal:4000 ideal+locks:600 ideal+stops:300 raft:6 raft+locks:5 raft+stops:8 postgres:12 postgres+locks:12 postgres+stops:22
  raft+slow:6 postgres+slow:8 ideal+jobs:500 raft+jobs:2 postgres+jobs:5 raft+keys:2 postgres+keys:4 ideal+direct:400 both+direct:8)
simulate() { # first seed, multiple of those numbers
  local entry program
  for entry in "${simulated[@]}"; do
    [[ $entry == ideal* ]] && program=leader_sim || program=cluster_sim
    "target/checked/$program" --store "${entry%:*}" --seeds "$1..$(($1 + $2 * ${entry#*:}))"
  done
}
