# shellcheck shell=bash disable=SC2034,SC2154
# The stages of ./test. Each is a function `stage_NAME`, which first installs what it needs.

skip() { echo "$*" | tee -a "$TENURE_SKIPPED" | sed 's/^/SKIPPED /'; }

# All stages use the binaries of the test build. Another build would compile the dependencies again, with other features.
export TENURE_BIN="$PWD/target/debug/tenure"
without_test_build=(lints book rustdoc deny packages publish guard source seeds planted)
# The stage `simulations` builds and tests the crate `sim`, with optimization.
build_tests() { # name, targets
  [ ! -s "$work/$1.json" ] || return 0
  need_nextest
  cargo nextest list --workspace --exclude sim "${@:2}" --list-type binaries-only --message-format json >"$work/$1.json"
  cargo metadata --format-version 1 --no-deps >"$work/packages.json"
}

# Runs tests without Cargo, which another stage may be using.
rust_tests() { # name of the build, filter
  cargo nextest run --binaries-metadata "$work/$1.json" --cargo-metadata "$work/packages.json" \
    --no-fail-fast --status-level "${NEXTEST_STATUS_LEVEL:-slow}" -E "$2"
}

# `quick` runs the unit tests and these test binaries, except for `slow_tests`. `benches` runs
# `benchmark_tests`, and `rust` all others.
quick_binaries=(main session fork released tidy)
# These start another program, damage the log at every byte, or take long.
slow_tests='package(server) & test(/^vanished::|promtool|on_postgresql|only_a_registered_certificate|member_holds_200_000/)
  + package(loadtest) & test(/^(redis::server|postgres::rows)::|evicted_file_pages/)
  + package(replica) & test(/^(log_(bit_flips|power_cut|sealed_records|torn_write|wrong_files)|sweep|faults)::/)'
quick_tests="(not kind(test)$(printf ' + binary(%s)' "${quick_binaries[@]}")) - ($slow_tests)"
benchmark_tests='binary(processes) & test(/^bench::/)'

torture_packages=(e2fsprogs faketime iproute2 nftables procps)
# For stages with limits on latency: unoptimized members saturate two cores.
torture_release() {
  need_as_root "${torture_packages[@]}" postgresql
  cargo build --quiet --profile optimized
  target/debug/torture "$@" --tenure target/optimized/tenure
}
# The simulations are optimized, and have every assertion, openraft's too. They contain the planted bugs, which are off unless
# --planted turns one on, so that one build serves all stages.
with_planted_bugs=(env RUSTC_WORKSPACE_WRAPPER="$PWD/tests/sim/rustc-with-planted-bugs")
simulation_tests=(--cargo-profile checked -p sim)
build_simulations=("${with_planted_bugs[@]}" cargo nextest list "${simulation_tests[@]}" --list-type binaries-only --cargo-quiet)

# Each store and workload, with the number of seeds that two cores run in about 4 s.
simulated=(ideal:4000 ideal+locks:600 ideal+stops:300 raft:6 raft+locks:5 raft+stops:8 postgres:12 postgres+locks:12 postgres+stops:22
  raft+slow:6 postgres+slow:8 ideal+jobs:500 raft+jobs:2 postgres+jobs:5 raft+keys:2 postgres+keys:4)
simulate() { # first seed, multiple of those numbers
  local entry program
  for entry in "${simulated[@]}"; do
    [[ $entry == ideal* ]] && program=leader_sim || program=cluster_sim
    "target/checked/$program" --store "${entry%:*}" --seeds "$1..$(($1 + $2 * ${entry#*:}))"
  done
}

python_tests() { # environment, folder
  PYTHONPATH=clients/python "$1/bin/python" -m unittest discover --start-directory "$2" 2>&1 | tee "$1/tests.log"
  # Discovery succeeds even if it finds no test.
  grep -q '^Ran [1-9][0-9]* tests' "$1/tests.log"
}

# Exit code 4 means that this machine lacks a prerequisite, which the rig has printed.
torture() {
  local code=0
  target/debug/torture "$@" || code=$?
  [ $code -eq 4 ] || return $code
  skip "torture $*: a prerequisite is missing"
}

stage_quick() {
  cargo fmt --all --check
  build_tests quick --lib --bins "${quick_binaries[@]/#/--test=}"
  rust_tests quick "$quick_tests"
}

