#!/usr/bin/env python3
# flags: slow
"""A resumable producer rejects a different file, and accepts its own file again. This holds on any
mount and over HTTP, after the records are deleted, and after crashes and failovers."""
from three import *
from web import Web

BANNER = b"".join(b'{"value":"banner %d"}\n' % i for i in range(20))


def log(day, cnt):
    return BANNER + b"".join(b'{"value":"%s %060d"}\n' % (day, i) for i in range(cnt))


OLD = log(b"mon", 15000)
NEW = [log(b"tue", cnt) for cnt in (1, 15000, 15001)] + [b"{\n", OLD[:50000] + log(b"tue", 1000)]


def copy(path, data, step=128 * 1024):
    with opened(path, os.O_WRONLY) as fd:
        pos = 0
        while pos < len(data):
            pos += os.write(fd, data[pos:pos + step])


def check(mount, names=("a", "b.json")):
    for name in names:
        path = f"{mount}/topics/t/producers/{name}"
        for new in NEW:
            assert_errno("EINVAL", copy, path, new)
        assert_errno("EINVAL", copy, path, NEW[0], 7)
        copy(path, OLD[:1000], 7)
        copy(path, OLD)
        assert_eq(len(OLD), os.stat(path).st_size)


def fill(mount):
    for name in ("a", "b.json"):
        copy(f"{mount}/topics/t/producers/{name}", OLD[:100], 7)
        copy(f"{mount}/topics/t/producers/{name}", OLD[:100 + len(BANNER)])
        with opened(f"{mount}/topics/t/producers/{name}", os.O_WRONLY | os.O_APPEND) as fd:
            os.write(fd, OLD[os.fstat(fd).st_size:])


def over_http():
    with Web() as web:
        for body, status in ((NEW[0], 409), (OLD[:5000], 200)):
            answer = web.ask("PATCH", "/api/v1/topics/t/producers/a", body,
                             {"Upload-Offset": "0", "Content-Type": "application/octet-stream"})
            assert_eq(status, answer.status)


def skipped_lines_count():
    make_topic("small", 1, "max.message.bytes=100")
    path, data = topic("small/producers/a.json"), b'no json\n{"value":1}\n'
    assert_errno("EINVAL", copy, path, data)
    copy(path + "@skip=1", data)
    copy(path, data + b'{"value":2}\n')
    assert_errno("EINVAL", copy, path, data.replace(b"1", b"3"))
    assert_eq(b"1\n2\n", read("small/0"))


with Broker() as broker:
    make_topic("t")
    fill(MNT)
    check(MNT)
    assert_errors_line("EINVAL .*producers/a: the data differs .* new ID")
    # The producer's record still lags, so the checksums are recovered from the log.
    broker.kill()
    broker.start()
    check(MNT)
    over_http()
    skipped_lines_count()
    with open(f"{MNT}/cluster/control", "w", encoding="ascii") as control:
        control.write("delete-records t 0 30040\n")
    broker.restart()
    check(MNT)

with Cluster() as cluster:
    os.mkdir(cluster[1].path("topics/t"))
    cluster.wait_in_sync("t")
    fill(cluster[1].mnt)
    check(cluster[2].mnt)
    cluster.wait_in_sync("__transaction_state")
    owner = int(cluster[1].status("__transaction_state")[0]["leader"])
    cluster[owner].kill()
    check(cluster[owner % 3 + 1].mnt)
