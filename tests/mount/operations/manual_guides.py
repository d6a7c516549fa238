#!/usr/bin/env python3
# The examples of each guide run as written on a new broker, and print what the page shows.
from transcript import *

for name in ("producing", "consuming", "consumer-groups", "queues", "exactly-once", "schemas",
             "retention", "keys", "expected-offset", "job-service", "migrate-from-kafka"):
    with make_run() as directory:
        check_page(f"docs/guides/{name}.md", directory)
check_page("docs/operations/disaster-recovery.md", checkout())
