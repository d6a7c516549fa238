#!/usr/bin/env python3
"""Writes fc7f0ee8_faults.tar.xz with release 0.2.0, as root: make_faults.py BINARY OUT

framings      three brokers that have stored batches which some clients cannot decompress
large-commit  three brokers after a transaction with 70 MB of offsets has made two coordinators
              abort. Their logs have a batch that fits in no message.

lib/faults.py describes the contents.
"""
import importlib
import json
import os
import shutil
import site
import sys
import tempfile

BINARY, OUT = map(os.path.abspath, sys.argv[1:])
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
t, golden, faults = map(importlib.import_module, ("t", "lib.releases", "lib.faults"))
golden.isolate()
FILLS = {"framings": faults.fill_framings, "large-commit": faults.fill_large_commit}
for name, fill in FILLS.items():
    cluster = faults.brokers()
    with cluster:
        fill(cluster)
    os.mkdir(name)
    for node in cluster:
        shutil.copytree(node.data, f"{name}/{os.path.basename(node.data)}",
                        ignore=shutil.ignore_patterns("socket"))
        node.wipe()
    with open(name + "/shown.json", "w", encoding="utf-8") as f:
        json.dump({}, f)
t.run(HERE + "/pack", OUT, *(name for name in FILLS for _ in range(2)), cwd=".", limit_s=900)
shutil.rmtree(top)
