#!/usr/bin/env python3
# flags: slow timeout=240
# A rude client grows each structure that is charged to the memory budget, far past that budget.
# The broker stays near the budget, says what it has stopped, still serves a modest client, loses
# nothing, and has its memory back afterward.
import errno
import threading

import files_wire
from three import *
from clients import Kafka, numbered
from health import await_clear, await_problem
from kafka_wire import Connection
from thin_wire import Channel, WebSocket
from web import Web

MIB = 1 << 20
BUDGET = 8 * MIB


def used(mount=MNT):
    with open(mount + "/metrics", encoding="utf-8") as f:
        return int(re.search(r'memory_used_bytes{use="state"} (\d+)', f.read())[1])


def until_refused(grow, most):
    """Calls grow() with rising numbers, and returns the one that fails for lack of memory."""
    for number in range(most):
        try:
            grow(number)
        except OSError as e:
            assert_eq(errno.ENOMEM, e.errno)
            return number
    return fail(f"all {most} were accepted")


def take(queue, name, cnt):
    return run("cat", group(f"{queue}/topics/{name}@take={cnt}")).count(b"\n")


def serve_modest_client():
    append("modest/producers/p", b"jo")
    append("modest/producers/p", b"b\n")
    assert_eq(1, take("modest", "modest", 5))


def producer_lines():
    for suffix, start, end in ("", b"", b"\n"), (".json", b'{"value":"', b'"}\n'):
        cnt = until_refused(lambda n: append(f"t/producers/p{n}{suffix}", start + b"x" * 200000),
                            400)
        assert_eq(0, os.stat(topic(f"t/producers/p{cnt}{suffix}")).st_size)
        await_problem("memory-exhausted", "brokers/1")
        yield
        serve_modest_client()
        append(f"t/producers/p0{suffix}", end + start + b"x" * 200000)
        before = len(read("t/0"))
        for n in range(cnt):
            append(f"t/producers/p{n}{suffix}", end)
        assert_eq(cnt * 200001, len(read("t/0")) - before)
        await_clear("memory-exhausted")


def producers():
    until_refused(lambda n: append(f"t/producers/{n:0200}", b"x" * 1000), 20000)
    yield
    append(f"t/producers/{0:0200}", b"\n")
    assert_eq(b"x" * 1000 + b"\n", read("t/0"))


def delayed_jobs():
    for _ in range(400):
        append("t/after/1h", b"j\n" * 1000)
    for n in range(8):
        make_group(f"delayed{n}", "mode=queue")
        assert_eq(0, take(f"delayed{n}", "t", 1))
    yield
    serve_modest_client()


