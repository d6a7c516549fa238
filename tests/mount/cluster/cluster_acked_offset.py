#!/usr/bin/env python3
# flags: slow timeout=120
# A leader that is paused and deposed appends a write to its own log when it wakes up, and then has
# to resend it. The acknowledgement names the offset that the record has in the new leader's log.
from three import *

with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    leader = cluster[int(cluster[1].status("t")[0]["leader"])]
    other = cluster[leader.number % 3 + 1]
    go_read, go_write = os.pipe()

    def write_and_read_ack() -> list[int]:
        with opened(leader.path("topics/t/0.json"), os.O_RDWR) as fd:
            os.write(fd, b'{"value":"first"}\n')
            os.read(go_read, 1)
            os.write(fd, b'{"value":"mine"}\n{"value":"too"}\n')
            return [json.loads(line)["offset"] for line in os.read(fd, 4096).splitlines()]

    with Child(write_and_read_ack) as writer:
        wait_until(lambda: other.read("topics/t/0"), 10, "the writer has the file open")
        pid = leader.pid
        os.kill(pid, signal.SIGSTOP)
        try:
            os.write(go_write, b"x")
            wait_until(lambda: other.status("t")[0]["leader"] not in ("0", str(leader.number)), 30,
                       "another broker leads")
            other.append("topics/t/0", b"other\n" * 100)
        finally:
            os.kill(pid, signal.SIGCONT)
        offsets = writer.result(40)
    lines = other.read("topics/t/0").split()
    assert_eq([b"first", b"mine", b"too"], [lines[offset] for offset in offsets])
    assert_eq(103, len(lines))
