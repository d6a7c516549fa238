#!/usr/bin/env python3
# flags: remote
# A read far into `all` renders only the records near its position. It gives the bytes of a
# sequential read, whatever the order of the timestamps.
import random

from ranges import unsized
from t import *

BASE = 1770000000000
COUNT = 20000
rng = random.Random(1)
TIMES = {
    "rising": lambda i: i // 3,
    "equal": lambda i: 0,
    "bursts": lambda i: i // 4500 * 10**9,
    "jittery": lambda i: i + rng.randrange(5000),
    "falling": lambda i: COUNT - i,
    "outliers": lambda i: i + 10**9 * (i % 8001 == 5000),
}


def produce(name, time_of):
    make_topic(name, 5)
    append(name + "/config", b"segment.bytes=1048576\n")
    lines = [json.dumps({"partition": rng.choice((0, 1, 1, 2, 4)), "timestamp": BASE + time_of(i),
                         "value": f"{i} " + "x" * rng.randrange(400)}) for i in range(COUNT)]
    for i in range(0, len(lines), 1000):
        append(name + "/all.json", "\n".join([*lines[i:i + 1000], ""]).encode())


def rendered(name):
    with open(MNT + "/cluster/stats") as f:
        return int(re.search(rf"\b{name}\b.* records_out=(\d+)", f.read())[1])


def check_positions(name):
    wanted = unsized(name)
    for pos in [len(wanted) - 1, *(rng.randrange(len(wanted)) for _ in range(12))]:
        with opened(topic(name), os.O_RDONLY) as fd:
            assert os.pread(fd, 50000, pos) == wanted[pos:pos + 50000], f"{name} at {pos}"
    # So many jumps end with a complete index.
    with opened(topic(name), os.O_RDONLY) as fd:
        for pos in (rng.randrange(len(wanted)) for _ in range(150)):
            assert os.pread(fd, 5000, pos) == wanted[pos:pos + 5000], f"{name} at {pos}"


with Broker():
    for name, time_of in TIMES.items():
        produce(name, time_of)
        last = run("tail", "-n", "10", f"{name}/all")
        assert 0 < rendered(name) < COUNT // 20, f"{name}: {rendered(name)} records"
        lines = unsized(f"{name}/all").splitlines(True)
        assert_eq(b"".join(lines[-10:]), last, name)
        assert run("tac", f"{name}/all") == b"".join(reversed(lines)), name
        check_positions(f"{name}/all@-15000..-500")
        check_positions(f"{name}/all")