# The linters and type checkers of all languages but Rust.
stage_lints() {
  need golang-github-lib-pq-dev npm shellcheck
  need_python
  "$python/bin/ruff" format --check --quiet .
  "$python/bin/ruff" check --quiet .
  (cd clients/python && "$python/bin/mypy")
  (cd tests/released && MYPYPATH=../../clients/python "$python/bin/mypy" --strict .)
  "$python/bin/mypy" --strict --cache-dir target/python/mypy docs/book.py
  for suite in clients/{go,node} tests/{conformance,etcd,examples,install,kubernetes,monitoring,openapi,peers,schedule,services}; do
    "$suite/run" lint
  done
  shellcheck --external-sources test tests/{stages,tools}.sh tests/venv docs/build examples/{shell,recipes}/*.sh tests/system/guard/* \
    clients/go/kubelock/run tests/system/recipes/run tests/system/etcd/{,programs/}run
}

stage_clippy() {
  cargo clippy --workspace --all-targets --quiet -- -D warnings
}

stage_rustdoc() {
  # With the examples, the dependencies have the same features as for clippy, and are not checked again.
  RUSTDOCFLAGS='-D warnings' cargo doc --workspace --lib --bins --examples --no-deps --quiet
}

# Builds the book, and checks its links.
stage_book() {
  need_program mdbook 0.5
  docs/build
}

# The Rust tests that `quick` and `benches` leave out. etcd and Redis are peers in benchmarks.
stage_rust() {
  need ca-certificates curl etcd-server iproute2 openssl pgbouncer postgresql procps prometheus redis-server strace
  rust_tests all "not (($quick_tests) + ($benchmark_tests))"
}

stage_doctests() {
  cargo test --workspace --exclude sim --doc --quiet
}

# The crates that can be published, and the programs that depend on them under each of their names.
published=(--allow-dirty -p tenure-lease -p tenure-api -p tenure-input -p tenure-clock -p tenure-client)
stage_packages() {
  cargo package --quiet --no-verify "${published[@]}"
  python3 tests/released/projects.py
}

# Compiles each of those crates from its package alone.
stage_publish() {
  cargo package --quiet "${published[@]}"
}

# The licences and sources of the dependencies. `just deny` also checks advisories, which needs the internet.
stage_deny() {
  need_program cargo-deny 0.19
  cargo deny check --hide-inclusion-graph licenses bans sources
}

stage_python() {
  need openssl procps
  need_python
  python_tests "$python" clients/python/tests
}

stage_go() {
  need openssl python3-venv
  clients/go/run
}

stage_node() {
  need npm openssl
  clients/node/run
}

# Each client against a fake member that misbehaves, and their order in a queue behind HAProxy.
stage_conformance() {
  need golang-github-lib-pq-dev npm haproxy python3-venv
  tests/conformance/run rust python go node
  tests/conformance/run order rust python go node
}

# Each row of docs/reference/clients.md, with each client and real servers.
stage_contract() {
  need golang-github-lib-pq-dev npm python3-venv
  tests/conformance/run contract
}

# Each client and the command behind nginx and HAProxy, with the configurations of docs/reference/proxies.md.
stage_proxies() {
  need golang-github-lib-pq-dev npm haproxy nginx python3-venv
  tests/conformance/run proxies rust python go node
}

# The blocking Python client too; planted bugs, which show that the conformance tests can fail; and Jest and CommonJS.
stage_clients() {
  need golang-github-lib-pq-dev npm haproxy python3-venv
  tests/conformance/run python-sync
  tests/conformance/run order python-sync
  tests/conformance/run planted
  clients/node/run consumers
}

# Five jobs in five languages, with a killed and a stopped holder.
stage_examples() {
  need golang-github-lib-pq-dev npm postgresql procps python3-venv
  tests/system/examples/run
}

# Scheduled jobs on three machines, with faked clocks and a real cron daemon.
stage_schedule() {
  need python3-venv
  need_as_root faketime iproute2 tzdata
  tests/system/schedule/run
}

# A few of the calls and limits of `differential`, and `etcdctl lock` and `elect`. It downloads Debian 13's etcd.
stage_etcd() {
  need debian-archive-keyring postgresql python3-venv
  tests/system/etcd/run differential --quick
  tests/system/etcd/run programs --quick
}

# 100,000 random calls to etcd and to Tenure, and input past each limit of the etcd port.
stage_differential() {
  need debian-archive-keyring postgresql python3-venv
  tests/system/etcd/run differential
  tests/system/etcd/run limits
}

# etcdctl, etcd's client libraries in four languages, and tooz.
stage_programs() {
  need debian-archive-keyring libprotobuf-dev npm postgresql protobuf-compiler python3-venv
  need_python
  tests/system/etcd/run programs vet
  tests/system/etcd/run programs
}

stage_patroni() {
  need debian-archive-keyring postgresql python3-venv
  tests/system/etcd/run patroni
}

# Three replicas of a service in each language, through a kill, a revoke, an outage and a restore.
stage_services() {
  need golang-github-lib-pq-dev npm python3-venv
  tests/system/services/run
}

# Celery, Django and FastAPI.
stage_recipes() {
  need postgresql python3-venv redis-server
  need_python
  tests/system/recipes/run lint
  tests/system/recipes/run
}

# The lock for Kubernetes' client-go. It downloads Debian 13's Go and client-go.
stage_kubelock() {
  need debian-archive-keyring
  clients/go/kubelock/run lint
  clients/go/kubelock/run
}

# The same jobs with etcd, ZooKeeper and Redis.
stage_peers() {
  need default-jre-headless etcd-server libzookeeper-java postgresql python3-venv redis-server
  tests/system/peers/run
}

stage_openapi() {
  need python3-venv
  tests/system/openapi/run
}

# Data that earlier versions wrote, and programs that were written against the first release.
stage_released() {
  need golang-github-lib-pq-dev npm postgresql
  need_python
  python_tests "$python" tests/released
}

# Juju's own client, in the last version that knows leaderships.
stage_juju() {
  need python3-venv
  juju="$PWD/target/juju"
  if ! "$juju/bin/python" -c 'import juju' 2>/dev/null; then
    python3 -m venv --clear "$juju"
    "$juju/bin/pip" install --quiet --disable-pip-version-check 'juju==3.5.2.1' || rm -rf "$juju"
  fi
  if [ -d "$juju" ]; then
    python_tests "$juju" tests/system/juju
  else
    skip "juju: pip could not install juju==3.5.2.1"
  fi
}

# Builds the programs of other long stages ahead of time. Without it, they build their own.
stage_builds() {
  cargo build --quiet --profile optimized
  tests/released/upgrade --only-build
}

# Upgrades a loaded cluster from each release and each format version, and rolls back. The stage `rust` does so
# within the current version.
stage_upgrade() {
  tests/released/upgrade
}

# The Debian package, the archive, the image, the Kubernetes manifests and the clients' packages.
stage_install() {
  need binutils curl dpkg-dev git npm openssl procps python3-venv strace umoci
  need_as_root debootstrap faketime iproute2 nftables
  tests/system/install/run
}

# Each file of a release in a clean Debian root or a real Docker, and the clients from a git URL. It uses the last commit.
stage_release() {
  need binutils dpkg-dev lintian npm procps python3-venv
  need_as_root debootstrap iproute2
  tests/system/install/run release
}

# The Helm chart and the manifests, with a real API server, controller manager and scheduler.
stage_helm() {
  need binutils curl etcd-server openssl postgresql procps python3-venv umoci
  need_as_root iproute2
  tests/system/kubernetes/run
}

# From `git clone` to a first lease, with `cargo install`.
stage_source() {
  need curl python3-venv
  need_as_root iproute2
  tests/system/install/run source
}

# These check correctness only. Speed means nothing on a shared machine.
stage_benches() {
  need etcd-server postgresql procps redis-server strace
  rust_tests all "$benchmark_tests"
  target/debug/tenure bench storm --leases 300 --holders 3 --ttl 10 --seconds 5
  target/debug/tenure bench storm --leases 300 --holders 3 --ttl 10 --seconds 5 --tls
  target/debug/tenure bench extend --seconds 2 --vs etcd --runs 1
}

# The regression guard finds a slower binary, and only that.
stage_guard() {
  need valgrind
  cargo build --quiet --profile optimized
  tests/system/guard/run target/optimized/tenure
}

stage_monitoring() {
  need chromium fonts-dejavu-core npm openssl postgresql prometheus
  tests/monitoring/run --quick
}

# An operator's twelve questions, each while its fault is present.
stage_questions() {
  need chromium fonts-dejavu-core npm openssl postgresql prometheus strace
  tests/monitoring/run questions
}

# Three members and their clients in network namespaces, with each kind of fault once. A failed run is kept in target/torture.
stage_torture() {
  need_as_root "${torture_packages[@]}" golang-github-lib-pq-dev npm
  need_python
  torture --each 4
}

# The same seeds each time.
stage_simulations() {
  need_nextest
  "${with_planted_bugs[@]}" cargo nextest run "${simulation_tests[@]}" --no-fail-fast --status-level slow
  simulate 0 1
}

stage_scenarios() {
  torture_release --scenarios
}

# Firewalls that cut a member off.
stage_cuts() {
  torture_release cuts --runs 3
}

# The tests of the PostgreSQL store with versions 14 and 18. The stage `rust` uses Debian's version.
stage_postgresql() {
  need openssl pgbouncer
  local tests='package(database) + binary(processes) & test(/^postgres::/)'
  with_postgresql 18 rust_tests all "$tests"
  # conda-forge's 14 has no ICU, and its psql ignores $HOME.
  with_postgresql 14 rust_tests all "($tests) - test(/comparison_repairs_the_table|revocation_lists_restrict/)"
}

# 200 killed connections and 50 crashes of the database.
stage_database() {
  torture_release postgres --full
}

# New seeds. A seed that fails is printed: add it to tests/sim/regressions.
stage_seeds() {
  need_nextest
  "${build_simulations[@]}" >/dev/null
  simulate $(($(date +%s) * 100000)) 25
}

# Shows that the simulations can find bugs.
stage_planted() {
  need_nextest
  "${build_simulations[@]}" >/dev/null
  target/checked/leader_sim --planted
  target/checked/cluster_sim --planted
}
