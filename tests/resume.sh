# shellcheck shell=bash disable=SC2154
# Records the result of each part under a key, so that `./test --full` can resume. The key is the
# hash of the committed tree, without the groups of files that the part ignores.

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

is_on_tested_commit() { [[ -n $tested_commit && ! -e $work/changed && $(clean_commit) == "$tested_commit" ]]; }

# Stops recording once the work tree differs. Even if the change is undone, a build may contain it.
check_work_tree() {
  if ! is_on_tested_commit; then
    touch "$work/changed"
    ! $resumes || echo "This result is not recorded, because the work tree has changes, or a variable alters the tests. See CONTRIBUTING.md."
  fi
}

# Prints the files of a group. A file outside all groups is an input of every part.
files_of() { # group
  case $1 in
    rust) git ls-files cli clients/rust crates ;;
    deploy) git ls-files deploy ;;
    # A page counts as read if the code of a test, or Rust's documentation, has its name.
    pages)
      git ls-files 'docs/*.md' 'docs/*.png' 'docs/*.svg' ARCHITECTURE.md CONTRIBUTING.md SECURITY.md |
        grep -vFf <(git grep -IhF .md -- tests '*/test/*' '*/tests/*' '*/tests.rs' clients/rust/src/lib.rs \
          ':!*.md' ':!cli/tests/tidy' ':!tests/resume.sh' ':!tests/system/rig' | grep -oE '[A-Za-z0-9_-]+\.md') || true
      ;;
    *) git ls-files "clients/$1" ;;
  esac
}

key_of() { # part
  local group
  git ls-tree -r "$tested_commit" |
    awk -F '\t' 'FILENAME != "-" { ignored[$0]; next } !($2 in ignored)' \
      <(for group in ${ignores[$1]-pages}; do files_of "$group"; done) - | git hash-object --stdin
}

# Prints the results of a part with these inputs, oldest first.
earlier_results() { # part
  if is_on_tested_commit; then cat "target/results/$1/$(key_of "$1")" 2>/dev/null || true; fi
}

# A pass with skipped tests does not count, because a later run would hide that they were skipped.
record_result() { # part, result
  is_on_tested_commit || return 0
  [[ $2 == FAILED || ! -s $TENURE_SKIPPED ]] || return 0
  mkdir -p "target/results/$1"
  echo "$2" >>"target/results/$1/$(key_of "$1")"
}

can_skip() { # part
  $resumes && [[ $(earlier_results "$1") == *passed ]]
}
