#!/usr/bin/env python3
"""Writes 47e0a9ce_upgrade.tar.xz, as root: make_upgrades.py BINARY_OF_0.4.0 BINARY_OF_0.5.0 OUT

lib/upgrades.py describes the contents.
"""
import importlib
import json
import os
import shutil
import site
import sys
import tempfile

BINARY, SUCCESSOR, OUT = map(os.path.abspath, sys.argv[1:])
HERE = os.path.dirname(os.path.abspath(__file__))
TESTS = os.path.dirname(os.path.dirname(HERE))

# After a failure, the directory stays with its logs.
top = tempfile.mkdtemp()
os.mkdir(top + "/case")
os.chdir(top + "/case")
# The test library reads these when it is imported.
os.environ |= {"CASE_DIR": os.getcwd(), "TOPICFS": BINARY, "LIB": TESTS + "/lib",
               "SOURCE": os.path.dirname(TESTS)}
sys.dont_write_bytecode = True
site.addsitedir(TESTS + "/lib")
sys.path.append(TESTS + "/golden")
t, golden, upgrades = map(importlib.import_module, ("t", "lib.releases", "lib.upgrades"))
golden.isolate()
os.umask(0o022)
FILLS = {"single": (1, upgrades.fill_single), "cluster": (3, upgrades.fill_cluster)}
for name, (cnt, fill) in FILLS.items():
    with upgrades.brokers(cnt) as cluster:
        shown = fill(cluster, SUCCESSOR)
    os.mkdir(name)
    for node in cluster:
        shutil.copytree(node.data, f"{name}/{os.path.basename(node.data)}",
                        ignore=shutil.ignore_patterns("socket"))
        node.wipe()
    with open(name + "/shown.json", "w", encoding="utf-8") as f:
        json.dump(shown | {"boot": golden.recorded_boot(name + "/data1")}, f)
t.run(HERE + "/pack", OUT, *(name for name in FILLS for _ in range(2)), cwd=".", limit_s=300)
shutil.rmtree(top)
