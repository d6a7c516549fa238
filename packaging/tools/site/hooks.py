"""MkDocs hooks that build the site from pages written for GitHub.

MkDocs' own Markdown dialect has different rules for lists, code blocks and anchors, so a CommonMark
parser renders the pages instead. Every warning fails the build.
"""

import json
import logging
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import pygments  # type: ignore[import]
from markdown.extensions.toc import nest_toc_tokens  # type: ignore[import]
from markdown_it import MarkdownIt
from markdown_it.common.utils import escapeHtml
from mkdocs.structure.files import File
from mkdocs.structure.toc import get_toc
from pygments import formatters, lexers, util

ROOT = Path(__file__).resolve().parents[3]
DOCS = ROOT / "docs"
# These pages are reached through links. They are in neither the navigation nor the search.
UNLISTED = ("source/", "internals/decisions/")
log = logging.getLogger("mkdocs.topicfs")


def highlight(code: str, language: str, _attributes: str) -> str:
    try:
        lexer = lexers.get_lexer_by_name(language)
    except util.ClassNotFound:
        lexer = lexers.get_lexer_by_name("text")
    html = pygments.highlight(code, lexer, formatters.HtmlFormatter(nowrap=True))
    return f'<pre class="highlight"><code>{html}</code></pre>'


PARSER = MarkdownIt("commonmark", {"highlight": highlight}).enable(["table", "strikethrough"])


def markdown_of(path: Path) -> str:
    """Returns a Markdown file as it is, or a page that shows another file or a directory."""
    title = f"# {path.relative_to(ROOT)}\n\n"
    if path.is_dir():
        names = sorted(child.name for child in path.glob("[!._]*") if child.is_file())
        return title + "".join(f"- [{name}]({path.name}/{name})\n" for name in names)
    text = path.read_text(encoding="utf-8")
    return text if path.suffix == ".md" else f"{title}`````{path.suffix[1:]}\n{text}`````\n"


class Document:
    """A parsed page, whose headings have the same anchors as on GitHub."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.tokens = PARSER.parse(markdown_of(path))
        self.headings: dict[str, dict[str, Any]] = {}
        for token, inline in zip(self.tokens, self.tokens[1:]):
            if token.type != "heading_open":
                continue
            text = "".join(child.content for child in inline.children or [])
            anchor = slug = re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")
            repeats = 0
            while anchor in self.headings:
                repeats += 1
                anchor = f"{slug}-{repeats}"
            token.attrSet("id", anchor)
            level = int(token.tag[1])
            self.headings[anchor] = {"id": anchor, "name": escapeHtml(text), "level": level}

    def links(self) -> Iterator[tuple[Any, str, Path, str]]:
        """Yields the token, attribute, target and anchor of each relative link and image."""
        for block in self.tokens:
            for token in block.children or []:
                for attribute in token.attrs.keys() & {"href", "src"}:
                    url = urlsplit(str(token.attrs[attribute]))
                    if not url.scheme and not url.netloc:
                        target = self.path.parent / (unquote(url.path) or self.path.name)
                        yield token, attribute, target.resolve(), unquote(url.fragment)
                    elif attribute == "src":
                        log.warning("%s: the image %s is on another host", self.path, url.geturl())


documents: dict[str, Document] = {}


def uri_of(path: Path) -> str:
    """Returns the name that MkDocs knows a file by."""
    if path.is_relative_to(DOCS):
        return str(path.relative_to(DOCS))
    return f"source/{os.path.relpath(path, ROOT).removesuffix('.md')}.md"


def on_config(config: Any) -> None:
    """Makes a section of the navigation from each heading of docs/README.md."""
    config.nav = [{"Home": "README.md"}]
    listed = {"README.md"}
    for section in markdown_of(DOCS / "README.md").split("\n## ")[1:]:
        entries: list[Any] = []
        for bullet, text, link in re.findall(r"(- )?\[([^]]+)\]\(([^):#]+)\)", section):
            uri = uri_of((DOCS / link).resolve())
            if uri not in listed:
                listed.add(uri)
                # The text of a link in mid-sentence is no title, so the page's heading is used.
                entries.append({text: uri} if bullet else uri)
        config.nav.append({section.splitlines()[0]: entries})
    for uri in map(uri_of, DOCS.rglob("*.md")):
        if uri not in listed and not uri.startswith(UNLISTED):
            log.warning("docs/README.md does not list %s", uri)


def on_files(files: Any, config: Any) -> None:
    """Parses the pages, and adds a page for each file outside docs/ that they link to."""
    documents.clear()
    pending = sorted(DOCS.rglob("*.md"))
    for path in pending:
        document = documents[uri_of(path)] = Document(path)
        for _, _, target, _ in document.links():
            is_source = target.is_relative_to(ROOT) and not target.is_relative_to(DOCS)
            if is_source and target.exists() and target not in pending:
                pending.append(target)
                files.append(File(uri_of(target), str(DOCS), config.site_dir, False))


def on_page_read_source(page: Any, config: Any) -> str:
    """Gives MkDocs only the title, because on_page_content() renders the page."""
    return markdown_of(documents[page.file.src_uri].path).partition("\n")[0]


def on_page_content(html: str, page: Any, config: Any, files: Any) -> str:
    document = documents[page.file.src_uri]
    for token, attribute, target, anchor in document.links():
        uri = uri_of(target)
        file = files.get_file_from_path(uri)
        if not file or (anchor and uri in documents and anchor not in documents[uri].headings):
            log.warning("%s: the link to %s is broken", document.path, token.attrs[attribute])
            continue
        token.attrSet(attribute, file.url_relative_to(page.file) + (f"#{anchor}" if anchor else ""))
    page.toc = get_toc(nest_toc_tokens(list(document.headings.values())))
    return PARSER.renderer.render(document.tokens, PARSER.options, {})


def on_post_build(config: Any) -> None:
    """Puts the search's index and worker into a script. A file: page cannot fetch either one."""
    site = Path(config.site_dir)
    index = json.loads((site / "search/search_index.json").read_bytes())
    index["docs"] = [entry for entry in index["docs"] if not entry["location"].startswith(UNLISTED)]
    (worker,) = site.glob("assets/javascripts/workers/search.*.min.js")
    code = json.dumps(worker.read_text(encoding="utf-8"))
    (site / "search/offline.js").write_text(
        f"var __search = {{index: Promise.resolve({json.dumps(index)}),\n"
        f"worker: URL.createObjectURL(new Blob([{code}], {{type: 'text/javascript'}}))}};\n"
    )
