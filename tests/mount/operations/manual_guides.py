#!/usr/bin/env python3
# flags: slow waits timeout=180
# The examples of each guide run as written on a new broker, and print what the page shows.
import pathlib

from transcript import *


def save_programs(page, directory):
    """Saves each Python block whose usage line names its file."""
    text = pathlib.Path(SOURCE, page).read_text()
    for code, name in re.findall(r"(?s)```python\n(# Usage: python3 (\S+).*?)```", text):
        pathlib.Path(directory, name).write_text(code)


for name in ("producing", "consuming", "consumer-groups", "queues", "exactly-once", "schemas",
             "retention", "keys", "expected-offset", "job-service", "migrate-from-kafka",
             "load-data", "read-model"):
    with make_run() as directory:
        save_programs(f"docs/guides/{name}.md", directory)
        check_page(f"docs/guides/{name}.md", directory)
check_page("docs/operations/disaster-recovery.md", checkout())
