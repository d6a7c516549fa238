#!/usr/bin/env python3
# Members that use `join`, producer files, `errors` and counters survive a kill or a reload of the
# broker.
from t import *


def kill(broker):
    """Kills the broker process, and waits for its successor."""
    killed = broker.pid
    os.kill(killed, signal.SIGKILL)
    wait_until(lambda: broker.pid not in (killed, broker.process.pid))


def reload(_):
    run(TOPICFS, "reload", MNT, cwd="/")


def counter(name):
    with open(MNT + "/metrics") as f:
        return float(next(line.split()[-1] for line in f if line.startswith(name + " ")))


def line(fd):
    return json.loads(os.read(fd, 10000))


with Broker() as broker:
    make_topic("t", 2)
    make_group("g")
    with opened(group("g/join"), os.O_RDWR) as one, opened(group("g/join"), os.O_RDWR) as unasked, \
            opened(topic("t/producers/p"), os.O_WRONLY | os.O_APPEND) as appends, \
            opened(topic("t/producers/q"), os.O_WRONLY) as places:
        os.write(one, b"topics=t\n")
        was = line(one)
        sent, more = b"", 0
        for turn, next_broker in enumerate((kill, reload, kill)):
            assert_errno("EPERM", os.unlink, topic("t/0"))
            told, refused = errors_lines(), counter('topicfs_refusals_total{errno="EPERM"}')
            for fd in (appends, places):
                os.write(fd, b"half of %d" % turn)
            stored = counter('topicfs_topic_records_in_total{topic="t"}')
            next_broker(broker)
            assert_eq(told, errors_lines()[:len(told)])
            assert counter('topicfs_refusals_total{errno="EPERM"}') >= refused
            assert counter('topicfs_topic_records_in_total{topic="t"}') >= stored
            for fd in (appends, places):
                os.write(fd, b" a line\n")
            sent += b"half of %d a line\n" % turn
            for name in "pq":
                assert_eq(len(sent), os.path.getsize(topic("t/producers/" + name)))
            # The member does not receive the same generation again. Then another member joins and
            # leaves.
            with Child(os.read, one, 10000) as reader:
                wait_until(reader.is_waiting)
                with opened(group("g/topics/t"), os.O_RDONLY) as other, Child(os.read, other, 1):
                    got = json.loads(reader.result())
                    assert got["generation"] > was["generation"]
                    assert_eq(was["member"], got["member"])
            was = line(one)
            assert_errno("EINVAL", os.read, unasked, 100)
        os.write(unasked, b"topics=t member=late\n")
        assert_eq("late", line(unasked)["member"])
    lines = sorted(read("t/0").splitlines() + read("t/1").splitlines())
    assert_eq(sorted(2 * sent.splitlines()), lines)
