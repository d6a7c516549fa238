#!/usr/bin/env python3
# flags: timeout=240
# During compaction, every kind of reader gets complete records in order, and ends with the newest
# record of each key.
from t import *

KEYS, TURNS = 25, 120
DONE = CASE_DIR + "/done"


def write():
    for turn in range(TURNS):
        append("t/all.json", b"".join(b'{"key":"%d","value":"%d=%d %s"}\n' % (
            key, key, turn, b"." * (turn * key % 60)) for key in range(KEYS)))
    open(DONE, "w").close()


def check_lines(text, before=()):
    """Checks the lines, and returns the newest round of each key."""
    newest = dict(before)
    for line in text.decode().splitlines():
        key, turn, dots = re.fullmatch(r"(\d+)=(\d+) (\.*)", line).groups()
        assert_eq(int(turn) * int(key) % 60, len(dots), line)
        assert newest.get(key, -1) < int(turn), f"{line} behind {newest[key]}"
        newest[key] = int(turn)
    return newest


def check_records(text):
    last = {}
    for record in map(json.loads, text.splitlines()):
        assert last.get(record["partition"], -1) < record["offset"], record
        assert record["value"].startswith(record["key"] + "="), record
        last[record["partition"]] = record["offset"]


def read_again(name, check):
    """Reads repeatedly, and once more after all writes have finished."""
    ended = False
    while not ended:
        ended = os.path.exists(DONE)
        text = read(name)
        check(text)
    return text


def read_on(path):
    """Reads one stream from the start until it has the newest record of every key."""
    with opened(path, os.O_RDONLY) as fd:
        rest, newest = b"", {}
        while list(newest.values()) != [TURNS - 1] * KEYS:
            whole, newline, rest = (rest + os.read(fd, 3000)).rpartition(b"\n")
            newest = check_lines(whole + newline, newest)
    return True


with Broker("--set", "log.cleaner.backoff.ms=5"):
    make_topic("t", 1, "cleanup.policy=compact", "segment.bytes=4096",
               "min.cleanable.dirty.ratio=0")
    make_group("g")
    with Child(write) as writer, \
            Child(read_again, "t/0", check_lines) as plain, \
            Child(read_again, "t/all", check_lines) as lines, \
            Child(read_again, "t/0.json", check_records) as records_of, \
            Child(read_on, topic("t/0@earliest")) as stream, \
            Child(read_on, topic("t/all@earliest")) as merged, \
            Child(read_on, group("g/topics/t")) as member:
        writer.result(100)
        want = {str(key): TURNS - 1 for key in range(KEYS)}
        assert_eq(want, check_lines(plain.result(60)))
        assert_eq(want, check_lines(lines.result(60)))
        assert records_of.result(60)
        for reader in (stream, merged, member):
            assert reader.result(60)
