#!/usr/bin/env python3
# flags: quick follower remote thin=quick
# Every position and format of keys/KEY/all agrees with a scan of the topic.
import random

import ranges
from t import *

NOW = int(time.time() * 1000)
KEYS = [f"k{n}" for n in range(12)]


def lines(some):
    return "".join(r["value"] + "\n" for r in some).encode()


def check_positions(key, own):
    first, last = own[3]["offset"], own[-3]["offset"]
    span = range(NOW - 900, NOW - 800)
    for name, wanted in {
        "": own, "@-1..": own[-1:], "@-0..": [], "@-1100..": own[-1100:], "@-9..-2": own[-9:-2],
        "@latest..": [], f"@{first}..{last}": own[3:-3], f"@{first + 1}..": own[4:],
        f"@t{span.start}..t{span.stop}": [r for r in own if r["timestamp"] in span],
        "@-1h..": own, "@0,wait=0": own, "@-2,wait=0": own[-2:], "@latest,wait=1ms": [],
    }.items():
        path = f"t/keys/{key}/all{name}"
        assert_eq(wanted, records(path + ".json"), path)
        with opened(topic(path), os.O_RDONLY) as fd:
            assert_eq(lines(wanted), ranges.read_on(fd), path)


with Broker():
    make_topic("t", 3, "key.index=true", "segment.bytes=20000")
    rng = random.Random(92)
    for turn in range(20):
        append("t/all.json", "".join(
            json.dumps({"key": rng.choice(KEYS + ["k0"] * 12), "value": f"{turn}.{n}",
                        "timestamp": NOW - rng.randrange(1000)}) + "\n"
            for n in range(120)).encode())
        append("t/all", b"no key\n")
    scan = records("t/all.json")
    for key in KEYS:
        own = [r for r in scan if r["key"] == key]
        assert_eq(lines(own), run("cat", f"t/keys/{key}/all"))
        assert_eq(lines(own[-1:]), run("cat", f"t/keys/{key}/value"))
        assert_eq(own[-1:], records(f"t/keys/{key}/value.json"))
        assert_eq(len(own[-1]["value"]), os.stat(topic(f"t/keys/{key}/value.msg")).st_size)
        if key in KEYS[:2]:
            check_positions(key, own)
    for name in "all", "all.jsonl", "value":
        with opened(topic("t/keys/k0/" + name), os.O_RDONLY) as fd:
            ranges.check_open(fd, read("t/keys/k0/" + name), name)
    make_topic("copy")
    append("copy/0.batch", read("t/keys/k1/all.batch"))
    assert_eq(read("t/keys/k1/all"), read("copy/0"))

    assert_eq(b"", read("t/keys/none/all") + read("t/keys/none/all@-3.."))
    assert_errno("ENOENT", os.stat, topic("t/keys/none/value"))
    assert_eq([sorted(KEYS), ["all"]],
              [os.listdir(topic(name)) for name in ("t/keys", "t/keys/k0")])
    assert_errno("ENOENT", read, "t/keys/k0/all@soon")
    assert_errors_line("topics/t/keys/k0/all@soon: invalid position")
    assert_errno("EPERM", read, "t/by-key/k0")
    assert_errors_line("topics/t/by-key/k0: .*keys/KEY/all")
    assert_errno("ENOTSUP", read, "copy/keys/k1/value")
    assert_errors_line("topics/copy/keys: .*key.index=true")
