"""Adapts the pages' links to the book, and checks the result. `docs/build` runs both steps.

Pages link to files of the repository by relative paths, so that they work on a git host.

preprocess   An mdBook preprocessor. A link to a page, even an included one, leads to its chapter.
             A link to another file outside docs/ leads to a plain-text copy in the book. A link to
             a folder becomes text with the folder's path. It also appends the generated reference.
finish       Makes those copies, and checks every link, image and anchor in the HTML. Links to
             other sites are not checked.
"""

import json
import os
import re
import shutil
import sys
from html.parser import HTMLParser
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from generate import DOCS, GENERATED

ROOT = DOCS.parent
BOOK = (ROOT / "target/book").resolve()
#: The folder of the book that has the copies. The suffix .txt makes a browser show them.
COPIES = "repository"

STUB = re.compile(r"\{\{#include (\S+)\}\}\s*")
#: Code comes first, so that text in it is not taken for a link.
CODE_OR_LINK = re.compile(
    r"```.*?```|`[^`]*`|\[(?P<label>[^\[\]]*)\]\((?P<url>[^()\s]+)\)", re.DOTALL
)


def source_of(page: Path) -> Path:
    """The file that has a page's text: the included file for a stub, otherwise the page."""
    stub = STUB.fullmatch(page.read_text(encoding="utf-8"))
    return (page.parent / stub[1]).resolve() if stub else page


def rewrite_links(text: str, page: Path, chapters: dict[Path, Path]) -> str:
    source = source_of(page)

    def rewrite(match: re.Match[str]) -> str:
        url = urlsplit(match["url"] or "")
        if url.scheme or not url.path:
            return match[0]
        target = (source.parent / url.path).resolve()
        target = chapters.get(target, target)
        path = target.relative_to(ROOT)
        if target.is_dir():
            return f"`{path}`" if str(path) in match["label"] else f"{match['label']} (`{path}`)"
        if not target.is_relative_to(DOCS):
            target = DOCS / COPIES / f"{path}.txt"
        fragment = f"#{url.fragment}" if url.fragment else ""
        return f"[{match['label']}]({os.path.relpath(target, page.parent)}{fragment})"

    return CODE_OR_LINK.sub(rewrite, text)


def preprocess() -> None:
    chapters = {source_of(page): page for page in DOCS.rglob("*.md")}

    def visit(items: list[Any]) -> None:
        for chapter in (item["Chapter"] for item in items if "Chapter" in item):
            chapter["content"] = rewrite_links(chapter["content"], DOCS / chapter["path"], chapters)
            if generate := GENERATED.get(chapter["path"]):
                chapter["content"] += "\n" + "\n".join(generate())
            visit(chapter["sub_items"])

    _context, book = json.load(sys.stdin.buffer)
    visit(book["items"])
    json.dump(book, sys.stdout)


class Page(HTMLParser):
    """The anchors of an HTML file, and the URLs of its links, images, scripts and styles."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.urls: list[str] = []
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.urls.append(value)


def copy_from_repository(copy: Path) -> None:
    original = ROOT / copy.relative_to(BOOK / COPIES).with_suffix("")
    if original.is_file():
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(original, copy)


def incomplete_chapters() -> list[str]:
    """mdBook succeeds even if it omits a page, or cannot include a file."""
    problems = []
    for page in sorted(set(DOCS.rglob("*.md")) - {DOCS / "SUMMARY.md"}):
        name = page.relative_to(DOCS)
        if not (BOOK / name.with_suffix(".html")).is_file():
            problems.append(f"docs/{name}: add this page to docs/SUMMARY.md")
        if not source_of(page).is_file():
            problems.append(f"docs/{name}: the included file does not exist")
    return problems


def finish() -> None:
    pages = {file: Page(file) for file in sorted(BOOK.rglob("*.html"))}
    problems, checked = incomplete_chapters(), 0
    for file, page in pages.items():
        for link in page.urls:
            url = urlsplit(link)
            if url.scheme or url.netloc:
                continue
            checked += 1
            target = (file.parent / unquote(url.path)).resolve() if url.path else file
            if target.is_relative_to(BOOK / COPIES):
                copy_from_repository(target)
            anchors = pages[target].anchors if target in pages else set()
            if not target.is_relative_to(BOOK) or not target.is_file():
                problems.append(f"{file.relative_to(BOOK)}: {link}: the book has no such file")
            elif url.fragment and unquote(url.fragment) not in anchors:
                problems.append(f"{file.relative_to(BOOK)}: {link}: the page has no such anchor")
    if problems:
        sys.exit("\n".join(problems))
    print(f"target/book/index.html: {len(pages)} pages, {checked} links checked", file=sys.stderr)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["preprocess"]:
            preprocess()
        case ["preprocess", "supports", _]:
            pass
        case ["finish"]:
            finish()
        case _:
            sys.exit(__doc__)
