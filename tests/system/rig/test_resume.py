"""`./test` resumes and searches. Each test runs it in a repository with two small parts."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from rig import ROOT, run

STAGES = """
stages=()
steps=()
stage lints --full 'first second' 'two parts'
part first '' 'echo first >>target/ran'
part second '' 'echo second >>target/ran; eval "$SECOND"'
ignore 'pages go' second
"""
BOTH = ["first", "second"]


class Repository:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / "tests").mkdir()
        (folder / "target").mkdir()
        for name in (".gitignore", "test", "tests/resume.sh", "tests/stages.sh", "tests/tools.sh"):
            shutil.copy(ROOT / name, folder / name)
        with (folder / "tests/stages.sh").open("a") as stages:
            stages.write(STAGES)
        run("git", "init", cwd=folder)
        self.commit()

    def commit(self) -> None:
        run("git", "add", ".", cwd=self.folder)
        author = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
        run("git", *author, "commit", "--no-gpg-sign", "--message=Change", cwd=self.folder)

    def test(self, argument: str = "--full", second: str = "true") -> list[str]:
        """Returns the parts that ran."""
        ran = self.folder / "target/ran"
        ran.write_text("")
        variables = os.environ | {"SECOND": second}
        command = [f"{self.folder}/test", *argument.split()]
        result = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
        self.code = result.returncode
        self.output = result.stdout
        return ran.read_text().split()


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    return Repository(tmp_path)


def test_only_the_failed_part_runs_again(repository: Repository) -> None:
    assert (repository.test(second="false; true"), repository.code) == (BOTH, 1)
    assert (repository.test(), repository.code) == (["second"], 0)
    assert (repository.test(), repository.code) == ([], 0)
    assert "also failed" in repository.output


@pytest.mark.parametrize("second", ["kill -KILL $$", 'echo "no root" >>"$TENURE_SKIPPED"'])
def test_incomplete_part_runs_again(repository: Repository, second: str) -> None:
    repository.test(second=second)
    assert repository.test() == ["second"]


def test_named_part_always_runs_and_counts(repository: Repository) -> None:
    repository.test("second")
    assert repository.test() == ["first"]
    assert repository.test("second", second="false") == ["second"]
    assert repository.test() == ["second"]


def test_other_code_runs_everything(repository: Repository) -> None:
    repository.test()
    (repository.folder / "new").touch()
    assert repository.test() == BOTH
    repository.commit()
    assert repository.test() == BOTH


@pytest.mark.parametrize(
    ("file", "parts"),
    [("CONTRIBUTING.md", []), ("SECURITY.md", BOTH), ("clients/go/a.go", ["first"])],
)
def test_part_ignores_its_groups(repository: Repository, file: str, parts: list[str]) -> None:
    (repository.folder / "tests/test_page.py").write_text('open("SECURITY.md")')
    repository.commit()
    repository.test()
    (repository.folder / file).parent.mkdir(parents=True, exist_ok=True)
    (repository.folder / file).touch()
    repository.commit()
    assert repository.test() == parts


def test_recorded_times_put_the_longest_part_first(repository: Repository) -> None:
    with (repository.folder / "tests/stages.sh").open("a") as stages:
        stages.write("stage slow --full 'first second' 'parts that overlap'; suites_at_once=1")
    assert repository.test("slow", second="sleep 2") == BOTH
    assert repository.test("slow", second="sleep 2") == ["second", "first"]
    assert (repository.test("slow", second="false"), repository.code) == (["second"], 1)


def test_search_repeats_its_parts_until_the_time_is_over(repository: Repository) -> None:
    with (repository.folder / "tests/stages.sh").open("a") as stages:
        stages.write("stage planted --search first ''; stage searches --search second ''\n")
        # Each part takes 20 s of the script's clock.
        stages.write("record_result() { SECONDS=$((SECONDS + 20)); }")
    assert repository.test("--search 0") == ["first"]
    assert "left out: the search second" in repository.output
    assert repository.test("--search 1", second="false") == ["first", *["second"] * 3]
    assert repository.code == 1
    assert (repository.test("--search soon"), repository.code) == ([], 2)


def test_change_during_a_part_voids_its_result(repository: Repository) -> None:
    repository.test(second="touch new")
    (repository.folder / "new").unlink()
    assert repository.test() == ["second"]
