#!/usr/bin/env python3
# flags: slow timeout=120
# The dead letters of a tiered topic survive a restore, unless their topic has opted out.
import shutil

from queues import *

STORE = f"{CASE_DIR}/store"
URL = f"file://{STORE}"
OPTIONS = ("--set", f"remote.storage.url={URL}", "--set", "remote.snapshot.interval.ms=20")

os.mkdir(STORE)
with Broker(*OPTIONS):
    make_topic("t", 1, "remote.storage.enable=true", "remote.upload.interval.ms=20")
    make_topic("local")
    make_topic("existing.dlq")
    make_topic("opted-out.dlq", 1, "remote.storage.enable=false")
    append("t/0", b"bad\n")
    append("local/0", b"bad\n")
    for name, source in (("local", "local"), ("opted-out", "t"), ("new", "t"), ("existing", "t")):
        make_queue(name)
        with Worker(name, source) as w:
            ack(name, "reject", w.take("bad"))
    wait_until(lambda: b" 3 records in " in run(TOPICFS, "verify", URL, status=None)[1], 30,
               what="the uploads")
    for name in ("local", "opted-out"):
        assert b"remote.storage.enable=true" not in read(f"{name}.dlq/config")
shutil.rmtree(DATA)
run(TOPICFS, "restore", "--from", URL, "--data", DATA, cwd="/")
with Broker(*OPTIONS):
    assert_eq([b"bad\n"] * 2, [read(f"{name}.dlq/0") for name in ("new", "existing")])
