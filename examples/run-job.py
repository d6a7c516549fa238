#!/usr/bin/env python3
"""A job that streams its output to a key, and continues there after a crash.

    topicfs work --mount mnt agents requests -- examples/run-job.py mnt/topics/runs

The request's key names the run. See docs/guides/job-service.md.
Needs: Python's standard library, and a topic with key.index=true.
"""

import json
import os
import sys
import time
import urllib.parse


def next_step(prompt: str, history: list[dict]) -> dict:
    """Replace this with a call to your model."""
    time.sleep(0.2)
    words = prompt.upper().split()
    return {"text": words[len(history)]} if len(history) < len(words) else {"done": True}


def main() -> None:
    if len(sys.argv) != 2 or "TOPICFS_JOB_KEY" not in os.environ:
        sys.exit(__doc__)
    # The ID comes from a user, so it must be escaped before it becomes part of a path.
    run = f"{sys.argv[1]}/keys/%" + urllib.parse.quote(os.environb[b"TOPICFS_JOB_KEY"], safe="")
    prompt = sys.stdin.read()
    with open(f"{run}/all.json", "rb") as log:
        records = [json.loads(line) for line in log]
    history = [json.loads(record["value"]) for record in records]
    expected = records[-1]["offset"] + 1 if records else 0
    # If another worker has appended to the run, the write fails and the queue retries the job.
    with open(f"{run}/all@{expected}", "ab", buffering=0) as output:
        while not (history and history[-1].get("done")):
            history.append(next_step(prompt, history))
            output.write(json.dumps(history[-1]).encode() + b"\n")


if __name__ == "__main__":
    main()
