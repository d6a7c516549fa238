#!/usr/bin/env python3
"""Writes RELEASE.tar.xz with that release's binary, as root: make_release.py RELEASE BINARY OUT

single-killed   one broker after kill -9; before 0.4.0, with all metadata in its log
single-clean    one broker after a shutdown; before 0.4.0, with a metadata snapshot
cluster-killed  three brokers after kill -9, with spread coordinators if the release has them
cluster-clean   the same after a shutdown

Each has the data directories dataN, the object store `store`, and shown.json. releases.py and
release_RELEASE.py describe their contents.
"""
import contextlib
import importlib
import json
import os
import shutil
import signal
import site
import sys
import tempfile

RELEASE, (BINARY, OUT) = sys.argv[1], map(os.path.abspath, sys.argv[2:])
HERE = os.path.dirname(os.path.abspath(__file__))
TESTS = os.path.dirname(os.path.dirname(HERE))
NAMES = {"29e0ce5": ("cluster-killed", "cluster-clean"),
         "a5058bed": ("single-killed", "single-clean", "cluster-killed", "cluster-clean"),
         "fc7f0ee8": ("single-killed", "cluster-killed"),
         "fd1a0434": ("single-killed", "cluster-killed"),
         "47e0a9ce": ("single-killed", "cluster-killed"),
         "4d202322": ("single-killed", "single-clean", "cluster-killed", "cluster-clean")}[RELEASE]
HAS_TRASH = RELEASE in ("fd1a0434", "47e0a9ce", "4d202322")
HAS_ERASURES = RELEASE == "4d202322"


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


@contextlib.contextmanager
def fill(name: str, cluster):
    one = cluster[1]
    os.mkdir(one.path("groups/g"))
    if "cluster" in name:
        one.append("cluster/control", b"spread\n")
        t.wait_until(lambda: b"spread" not in one.read("cluster/control"), 30, "the spread")
    # A snapshot follows 5,000 commands. Most of them come first, so that they are not audited.
    ends_with_snapshot = name == "single-clean" and not HAS_TRASH
    has_fourth = RELEASE in ("47e0a9ce", "4d202322") and "killed" in name
    if ends_with_snapshot:
        add_commands(one, 4900)
    elif has_fourth:
        add_commands(one, 4500 if HAS_ERASURES else 4600)
    if HAS_ERASURES:
        # Logins are private, so committing an offset needs this rule.
        one.append("cluster/acls", b"allow User:anna read topic t\n")
        fifth.fill_erased(cluster)
    with golden.fill(one, BINARY) as shown, contextlib.ExitStack() as stack:
        if RELEASE == "fc7f0ee8" or HAS_TRASH:
            shown |= stack.enter_context(second.fill(cluster))
        if HAS_TRASH:
            shown |= third.fill(one)
        if HAS_ERASURES:
            shown |= fifth.fill_transaction(one)
            fifth.fill_redrive(one)
        if has_fourth:
            shown |= fourth.fill(cluster, add_commands, RELEASE)
        if HAS_ERASURES:
            shown |= stack.enter_context(fifth.fill_leases(one))
        if ends_with_snapshot:
            add_commands(one, 100)
        wait_for_backup(one)
        if HAS_ERASURES and "killed" in name:
            stack.enter_context(fifth.fill_spool(cluster))
        yield shown


def make(name: str) -> None:
    os.mkdir(golden.STORE)
    is_oldest = RELEASE == "29e0ce5"
    cluster = oldest.brokers() if is_oldest else golden.brokers(3 if "cluster" in name else 1)
    with cluster, oldest.fill(cluster) if is_oldest else fill(name, cluster) as shown:
        running = [node for node in cluster if node.process.poll() is None]
        for node in running if "killed" in name else ():
            os.kill(node.pid, signal.SIGSTOP)
        for node in running:
            (node.kill if "killed" in name else node.stop)()
    os.mkdir(name)
    for path in filter(os.path.exists, (golden.STORE, "source", *(node.data for node in cluster))):
        shutil.copytree(path, f"{name}/{os.path.basename(path)}",
                        ignore=shutil.ignore_patterns("socket"))
        shutil.rmtree(path)
    with open(name + "/shown.json", "w", encoding="utf-8") as f:
        json.dump(shown | {"boot": golden.recorded_boot(name + "/data1")}, f)


# After a failure, the directory stays with its logs.
top = tempfile.mkdtemp()
os.chmod(top, 0o755)
os.mkdir(top + "/case")
os.chdir(top + "/case")
# The test library reads these when it is imported.
os.environ |= {"CASE_DIR": os.getcwd(), "TOPICFS": BINARY, "LIB": TESTS + "/lib",
               "SOURCE": os.path.dirname(TESTS)}
sys.dont_write_bytecode = True
site.addsitedir(TESTS + "/lib")
sys.path.append(TESTS + "/golden")
t, golden, oldest, second, third, fourth, fifth = map(importlib.import_module, (
    "t", "lib.releases", "lib.release_29e0ce5", "lib.release_fc7f0ee8", "lib.release_fd1a0434",
    "lib.release_47e0a9ce", "lib.release_4d202322"))
golden.isolate()
if HAS_TRASH:
    third.keep_trash()
if HAS_ERASURES:
    golden.OPTIONS += fifth.SMALL_SPOOL
for each in NAMES:
    make(each)
t.run(HERE + "/pack", OUT, *(name for name in NAMES for _ in range(2)), cwd=".", limit_s=300)
shutil.rmtree(top)
