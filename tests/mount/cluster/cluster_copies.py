#!/usr/bin/env python3
# flags: slow timeout=120
# Every file in groups/, transactions/, schemas/ and cluster/ is the same on all mounts of a
# cluster, as seen by `cat`, `cp -r`, `ls -l`, `stat` and `truncate`.
from three import *

STARTS = ("groups", "transactions", "schemas", "cluster")


def looks(path: str) -> tuple:
    """Returns the results of stat, SEEK_DATA and SEEK_HOLE for the path."""
    st = os.stat(path)
    what = [oct(st.st_mode), st.st_size, st.st_blocks, st.st_ino, st.st_mtime > 0]
    if os.path.isfile(path):
        os.truncate(path, st.st_size)
        with opened(path, os.O_RDONLY) as fd:
            for whence in (os.SEEK_DATA, os.SEEK_HOLE):
                with contextlib.suppress(OSError):
                    what.append(os.lseek(fd, 0, whence))
    return tuple(what)


def steady(path: str, text: bytes) -> bytes:
    """Leaves out process IDs, rates, sync times, internal topics and free space, which vary."""
    if path == "cluster/backup":
        return re.sub(rb" process=\w+", b"", text)
    if path != "cluster/stats":
        return text
    lines = re.sub(rb" disk_free_bytes=\d+", b"", text).splitlines()
    return b"\n".join(sorted(line for line in lines
                             if not re.search(b"_rate=|sync_us=|topic=__", line)))


def complete_stats(read_stats) -> bytes:
    """cluster/stats omits a broker that responds late, so this waits for a read with all three."""
    return wait_until(lambda: (text := read_stats()).count(b" disk_bytes=") == len(NODES) and text,
                      30, "cluster/stats has all brokers")


def read_file(node, path: str) -> bytes:
    return complete_stats(lambda: node.read(path)) if path == "cluster/stats" else node.read(path)


def walk(node) -> dict[str, tuple]:
    copy = f"{CASE_DIR}/copy"
    run("cp", "-r", *(node.path(name) for name in STARTS), copy, cwd=os.makedirs(copy) or "/")
    complete_stats(lambda: run("sh", "-c", 'cp -f "$0" stats && cat stats',
                               node.path("cluster/stats"), cwd=f"{copy}/cluster"))
    found = {}
    for start in STARTS:
        for top, dirs, files in os.walk(node.path(start)):
            for name in dirs + files:
                path = os.path.relpath(f"{top}/{name}", node.mnt)
                text = steady(path, read_file(node, path)) if name in files else None
                found[path] = (text, *looks(node.path(path)))
                if name in files:
                    with open(f"{copy}/{path}", "rb") as f:
                        assert_eq(text, steady(path, f.read()), f"a copy of {path} from {node.mnt}")
    shutil.rmtree(copy)
    return found


with Cluster() as cluster, Mount("m", [node.port for node in cluster]) as mount:
    one, two, three = cluster
    os.mkdir(one.path("groups/g"))
    for i in range(5):
        os.mkdir(two.path(f"topics/topic-{i}"))
        three.append(f"topics/topic-{i}/0", b"x\n" * i)
        # Without lag, no age changes between the reads.
        one.append("groups/g/commit", f"topic-{i} 0 {i} {200 * 'a note '}\n".encode())
    os.mkdir(mount.path("schemas/s"))
    run("echo '{}' > schemas/s/1; echo compatibility=none > schemas/s/config", cwd=two.mnt)
    os.mkdir(mount.path("transactions/x"))
    cluster.wait_in_sync("__consumer_offsets")
    with opened(mount.path("transactions/x/control"), os.O_RDWR):
        wanted = walk(one)
        assert len(wanted) > 30 and len(wanted["groups/g/state"][0]) > 1000, wanted
        for node in (two, three, mount):
            got = walk(node)
            assert_eq(sorted(wanted), sorted(got), f"names on {node.mnt}")
            for path, what in wanted.items():
                # The size of this file changes with its rates.
                if path == "cluster/stats":
                    assert_eq(what[:2], got[path][:2], f"{path} on {node.mnt}")
                # Each broker shows its own progress and its own socket.
                elif path not in ("cluster/partitions", "cluster/socket"):
                    assert_eq(what, got[path], f"{path} on {node.mnt}")

    # An open file is still the same file after its broker is killed.
    for node in cluster:
        with opened(node.path("transactions/x/state"), os.O_RDONLY) as fd:
            mode, pid = os.fstat(fd).st_mode, node.pid
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda node=node, pid=pid: node.pid not in (pid, node.process.pid))
            assert_eq(mode, os.fstat(fd).st_mode, node.mnt)
