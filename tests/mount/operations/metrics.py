#!/usr/bin/env python3
# metrics is OpenMetrics text: every sample belongs to a family that is described once, counters
# only rise, and it ends with # EOF.
from openmetrics import NAME, read_metrics
from t import *

def metrics():
    return read_metrics(MNT)


with Broker():
    make_topic("t", 2)
    configure("t", "sync=false")
    before, types = metrics()
    append("t/0", b"one\ntwo\n")
    append("t/by-key/k", b"three\n")
    assert read("t/all.json")
    assert read("t/0")
    with opened(topic("t/0"), os.O_WRONLY | os.O_APPEND) as fd:
        os.write(fd, b"x\n")
        os.fsync(fd)
    assert_errno("EPERM", os.unlink, topic("t/0"))
    with opened(topic("t/0@latest"), os.O_RDONLY) as fd, Child(os.read, fd, 10) as child:
        wait_until(child.is_waiting)
        assert_eq(1, metrics()[0]["topicfs_requests_parked"])
    after, _ = metrics()
    for name, value in before.items():
        family = re.match(NAME, name)[0]
        if family.endswith(("_total", "_count", "_bucket", "_sum")):
            assert after[name] >= value, f"{name} fell"

    def rose(name):
        return after[name] - before.get(name, 0)

    assert_eq(4, rose('topicfs_topic_records_in_total{topic="t"}'))
    assert_eq(15, rose('topicfs_topic_in_bytes_total{topic="t"}'))
    assert_eq(3, rose('topicfs_topic_records_out_total{topic="t"}'))
    assert rose('topicfs_topic_out_bytes_total{topic="t"}') > 0
    assert_eq(3, rose("topicfs_append_seconds_count"))
    assert_eq(1, rose("topicfs_fsync_seconds_count"))
    assert_eq(1, rose('topicfs_publish_stage_seconds_count{stage="sync"}'))
    assert_eq(4, rose("topicfs_publish_seconds_count"), "three writes and an fsync")
    assert rose("topicfs_fetch_seconds_count") >= 2 and rose("topicfs_disk_sync_seconds_count")
    assert_eq(1, rose('topicfs_refusals_total{errno="EPERM"}'))
    assert after["topicfs_disk_free_bytes"] > after["topicfs_disk_reserve_bytes"] > 0
    for word in ("parked", "damage", "recovery", "disk_free", "reserve"):
        assert any(word in name for name in types), word
    assert not any("partitions" in name and "topic" not in name for name in types), "no cluster"
    # A read of the whole topic counts its bytes once, as a range and as a stream.
    for name in ("all", "all.json", "all@earliest", "all@earliest.json"):
        before, _ = metrics()
        with opened(topic("t/" + name), os.O_RDONLY) as fd:
            data = b""
            while data.count(b"\n") < 4:
                data += os.read(fd, 1 << 16)
        after, _ = metrics()
        assert_eq(len(data), rose('topicfs_topic_out_bytes_total{topic="t"}'), name)
    # Groups, whatever their names.
    make_topic("few")
    append("few/0", b"1\n2\n3\n")
    for number, name in enumerate(('a"b\\c {d} é', "g")):
        make_group(name)
        with opened(group(f"{name}/topics/few"), os.O_RDONLY) as fd:
            os.read(fd, 5000)
            put(f"{name}/commit", f"few 0 {number + 1}\n")
            values, _ = metrics()
        label = name.replace("\\", "\\\\").replace('"', '\\"')
        assert_eq(1, values[f'topicfs_group_members{{group="{label}"}}'])
        assert_eq(2 - number, values[
            f'topicfs_group_lag_records{{group="{label}",topic="few",partition="0"}}'])
    # It is not small, and read in pieces it is one text.
    with open(MNT + "/metrics", "rb", buffering=0) as f:
        assert b"".join(iter(lambda: f.read(100), b"")).endswith(b"# EOF\n")