def leases():
    cnt = 200000
    for _ in range(cnt // 1000):
        append("t/0", b"j\n" * 1000)
    make_group("leases", "mode=queue", "max.leases=1000000")
    with opened(group("leases/receive"), os.O_RDWR | os.O_NONBLOCK) as fd:
        os.write(fd, b"topic=t records=4000 lease.ms=1h holder=h\n")
        taken = accepted = 0
        while taken < cnt:
            with contextlib.suppress(BlockingIOError):
                taken += os.read(fd, MIB - 4096).count(b"\n")
                continue
            if not accepted and errors_lines(" ENOMEM "):
                yield
                serve_modest_client()
            elif not accepted:
                continue
            if accepted < taken:
                put("leases/ack", f"accept t 0 {accepted}..{taken} holder=h\n")
            accepted = taken
        assert accepted


@contextlib.contextmanager
def many_open(path, flags, use):
    """Opens and uses the file until that fails. Yields the descriptors that were used."""
    with contextlib.ExitStack() as stack:
        fds = []

        def grow(_):
            fd = os.open(path, flags)
            stack.callback(close_quietly, fd)
            use(fd)
            fds.append(fd)
        until_refused(grow, 900)
        yield fds


def close_quietly(fd):
    """An incomplete command or line is reported at its close."""
    with contextlib.suppress(OSError):
        os.close(fd)


def incomplete_lines():
    def write_twice(fd):
        os.write(fd, b"x" * 30000)
        os.write(fd, b"y" * 1000)

    with many_open(topic("t/0"), os.O_WRONLY | os.O_APPEND, write_twice) as fds:
        yield
        # bash discards a rejected piece of a long line, and goes on with the next one.
        careless = fds.pop()
        for piece in b"middle", b"end\n":
            assert_errno("ENOMEM", os.write, careless, piece)
        for name in "t/0", "t/producers/p":
            with opened(topic(name), os.O_WRONLY | os.O_APPEND) as fd:
                for piece in b"start" * 1000, b"end\n":
                    assert_errno("ENOMEM", os.write, fd, piece)
        for fd in fds:
            os.write(fd, b"\n")
    wait_until(lambda: used() < BUDGET // 64)
    assert_eq(len(fds) * (b"x" * 30000 + b"y" * 1000 + b"\n"), read("t/0"))


def held_lines():
    piece = b"retention.ms=" + b" " * 100000
    with many_open(topic("t/config"), os.O_WRONLY, lambda fd: os.write(fd, piece)):
        await_problem("memory-exhausted", "brokers/1")
        yield


def acknowledgments():
    with many_open(topic("t/0.json"), os.O_RDWR | os.O_APPEND,
                   lambda fd: os.write(fd, b'{"value":"j"}\n' * 2000)):
        yield


def readers():
    append("t/0", (b"x" * 999 + b"\n") * 300)
    make_group("g")
    for path in topic("t/0@0.json"), topic("t/all.json"), group("g/topics/t@peek.json"):
        with many_open(path, os.O_RDONLY, lambda fd: os.read(fd, 200000)):
            yield
        wait_until(lambda: used() < BUDGET // 64)


def texts_and_listings():
    make_topic("wide", 1000)
    with many_open(topic("wide/status"), os.O_RDONLY, lambda fd: os.read(fd, 1)):
        yield
    wait_until(lambda: used() < BUDGET // 64)
    with many_open(topic("wide"), os.O_RDONLY, os.listdir):
        yield


def idempotent_producers():
    """Producers that the partition knows continue, and their retries are still recognized."""
    with Kafka() as kafka:
        client = Connection(kafka.port)
        # Open files use most of the budget, to keep the test short.
        with many_open(topic("modest/0"), os.O_WRONLY | os.O_APPEND,
                       lambda fd: os.write(fd, b"x" * 30000)):
            cnt = next(n for n in range(1000) if client.produce(b"t", numbered(0, producer=n)))
            yield
            for sequence in 0, 1:
                assert_eq(0, client.produce(b"t", numbered(sequence, producer=0)))
            assert_eq(cnt + 1, read("t/0").count(b"\n"))
        wait_until(lambda: client.produce(b"t", numbered(0, producer=cnt)) == 0)
        client.close()


def thin_clients():
    """They grow the broker's buffers, then the gateway's with requests behind a waiting read."""
    def hold_line(_):
        file = Channel(via)
        file.ask(files_wire.OPEN, "topics/t/0", flags=appends)
        file.ask(files_wire.WRITE, data=b"x" * 100000)

    def peak_kib():
        with open(f"/proc/{web.process.pid}/status", encoding="utf-8") as f:
            return int(re.search(r"VmHWM:\s*(\d+)", f.read())[1])

    appends, lines = os.O_WRONLY | os.O_APPEND, (b"x" * 999 + b"\n") * 1000
    with opened(CASE_DIR + "/tokens", os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, b"thin %d\n" % os.getuid())
    with (Web("--tokens", "tokens", "--memory-budget", str(BUDGET)) as web,
          contextlib.ExitStack() as stack):
        with WebSocket(web.port, "thin") as via:
            until_refused(hold_line, 400)
            yield
        wait_until(lambda: used() < BUDGET // 64)
        before_kib = peak_kib()
        for _ in range(8):
            rude = Channel(stack.enter_context(WebSocket(web.port, "thin")))
            rude.ask(files_wire.OPEN, "groups/modest/topics/modest")
            for _ in range(3):
                rude.send(files_wire.READ, size=100)
            rude.via.socket.settimeout(0.1)
            with contextlib.suppress(TimeoutError):
                for _ in range(40):
                    rude.send(files_wire.WRITE, data=lines)
        modest = Channel(stack.enter_context(WebSocket(web.port, "thin")))
        modest.ask(files_wire.PUT, "topics/t/0", lines, flags=appends)
        modest.ask(files_wire.OPEN, "topics/t/0")
        assert b"".join(iter(lambda: modest.ask(files_wire.READ, size=MIB).data, b"")) == lines
        grown_kib = peak_kib() - before_kib
        print(grown_kib, "KiB resident in the gateway")
        assert grown_kib * 1024 < 2 * BUDGET or broker.keeps_what_is_freed(), grown_kib


def check_unacknowledged_appends():
    """With acks=0 and a leader that does not respond, the writer has to wait in the end."""
    with Cluster("--set", f"memory.budget.bytes={BUDGET}",
                 "--set", "broker.session.timeout.ms=12000") as cluster:
        cluster[1].append("cluster/control", b"create t num.partitions=1 acks=0\n")
        cluster.wait_in_sync("t")
        leader = cluster[int(cluster[1].status("t")[0]["leader"])]
        other, pid = cluster[leader.number % 3 + 1], leader.pid
        line = b"x" * 99999 + b"\n"
        other.append("topics/t/0", line)
        with opened(other.path("topics/t/0"), os.O_WRONLY | os.O_APPEND) as fd:
            writer = threading.Thread(target=lambda: [os.write(fd, line) for _ in range(499)])
            os.kill(pid, signal.SIGSTOP)
            try:
                writer.start()
                wait_until(lambda: used(other.mnt) > BUDGET // 3)
                assert max(used(other.mnt) for _ in range(100)) < BUDGET * 7 // 8
            finally:
                os.kill(pid, signal.SIGCONT)
            writer.join()
            os.fsync(fd)
        assert_eq(500 * len(line), len(other.read("topics/t/0")))


allow_log("memory")
for grower in (producer_lines, producers, delayed_jobs, leases, incomplete_lines, held_lines,
               acknowledgments, readers, texts_and_listings, idempotent_producers, thin_clients):
    print(grower.__name__, flush=True)
    with Broker("--set", f"memory.budget.bytes={BUDGET}",
                "--set", "trash.retention.ms=0") as broker:
        make_topic("t")
        make_topic("modest")
        make_group("modest", "mode=queue")
        serve_modest_client()
        idle_kib = broker.rss_kib()
        for _ in grower():
            assert_errors_line(" ENOMEM .*memory.budget.bytes")
            assert BUDGET // 8 < used() <= BUDGET, used()
            grown_kib = broker.rss_kib() - idle_kib
            print(used() // 1024, "KiB charged,", grown_kib, "KiB resident")
            assert grown_kib * 1024 < 5 * BUDGET or broker.keeps_what_is_freed(), grown_kib
        os.rmdir(topic("t"))
        wait_until(lambda: used() < BUDGET // 64, what="the memory is free")
    shutil.rmtree(DATA)
check_unacknowledged_appends()
