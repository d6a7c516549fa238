#!/usr/bin/env python3
"""Checks that a dump has exactly the acknowledged records: acked.py ANSWERED DUMP.

Each line of ANSWERED is a write that had returned when the broker was killed. The lines are in
partition order, and have the form "KIND PARTITION life N number N". The dump may also contain the
write that was in flight at a kill.
"""
import json
import sys


def records(text):
    """Returns the key, the value and the header "n" of the records that one write appended."""
    kind, number = text.split()[0], text.split()[-1]
    if kind == "json":
        return [(f"k{int(number) % 3}", text, number)]
    if kind == "many":
        return [(None, f"{text} line {i}", None) for i in range(3)]
    return [(None, text, None)]


wanted, got = {}, {}
with open(sys.argv[1], encoding="utf-8") as f:
    for line in f.read().splitlines():
        wanted.setdefault(int(line.split()[1]), []).extend(records(line))
with open(sys.argv[2], encoding="utf-8") as f:
    for r in map(json.loads, f):
        if r.get("type", "record") == "record" and r.get("topic", "t") == "t":
            part = got.setdefault(r["partition"], [])
            assert r["offset"] == len(part), r
            part.append((r["key"], r["value"], r["headers"].get("n")))
assert wanted.keys() == got.keys(), (wanted.keys(), got.keys())
for part, answered in wanted.items():
    assert [r for r in got[part] if r in answered] == answered, f"partition {part}: {got[part]}"
    lives = {value.split()[3] for _, value, _ in answered}
    others = {value.split(" line ")[0] for _, value, _ in set(got[part]) - set(answered)}
    assert len(others) <= len(lives), f"partition {part}: {others} were never written"
print(f"{sum(map(len, got.values()))} records are there")
