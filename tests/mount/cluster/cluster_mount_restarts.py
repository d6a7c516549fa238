#!/usr/bin/env python3
# flags: slow timeout=180
# A crash or a reload of a client-only mount is a pause for its programs: nothing is lost or stored
# twice. That also holds if a broker crashes at the same time, or if all brokers are down.
import itertools
import mmap

from clients import Kafka
from three import *

seed = int(os.environ.get("TOPICFS_SEED") or random.randrange(1 << 30))
print("SEED", seed)
rng = random.Random(seed)
KILLS = int(os.environ.get("TOPICFS_RELAYS", "12"))
BINARY = CASE_DIR + "/topicfs"
APPEND = os.O_WRONLY | os.O_APPEND
WRITERS = {"plain": "topics/t/0", "split": "topics/t/0", "keyless": "topics/t/all",
           "resumable": "topics/t/producers/p"}
stop = mmap.mmap(-1, 1)
progress = mmap.mmap(-1, len(WRITERS))
allow_log("ERROR .*cannot be started")


def line(name, i):
    return b"%s %d %s\n" % (name.encode(), i, b"#" * (i % 700))


def write(name):
    """Appends lines until it is asked to stop, and returns their number."""
    with opened(web.path(WRITERS[name]), APPEND) as fd:
        for i in itertools.count():
            if stop[0]:
                return i
            what = line(name, i)
            for piece in [what[:5], what[5:]] if name in ("split", "resumable") else [what]:
                assert_eq(len(piece), os.write(fd, piece))
            progress[list(WRITERS).index(name)] = 1
            pause(0.0005)


def follow():
    got = b""
    with opened(web.path("topics/t/0@earliest"), os.O_RDONLY) as fd:
        while not got.endswith(b"last\n"):
            got += os.read(fd, 1 << 16)
    return got


def consume():
    """Returns the lines that a group member receives. It may receive uncommitted lines again."""
    lines, tail = [], b""
    with opened(web.path("groups/g/topics/t@commit=next-read"), os.O_RDONLY) as fd:
        while not {b"0 last", b"1 last"} <= set(lines):
            try:
                *whole, tail = (tail + os.read(fd, 1 << 20)).split(b"\n")
                lines += whole
            except OSError as e:
                assert_eq(errno.ESTALE, e.errno)
                tail = b""
    return lines


def transact():
    """Returns the numbers of the transactions whose commit was acknowledged."""
    done = []
    with opened(web.path("transactions/x/control"), os.O_RDWR) as control:
        for i in itertools.count():
            if stop[0]:
                return done
            try:
                os.write(control, b"abort\n")
                os.write(control, b"begin\n")
                web.append("transactions/x/topics/paid/0", b"%d\n" % i)
                os.write(control, b"commit\n")
                done.append(i)
            except OSError as e:
                assert_eq("ECONNABORTED", errno.errorcode[e.errno], errors())
            pause(0.002)


def errors():
    return web.read("errors").decode()[-1000:]


def wait_for_progress():
    progress[:] = bytes(len(WRITERS))
    wait_until(lambda: all(progress[:]), 30, "every writer continues")


def crash():
    cnt = web.said().count(": ready")
    os.kill(web.pid, signal.SIGKILL)
    wait_until(lambda: web.said().count(": ready") > cnt, 30, "a new process is ready")


def install(source):
    shutil.copy(source, BINARY + ".new")
    os.rename(BINARY + ".new", BINARY)


def check_reload():
    install(TOPICFS)
    run(TOPICFS, "reload", web.mnt, cwd="/")
    assert os.path.samefile(BINARY, f"/proc/{web.pid}/exe"), "the new binary serves"
    wait_for_progress()
    install("/bin/false")
    run(TOPICFS, "reload", web.mnt, cwd="/", status=1)
    wait_for_progress()


