# `just verify` only reads; `just fix` writes.

export PATH := env_var("PATH") + ":" + justfile_directory() + "/target/tools/cargo-nextest/bin"

verify:
    ./test --ci

fix:
    cargo fmt --all
    cargo clippy --workspace --lib --bins --test '*' --examples --benches --fix --allow-dirty --allow-staged
    UPDATE_GOLDENFILES=1 cargo nextest run -E 'binary(main) & (test(/^scripts::/) + package(server) & test(/^(juju|openapi)::/)) + test(golden_file) + test(introspection::engine) + test(page_matches)'
    tests/venv target/venv tests/requirements.txt
    git ls-files -z '*.py' | xargs -0 target/venv/bin/ruff format --quiet --force-exclude
    tests/monitoring/run fix
    clients/go/run fix
    clients/node/run fix
    clients/java/run fix

# Builds an archive with the stripped binary, man pages and completions, in target/dist.
dist:
    deploy/archive

# Compiles every platform, and packs the release in target/dist/VERSION. See docs/internals/releasing.md.
release version address="":
    deploy/release {{quote(version)}} {{quote(address)}}

# Checks licences, sources and advisories. Not part of `verify`, because CI cannot fetch the advisory database.
deny:
    cargo deny check

# Runs the microbenchmarks. `tenure claimer` measures the whole system.
bench:
    cargo bench -p benches
    cargo bench -p server

# Runs one fuzz target for a minute.
fuzz target:
    tests/fuzz/run 60 {{target}}
