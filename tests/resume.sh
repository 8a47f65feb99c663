# shellcheck shell=bash
# Records the results of ./test for each commit, so that `./test --full` can resume.

# Prints the commit, unless the work tree differs from it.
clean_commit() {
  local changes
  changes=$(git --no-optional-locks status --porcelain 2>/dev/null) || return 0
  if [[ -e .git && -z $changes ]]; then git rev-parse HEAD; fi
}

tested_commit=$(clean_commit)
# These variables change what a pass means.
[ -z "${PYTEST_ADDOPTS:-}${TEST_PYTHON:-}${UPDATE_GOLDENFILES:-}" ] || tested_commit=
# Set by --full.
resumes=false

is_on_tested_commit() { [[ -n $tested_commit && $(clean_commit) == "$tested_commit" ]]; }

# Stops recording once the work tree differs. Even if the change is undone, a build may contain it.
check_work_tree() {
  if ! is_on_tested_commit; then
    tested_commit=
    ! $resumes || echo "This result is not recorded, because the work tree has changes, or a variable alters the tests. See CONTRIBUTING.md."
  fi
}

# Prints the results of a part or suite on this commit, oldest first.
earlier_results() { # name
  if is_on_tested_commit; then cat "target/results/$tested_commit/$1" 2>/dev/null || true; fi
}

# A pass with skipped tests does not count, because a later run would hide that they were skipped.
record_result() { # name, "passed" or "FAILED"
  is_on_tested_commit || return 0
  [[ $2 == FAILED || ! -s $TENURE_SKIPPED ]] || return 0
  mkdir -p "target/results/$tested_commit"
  echo "$2" >>"target/results/$tested_commit/$1"
}

can_skip() { # name
  $resumes && [[ $(earlier_results "$1") == *passed ]]
}
