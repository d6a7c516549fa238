#!/usr/bin/env python3
"""A thin mount saves the lookups that the next request repeats, and its errors stay right."""

from thin import *

APPEND = os.O_WRONLY | os.O_APPEND


def count_requests(script):
    """The mount's main thread sends each request with one call."""
    trace = CASE_DIR + "/trace"
    with subprocess.Popen(["strace", "-e", "trace=sendto", "-o", trace, "-p", str(mount.pid)],
                          stderr=subprocess.PIPE) as tracer:
        assert b"attached" in tracer.stderr.readline()
        run("bash", "-ec", script, cwd=mount.mnt)
        tracer.terminate()
    with open(trace) as f:
        return f.read().count("sendto(")


def check_counts():
    for name in "0", "all", "by-key/k":
        loop = f"for i in {{1..20}}; do echo $i >> topics/t/{name}; done"
        run("bash", "-ec", loop, cwd=mount.mnt)
        count = count_requests(loop)
        # Each line takes an open, a write, a flush and a close. bash looks at its directory too.
        assert 60 <= count <= 20 * 4 + 10, f"{name}: {count}"
    assert_eq(120, read("t/0").count(b"\n"))
    for i in range(20):
        make_topic(f"f{i}")
    count = count_requests("find topics -path 'topics/t' -prune -o -print")
    # A topic has two directories. find looks each one up, opens it, and calls fstat() twice.
    assert count <= 20 * 8 + 15, count


def check_position():
    size = len(read("t/0"))
    with opened(mount.path("topics/t/0"), APPEND) as fd:
        os.write(fd, b"more\n")
        assert_eq(size + 5, os.lseek(fd, 0, os.SEEK_CUR))
        assert_eq(os.stat(topic("t/0")).st_ino, os.fstat(fd).st_ino)


def after(change):
    """Changes a topic elsewhere, after the thin mount has seen it."""
    if not os.path.exists(topic("c")):
        make_topic("c")
    mount.append("topics/c/0", b"seen\n")
    change()
    return mount.path("topics/c")


def delete():
    os.rmdir(topic("c"))


def recreate():
    delete()
    make_topic("c")


def check_changes():
    for flags in os.O_RDONLY, os.O_PATH:
        assert_errno("ENOENT", os.open, after(delete), flags)
    for flags in APPEND, APPEND | os.O_CREAT, APPEND | os.O_CREAT | os.O_EXCL, os.O_RDONLY:
        assert_errno("ENOENT", os.open, after(delete) + "/0", flags)
    assert_errno("ENOENT", os.stat, after(delete))
    assert_errno("ENOENT", os.chdir, after(delete))
    for rest in "/..", "/../t/0", "/../../..":
        assert_errno("ENOENT", os.stat, after(delete) + rest)
        assert_errno("ENOENT", os.open, after(delete) + rest, os.O_RDONLY)
    os.mkdir(after(delete))
    assert_eq(os.stat(after(recreate)).st_ino, os.stat(topic("c")).st_ino)
    with opened(after(recreate), os.O_RDONLY) as fd:
        assert_eq(os.stat(topic("c")).st_ino, os.fstat(fd).st_ino)
    mount.append(after(recreate)[len(mount.mnt) + 1:] + "/0", b"new\n")
    assert_eq(b"new\n", read("c/0"))
    assert_eq(os.stat(topic("c")).st_ino, os.stat(mount.path("topics/c")).st_ino)


def check_missing_files():
    def error_of(path, flags):
        try:
            os.close(os.open(path, flags))
        except OSError as error:
            return error.errno
        return 0

    for name in "7", "all@x", "allow", "0@latest", "0/x":
        for flags in APPEND, APPEND | os.O_CREAT:
            assert_eq(error_of(topic("t/" + name), flags),
                      error_of(mount.path("topics/t/" + name), flags), name)


def check_permissions():
    if os.getuid():
        return
    with ThinMount("other", gateway.url, uid=1001) as other:
        for call, name, *args in ((os.open, "t/0", APPEND | os.O_CREAT), (os.stat, "t/0"),
                                  (os.listdir, "t")):
            os.chown(topic("t"), 1001, 1001)
            other.append("topics/t/0", b"allowed\n")
            os.chown(topic("t"), 1002, 1002)
            assert_errno("EACCES", call, other.path("topics/" + name), *args)


def check_reload():
    """The mount writes an incomplete line again, so nothing is discarded."""
    make_topic("r")
    with opened(mount.path("topics/r/0"), APPEND) as data, \
            opened(mount.path("topics/r/config"), APPEND) as config:
        os.write(data, b"ha")
        os.write(config, b"retention.ms=6")
        run(TOPICFS, "reload", MNT, cwd="/")
        os.write(data, b"lf\n")
        os.write(config, b"00000000\n")
    assert_eq(b"half\n", read("r/0"))
    assert_eq([], errors_lines("discarded"))


with Broker(), Gateway() as gateway, ThinMount("thin", gateway.url) as mount:
    make_topic("t")
    check_counts()
    check_position()
    check_changes()
    check_missing_files()
    check_permissions()
    check_reload()
