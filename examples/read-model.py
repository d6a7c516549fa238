#!/usr/bin/env python3
"""Keeps each key's latest value in SQLite: read-model.py TOPIC_DIRECTORY DATABASE [--once]

See docs/guides/read-model.md.
"""
import json
import re
import sqlite3
import sys
import time
from pathlib import Path

topic = Path(sys.argv[1])
db = sqlite3.connect(sys.argv[2], autocommit=True)
db.executescript("""
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS items (key TEXT PRIMARY KEY, value TEXT, updates BIGINT);
    CREATE TABLE IF NOT EXISTS offsets (part INTEGER PRIMARY KEY, next BIGINT, instance TEXT);
""")


def apply(record: dict) -> None:
    if record["value"] is None:  # A tombstone
        db.execute("DELETE FROM items WHERE key = ?", [record["key"]])
    else:
        db.execute("""INSERT INTO items VALUES (?, ?, 1) ON CONFLICT (key)
                      DO UPDATE SET value = excluded.value, updates = items.updates + 1""",
                   [record["key"], record["value"]])


def advance(status: dict[str, str]) -> bool:
    """Applies the next records of one partition. Returns False if it is current."""
    part, start, end = (int(status[name]) for name in ("partition", "start", "end"))
    instance = status["topic_instance"]
    saved = db.execute("SELECT next, instance FROM offsets WHERE part = ?", [part]).fetchone()
    offset, saved_instance = saved or (start, instance)
    if saved_instance != instance:
        sys.exit("The topic was created again. Rebuild the table.")
    if not start <= offset <= end:
        sys.exit(f"Partition {part} has lost records. Rebuild the table.")
    if saved and offset == end:
        return False

    stop = min(end, offset + 1000)
    with open(topic / f"{part}@{offset}..{stop},topic_instance={instance}.json", "rb") as file:
        records = [json.loads(line) for line in file]
    db.execute("BEGIN")
    for record in records:
        apply(record)
    db.execute("""INSERT INTO offsets VALUES (?, ?, ?) ON CONFLICT (part)
                  DO UPDATE SET next = excluded.next""", [part, stop, instance])
    db.execute("COMMIT")
    return True


while True:
    partitions = [dict(re.findall(r"(\w+)=(\S*)", line))
                  for line in (topic / "status").read_text().splitlines()]
    online = [status for status in partitions if "state" not in status]
    if sum(advance(status) for status in online) == 0:
        if "--once" in sys.argv and online == partitions:
            break
        time.sleep(0.1)
