# shellcheck shell=bash
# Sourced by the `run` script of a suite in Python. Installs the
# suite's requirements.txt in $venv, and handles the argument `lint` with the mypy that ./test
# installs. The array $also_typed can name more folders for it, relative to the suite.

suite=$(realpath "$(dirname "$0")")
root=$(realpath "$suite/../..")
venv=$root/target/suites/$(basename "$suite")
TENURE_BIN=$(realpath --canonicalize-missing --no-symlinks "${TENURE_BIN:-$root/target/debug/tenure}")
export TENURE_BIN PYTHONPATH=$root/clients/python:$root/tests/system/examples
# The suites start Python many times. Without cached bytecode, each start compiles all imports.
export PYTHONDONTWRITEBYTECODE='' PYTHONPYCACHEPREFIX=$root/target/suites/bytecode

"$root/tests/venv" "$venv" "$suite/requirements.txt"

if [ "${1:-}" = lint ]; then
  cd "$suite" || exit
  MYPYPATH=$PYTHONPATH PYTHONPATH='' exec "$root/target/python/bin/mypy" --strict --explicit-package-bases \
    --python-executable "$venv/bin/python" --cache-dir "$venv/mypy" . "${also_typed[@]}"
fi
