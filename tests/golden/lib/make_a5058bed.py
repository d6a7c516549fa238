#!/usr/bin/env python3
"""Writes a5058bed.tar.xz with the binary of that release, as root: make_a5058bed.py BINARY OUT

single-killed   one broker after kill -9, with all metadata in its log
single-clean    one broker after a shutdown, with a metadata snapshot
cluster-killed  three brokers with spread coordinators after kill -9
cluster-clean   the same after a shutdown

Each has the data directories dataN, the object store `store`, and shown.json. a5058bed.py
describes their contents.
"""
import importlib
import json
import os
import shutil
import signal
import sys
import tempfile

BINARY, OUT = map(os.path.abspath, sys.argv[1:])
HERE = os.path.dirname(os.path.abspath(__file__))
TESTS = os.path.dirname(os.path.dirname(HERE))
NAMES = ("single-killed", "single-clean", "cluster-killed", "cluster-clean")


def wait_for_backup(node) -> None:
    """The first snapshot may have read the offsets before the call."""
    def has(marker: str) -> bool:
        return not t.run("grep", "-rqs", marker, golden.STORE, status=None, cwd="/")[0]

    for name in ("history", "table", "stock"):
        t.wait_until(lambda name=name: all(p["upload_lag_bytes"] == "0" for p in node.status(name)))
    for marker in ("first-marker", "second-marker"):
        os.mkdir(node.path("groups/" + marker))
        t.wait_until(lambda marker=marker: has(marker), 30, "a snapshot")


def add_commands(node, cnt: int) -> None:
    for i in range(cnt):
        os.chmod(node.path("groups/g"), 0o775 if i % 2 == 0 else 0o755)


def make(name: str) -> None:
    os.mkdir(golden.STORE)
    cluster = golden.brokers(3 if "cluster" in name else 1)
    one = cluster[1]
    with cluster:
        os.mkdir(one.path("groups/g"))
        if "cluster" in name:
            one.append("cluster/control", b"spread\n")
            t.wait_until(lambda: b"spread" not in one.read("cluster/control"), 30, "the spread")
        # A snapshot follows 5,000 commands. Most of them come first, so that they are not audited.
        if name == "single-clean":
            add_commands(one, 4900)
        with golden.fill(one, BINARY) as shown:
            if name == "single-clean":
                add_commands(one, 100)
            wait_for_backup(one)
            for node in cluster if "killed" in name else ():
                os.kill(node.pid, signal.SIGSTOP)
            for node in cluster:
                (node.kill if "killed" in name else node.stop)()
    os.mkdir(name)
    for path in (golden.STORE, *(node.data for node in cluster)):
        shutil.copytree(path, f"{name}/{os.path.basename(path)}",
                        ignore=shutil.ignore_patterns("socket"))
        shutil.rmtree(path)
    with open(name + "/shown.json", "w", encoding="utf-8") as f:
        json.dump(shown, f)


# After a failure, the directory stays with its logs.
top = tempfile.mkdtemp()
os.chmod(top, 0o755)
os.mkdir(top + "/case")
os.chdir(top + "/case")
# The test library reads these when it is imported.
os.environ |= {"CASE_DIR": os.getcwd(), "TOPICFS": BINARY, "LIB": TESTS + "/lib",
               "SOURCE": os.path.dirname(TESTS)}
sys.dont_write_bytecode = True
sys.path.append(TESTS + "/lib")
t, golden = map(importlib.import_module, ("t", "a5058bed"))
golden.isolate()
for each in NAMES:
    make(each)
t.run(HERE + "/pack", OUT, *(name for name in NAMES for _ in range(2)), cwd=".", limit_s=300)
shutil.rmtree(top)
