#!/usr/bin/env python3
# flags: timeout=120 long=archive
# The package that `make deb RELEASE=trixie` builds installs on Debian 13, and works with that
# release's libraries.
import glob

from roots import *

enter_namespaces()
root = Root("trixie-build")
[package] = glob.glob(glob.escape(BUILD) + "/deb-trixie/topicfs_*+deb13_*.deb")
shutil.copy(package, root.path + "/topicfs.deb")
root.run("dpkg --install /topicfs.deb",
         env={"PATH": "/usr/sbin:/usr/bin", "DEBIAN_FRONTEND": "noninteractive"})
with broker(root, "/a", "--kafka", "default", "--http", "default"):
    root.run("cd /a/mnt/topics; mkdir t; echo one >> t/0; topicfs reload /a/mnt; echo two >> t/0")
    assert_eq("one\ntwo\n", root.run("topicfs file /a/data cat topics/t/0"))
    assert_eq(b"one\ntwo\n", run("kcat", "-b", "127.0.0.1", "-C", "-t", "t", "-c2", cwd="/"))
    assert b'"two"' in run("curl", "-sf", "127.0.0.1:8080/api/v1/topics/t/messages", cwd="/")
