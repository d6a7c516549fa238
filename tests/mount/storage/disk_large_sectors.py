#!/usr/bin/env python3
# flags: slow
# On a device with 16 KiB sectors, the journal's 4 KiB blocks cannot be written directly. The broker
# runs without the journal, also on a data directory that was moved there after a crash.
import shutil

from hosts import command, enter_mount_namespace
from t import *

if os.geteuid() or not shutil.which("mkfs.xfs"):
    skip("needs root and mkfs.xfs")
enter_mount_namespace()
broker = Broker("--set", "journal.bytes=4194304")
make_topic("t")
run("echo one >> t/0; sync t/0")
broker.kill()
command("umount -l", MNT)
os.rename(DATA, "old")
os.mkdir(DATA)
command("truncate -s 400M", CASE_DIR + "/image")
status, device = command("losetup --find --show --sector-size 16384", CASE_DIR + "/image",
                         status=None)
if status:
    skip("this kernel has no loop devices with 16 KiB sectors")
try:
    command("mkfs.xfs -q -K -b size=16384 -s size=16384", device.decode().strip())
    command("mount", device.decode().strip(), DATA)
finally:
    command("losetup --detach", device.decode().strip())
shutil.copytree("old", DATA, dirs_exist_ok=True, ignore=shutil.ignore_patterns("socket"))
expect_log("O_DIRECT is not supported here")
with Broker("--set", "journal.bytes=4194304") as broker:
    run("echo two >> t/0; sync t/0")
    broker.restart()
    assert_eq(b"one\ntwo\n", read("t/0"))
command("umount", DATA)
