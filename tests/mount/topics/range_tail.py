#!/usr/bin/env python3
# tail renders only the end of a range whose size depends on every record. It prints the same as
# from the whole range, and any other use of the file sees all of it.
import random
import shutil

from ranges import unsized
from t import *

COUNT = 8000
rng = random.Random(1)
TIMES = {"rising": lambda i: i // 3, "jittery": lambda i: i + rng.randrange(2000),
         "falling": lambda i: COUNT - i}


def produce(name, time_of, *settings):
    make_topic(name, 3, *settings)
    lines = [json.dumps({"partition": rng.choice((0, 0, 0, 2)), "key": str(i), "value": "x" * 300,
                         "timestamp": 1770000000000 + time_of(i)}) for i in range(COUNT)]
    for i in range(0, COUNT, 1000):
        append(name + "/all.json", "\n".join([*lines[i:i + 1000], ""]).encode())


def check_output(name):
    whole = unsized(name)
    lines = whole.splitlines(True)
    for options, wanted in (((), lines[-10:]), (("-n", "0"), []), (("-700",), lines[-700:]),
                            (("-qn3000",), lines[-3000:]), (("--lines=99999",), lines),
                            (("-n", "+5"), lines[4:]), (("-n", "1K"), lines[-1024:]),
                            (("+7",), lines[6:]), (("-c", "500000"), [whole[-500000:]])):
        assert run("tail", *options, name) == b"".join(wanted), f"{name} {options}"
    assert_eq(b"".join(lines[-50:]), run("tail", name, "-n", "50"))
    if shutil.which("busybox"):
        os.symlink(shutil.which("busybox"), CASE_DIR + "/tail")
        assert_eq(b"".join(lines[-50:]), run(CASE_DIR + "/tail", "-n", "50", name))
        os.unlink(CASE_DIR + "/tail")


def check_shared_file(name):
    with opened(topic(name), os.O_RDONLY) as fd:
        subprocess.run(["tail"], stdin=fd, stdout=subprocess.DEVNULL, check=True)
        assert_eq(len(unsized(name)), os.fstat(fd).st_size)


def check_following(name):
    """The position of a tail that has printed the last line is the size of its file."""
    with subprocess.Popen(["tail", "-fn1", topic(name)], stdout=subprocess.PIPE) as tail:
        try:
            assert_eq(unsized(name).splitlines(True)[-1], tail.stdout.readline())
            with open(f"/proc/{tail.pid}/fdinfo/3") as f:
                assert int(f.read().split()[1]) < 50000, name
            append(name.split("/")[0] + "/0.json", b'{"key":"k","value":"later"}\n')
            assert b"later" in tail.stdout.readline()
        finally:
            tail.kill()


def check_sparse_end():
    """The last offsets have too few records, so the first attempt is too short."""
    make_topic("sparse", 1, "cleanup.policy=compact", "segment.bytes=65536",
               "min.cleanable.dirty.ratio=0.01")
    for keys in *(range(i, i + 500) for i in range(0, 5000, 500)), *[[0] * 500] * 3, [5000]:
        append("sparse/0.json", "".join(json.dumps({"key": str(key), "value": "x" * 300}) + "\n"
                                        for key in keys).encode())
    wait_until(lambda: unsized("sparse/all").count(b"\n") == 5001, 30)
    for name in "sparse/all", "sparse/0.json":
        assert_eq(b"".join(unsized(name).splitlines(True)[-10:]), run("tail", name))


with Broker("--set", "log.cleaner.backoff.ms=50"):
    for name, time_of in TIMES.items():
        produce(name, time_of)
        check_output(name + "/all.json")
    produce("table", TIMES["rising"], "cleanup.policy=compact")
    check_output("table/all")
    check_output("rising/0.jsonl")
    check_shared_file("rising/0.json")
    for name in "rising/0.json", "table/all":
        check_following(name)
    check_sparse_end()
