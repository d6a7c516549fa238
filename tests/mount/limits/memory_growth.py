#!/usr/bin/env python3
# A rude client grows each structure that is charged to the memory budget, far past that budget.
# The broker stays near the budget, says what it has stopped, still serves a modest client, loses
# nothing, and has its memory back afterward.
import errno
import shutil

from t import *

MIB = 1 << 20
BUDGET = 8 * MIB


def used():
    with open(MNT + "/metrics", encoding="utf-8") as f:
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
        yield
        serve_modest_client()
        before = len(read("t/0"))
        for n in range(cnt):
            append(f"t/producers/p{n}{suffix}", end)
        assert_eq(cnt * 200001, len(read("t/0")) - before)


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


allow_log("memory")
for grower in producer_lines, producers, delayed_jobs, leases:
    print(grower.__name__, flush=True)
    with Broker("--set", f"memory.budget.bytes={BUDGET}", "--set", "trash.retention.ms=0") as broker:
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
