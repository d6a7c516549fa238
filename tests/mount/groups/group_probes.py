#!/usr/bin/env python3
# flags: follower remote thin
# Tools that look for their own files in each directory do not join a group by doing so.
import shutil

from t import *

with Broker():
    make_topic("t")
    append("t/0", b"needle\n")
    make_group("g")
    for name in (".gitignore", ".ignore", ".rgignore", ".fdignore", ".git", ".rsync-filter",
                 ".eslintrc.json", "CACHEDIR.TAG", "HEAD"):
        assert_errno("ENOENT", os.open, group("g/topics/" + name), os.O_RDONLY)

    if shutil.which("rg"):
        assert b"topics/t/0\n" in run("rg", "-l", "needle", MNT, status=None)[1]
    if shutil.which("git"):
        run("git", "rev-parse", "--git-dir", cwd=group("g/topics"), status=None)
    if shutil.which("rsync"):
        run("rsync", "-rFC", group("g"), CASE_DIR + "/copy")
    run("tar", "--exclude-caches", "--exclude-vcs-ignores", "-cf", CASE_DIR + "/tar", group("g"))
    assert_eq(0, state("g")["generation"])

    # Topics with such names can still be consumed.
    for name in ".hidden", "HEAD":
        make_topic(name)
        append(name + "/0", b"one\n")
        for suffix in "", ".json":
            with opened(group(f"g/topics/{name}{suffix}"), os.O_RDONLY) as fd:
                assert b"one" in os.read(fd, 1000)