def check_load():
    writers = {name: Child(write, name) for name in WRITERS}
    reader, member, payer = Child(follow), Child(consume), Child(transact)
    for i in range(KILLS):
        wait_for_progress()
        pause(rng.random() / 50)
        if i == KILLS // 3:
            check_reload()
        elif i == KILLS // 2:
            cluster[int(web.status("t")[0]["leader"])].kill()
        crash()
    wait_for_progress()
    stop[0] = 1
    cnts = {name: writer.result(30) for name, writer in writers.items()}
    paid = payer.result(30)
    for partition in "01":
        web.append("topics/t/" + partition, partition.encode() + b" last\n")
    parts = [web.read("topics/t/" + partition) for partition in "01"]
    lines = b"".join(parts).splitlines(True)
    for name, cnt in cnts.items():
        own = [text for text in lines if text.startswith(name.encode())]
        if name == "keyless":
            own.sort(key=lambda text: int(text.split()[1]))
        assert_eq([line(name, i) for i in range(cnt)], own, name)
    assert_eq(sum(len(line("resumable", i)) for i in range(cnts["resumable"])),
              os.path.getsize(web.path(WRITERS["resumable"])))
    assert_eq(parts[0], reader.result(30), "the reader's bytes")
    assert_eq({text[:-1] for text in lines}, set(member.result(30)), "the member's lines")
    assert paid
    wait_until(lambda: len(web.read("topics/paid/0").split()) >= len(paid))
    assert_eq(paid, [int(i) for i in web.read("topics/paid/0").split()], "the transactions")


def check_repeated_replay():
    """A write that completes a line still has the line's beginning when it is replayed again."""
    os.mkdir(web.path("topics/twice"))
    cluster.wait_in_sync("twice")
    leader = cluster[int(web.status("twice")[0]["leader"])].pid
    with opened(web.path("topics/twice/0.json"), APPEND) as fd:
        os.write(fd, b'{"value":')
        os.kill(leader, signal.SIGSTOP)
        try:
            writer = Child(os.write, fd, b'"whole"}\n')
            wait_until(lambda: sleep_in_mount(writer.pid), 10, "the write waits")
            os.statvfs(web.mnt)
            for _ in range(3):
                crash()
        finally:
            os.kill(leader, signal.SIGCONT)
        writer.result(30)
    assert_eq(b"whole\n", web.read("topics/twice/0"))


def check_gateway():
    path = web.read("cluster/socket").decode().split("path=")[1].strip()
    with Kafka(mount=web.mnt) as kafka:
        for what in b"before\n", b"after\n":
            kafka.kcat("-P", "-t", "kafka", stdin=what)
            crash()
    assert_eq(b"before\nafter\n", web.read("topics/kafka/0"))
    assert_eq(b"before\nafter\n", run(TOPICFS, "file", path, "cat", "topics/kafka/0", cwd="/"))


def check_without_brokers():
    with opened(web.path("topics/kafka/0"), APPEND) as fd:
        os.write(fd, b"one ")
        kill_together(*(node for node in cluster if node.process.poll() is None))
        crash()
        assert "kafka" in os.listdir(web.path("topics"))
        for node in cluster:
            node.start()
        for node in cluster:
            node.wait_ready()
        cluster.wait_in_sync("kafka")
        os.write(fd, b"line\n")
    assert_eq(b"before\nafter\none line\n", web.read("topics/kafka/0"))


with Cluster() as cluster:
    install(TOPICFS)
    web = Mount("web", [node.port for node in cluster], *rng.choice([(), ("--name", "web")]))
    web.argv[0] = BINARY
    with web:
        for path in "topics/t", "topics/paid", "topics/kafka", "groups/g", "transactions/x":
            os.mkdir(web.path(path))
        web.append("topics/t/config", b"num.partitions=2\n")
        check_repeated_replay()
        cluster.wait_in_sync("t")
        check_load()
        check_gateway()
        check_without_brokers()
    assert not os.listdir(web.mnt), "the mount is removed"
