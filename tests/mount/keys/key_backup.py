#!/usr/bin/env python3
# An indexed topic is backed up but stays local. The trash and a restore keep its keys readable.
import glob
import shutil

from backups import *
from t import *

os.mkdir(STORE)
with Broker(*OPTIONS):
    for name, is_indexed in ("t", "true"), ("evicted", "false"):
        make_topic(name, 1, *TIERED, "local.retention.bytes=0", f"key.index={is_indexed}")
        for i in range(10):
            append(f"{name}/by-key/a", lines(5 * i, 5))
            append(f"{name}/by-key/b", b"%d\n" % i)
        await_upload(name)
    wait_until(lambda: local_start(DATA, "evicted") > 0)
    assert_errno("EINVAL", configure, "evicted", "key.index=true")
    assert_errors_line("only in the object store")
    os.rmdir(topic("t"))
    os.rename(*glob.glob(glob.escape(MNT) + "/trash/topics/t@*"), topic("t"))
    assert_eq(lines(0, 50), read("t/keys/a/all"))
    assert_eq(0, local_start(DATA, "t"))
    with open(f"{MNT}/cluster/control", "wb", buffering=0) as control:
        control.write(b"delete-records t 0 2\n")

shutil.rmtree(DATA)
run(TOPICFS, "restore", "--from", f"file://{STORE}", "--data", DATA, cwd="/")
with Broker(*OPTIONS):
    assert_eq(lines(2, 48), read("t/keys/a/all"))
    assert_errno("EEXIST", append, "t/keys/b/all@0", b"x\n")
    append("t/keys/b/all@60", b"10\n")
    assert_eq(b"10\n", read("t/keys/b/value"))
