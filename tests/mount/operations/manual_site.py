#!/usr/bin/env python3
# flags: slow timeout=180
# The manual's site builds without warnings. In Chromium, its navigation and search work without a
# web server, and nothing is loaded from another host. A broken link fails the build.
import shutil
from pathlib import Path

from browser import Browser, wait_for
from t import *

SOURCE = Path(os.environ["SOURCE"])
SITE = Path(CASE_DIR, "site")
SAMPLE = """# Sample

## A `b.c` --d

- outer
  - inner

1. step
   ```sh
   true
   ```

## A `b.c` --d

[good](#a-bc---d-1) [bad](#no-heading) [bad](../no-file)
"""


def build(root: Path, site: Path) -> subprocess.CompletedProcess:
    return subprocess.run(["/usr/bin/python3", "-B", "-m", "mkdocs", "build", "-d", site],
                          cwd=root, text=True, capture_output=True, check=False)


def check_sample() -> None:
    root = Path(CASE_DIR, "sample")
    shutil.copytree(SOURCE / "packaging/tools/site", root / "packaging/tools/site")
    shutil.copy(SOURCE / "mkdocs.yml", root)
    (root / "docs").mkdir()
    (root / "docs/README.md").write_text("# Manual\n")
    (root / "docs/sample.md").write_text(SAMPLE)
    result = build(root, root / "site")
    assert result.returncode, result.stderr
    assert "does not list sample.md" in result.stderr, result.stderr
    assert_eq(["#no-heading", "../no-file"], re.findall(r"link to (\S+)", result.stderr))
    html = (root / "site/sample.html").read_text()
    assert re.search(r"<li>outer\s*<ul>\s*<li>inner", html)
    assert re.search(r"<li>step\s*<pre", html)


def picture(name: str) -> None:
    if "PICTURES" in os.environ:
        page.picture(f"{os.environ['PICTURES']}/site-{name}.png")


def search(words: str, target: str) -> None:
    """Types a query, and follows the result that leads to the target."""
    page.js("document.forms.search.query.focus()")
    # Each keystroke starts a search, so only the last one is real.
    page.command("Input.insertText", {"text": words[:-1]})
    page.keys(words[-1])
    link = f"""document.querySelector('.md-search-result a[href*="{target}"]')"""
    wait_for(lambda: page.js(f"return Boolean({link})"), f"{words} is found", page.text)
    picture(words)
    page.js(f"{link}.click()")
    wait_for(lambda: target in page.js("return document.readyState == 'complete' ? "
                                       "location.href : ''"), f"{target} is open")


check_sample()
built = build(SOURCE, SITE)
assert_eq(0, built.returncode, built.stderr)
for path in SITE.rglob("*.html"):
    remote = re.findall(r'<(?!a )\w+ [^>]*(?:src|href)="(?:https?:)?//[^"]*', path.read_text())
    assert_eq([], remote, str(path))

# A script's request to another host would fail and be logged, which fails the case.
with Browser(0) as page:
    page.base = SITE.as_uri() + "/"
    page.go("index.html")
    picture("home")
    search("--reset-offsets", "guides/managing.html")
    picture("guide")
    search("offsets.retention.minutes", "reference/configuration.html")
    picture("reference")
    page.click("Guides")
    page.see("Manage topics and groups")
    page.go("guides/managing.html")
    page.click("Examples")
    page.click("copy.sh")
    page.see("#!/bin/sh")
