#!/usr/bin/env python3
# The first read that hits a corruption logs an ERROR and increments the metric, for every kind of
# read. Later reads of the same corruption add nothing.
from t import *

allow_log("ERROR")
WAYS = ("0", "0@0", "0@0..", "0.json", "0@0.json", "0.msg", "all", "all.json", "all@earliest",
        "0@t0..t9999999999999", "0@-5..", "group", "group.json", "tail")


def damage_total():
    with open(MNT + "/metrics", encoding="utf-8") as f:
        return int(re.search(r"^topicfs_damage_total (\d+)$", f.read(), re.M)[1])


def logged(place):
    with open(LOG, encoding="utf-8") as f:
        return [line for line in f if " ERROR " in line and place in line]


def meet(name, way):
    if way.startswith("group"):
        path = group(f"g-{name}/topics/{name}{way[5:]}")
    else:
        path = topic(f"{name}/{'0' if way == 'tail' else way}")
    with opened(path, os.O_RDONLY | os.O_NONBLOCK) as fd:
        if way == "tail":
            os.lseek(fd, -100, os.SEEK_END)
        while os.read(fd, 4096):
            pass


with Broker() as broker:
    hurt = {}
    for i, (file, way) in enumerate((f, w) for f in ("data", "meta") for w in WAYS):
        name = f"t{i}"
        make_topic(name)
        append(name + "/0", b"one\n")
        for _ in range(3):
            append(name + "/0.json", b'{"key":"k","value":"%s"}\n' % (b"x" * 50))
        make_group("g-" + name, "auto.offset.reset=earliest")
        hurt[name] = (way, f"{name}-0/{0:020}.{file}")
    broker.stop()
    for way, file in hurt.values():
        with open(f"{DATA}/{file}", "r+b") as f:
            # Corrupt the last record's value, or the hash of its batch metadata.
            f.seek(-10 if file.endswith("data") else -100, os.SEEK_END)
            byte = f.read(1)[0]
            f.seek(-1, os.SEEK_CUR)
            f.write(bytes([byte ^ 1]))
    broker.start()
    for i, (name, (way, file)) in enumerate(hurt.items()):
        if i % 10 == 9:
            broker.restart()  # The log only counts further similar lines within ten seconds.
        before = damage_total()
        assert_eq([], logged(file), f"{way}: before it is read")
        for _ in range(3):
            assert_errno("EIO", meet, name, way)
            assert_eq(1, damage_total() - before, f"{way}: places of {file}")
            # The broker writes the log line after it has answered the pending requests.
            wait_until(lambda: logged(file), what=f"{way}: a line about {file}")
        for other in WAYS:
            try:
                meet(name, other)
            except OSError as e:
                assert e.errno in (errno.EIO, errno.EAGAIN, errno.ENODATA), (other, e)
        assert_eq(1, damage_total() - before, f"{way}: in other ways {file} is the same damage")
        # After a restart, the lag metrics of this group would read the corrupt record again.
        os.rmdir(group("g-" + name))

for way, file in hurt.values():
    assert_eq(1, len(logged(file)), f"{way}: lines about {file}")
