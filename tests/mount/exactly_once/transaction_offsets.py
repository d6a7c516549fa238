#!/usr/bin/env python3
# flags: thin
# A transaction commits a group's offsets together with its records, provided that the member is
# still assigned the partitions.
from t import *

ID = MNT + "/transactions/copy"


def say(fd, command):
    assert_eq(len(command), os.write(fd, command.encode()))


def write(name, what):
    with opened(f"{ID}/{name}", os.O_WRONLY) as fd:
        assert_eq(len(what), os.write(fd, what.encode()))


with Broker() as broker:
    make_topic("in", 2)
    make_topic("out")
    append("in/0", b"a\nb\nc\n")
    append("in/1", b"d\n")
    make_group("g")
    make_group("h", "commit=manual")
    os.mkdir(ID)
    with opened(ID + "/control", os.O_RDWR) as control:
        say(control, "begin")
        assert_errno("EINVAL", write, "offsets/g", "in 0 1\n")
        assert_errno("EINVAL", write, "offsets/h", "in 0 4")
        assert_errno("ENOENT", write, "offsets/h", "in 2 0")
        assert_errno("ENOENT", write, "offsets/i", "in 0 0")
        assert_errno("ECANCELED", os.write, control, b"commit")
        put("g/config", "commit=manual\n")
        say(control, "abort")
        say(control, "begin")
        write("offsets/g", "in 0 1\n")
        write("offsets/g", "in 0 2 some words\nin 1 1")
        write("offsets/h", "in 0 3")
        write("topics/out/0", "A\nB\n")
        state = json.loads(open(ID + "/state", encoding="utf-8").read())
        assert_eq({"group": "h", "offsets": 1}, state["participants"][1])
        assert_eq(None, committed("g", "in"))
        say(control, "commit")
        assert_eq("2 some words\n", get("g/offsets/in/0"))
        assert_eq((1, 3), (committed("g", "in", 1), committed("h", "in")))
        # Offsets only. They can also move backward, because the group has no members.
        say(control, "begin")
        write("offsets/g", "in 0 1")
        say(control, "commit")
        assert_eq(1, committed("g", "in"))
        with opened(group("g/join"), os.O_RDWR) as join:
            os.write(join, b"topics=in member=m\n")
            line = json.loads(os.read(join, 4096))
            say(control, "begin")
            assert_errno("ESTALE", write, "offsets/g", "in 0 2")
            say(control, "abort")
            say(control, "begin")
            who = f"member=m generation={line['generation']} "
            write("offsets/g", who + "in 0 2\n")
            write("topics/out/0", "C\n")
            # Another member joins, and may now be assigned the partition.
            with opened(group("g/join"), os.O_RDWR) as other:
                os.write(other, b"topics=in member=n\n")
                assert json.loads(os.read(join, 4096))["generation"] > line["generation"]
                assert_errno("ESTALE", os.write, control, b"commit")
            say(control, "abort")
        assert_eq((1, b"A\nB\n"), (committed("g", "in"), read("out/0")))
        make_group("q", "mode=queue")
        say(control, "begin")
        assert_errno("EMEDIUMTYPE", write, "offsets/q", "in 0 1\n")
        assert_errors_line("offsets/q: the group is a queue, which has no offsets")
        say(control, "abort")
    for _ in range(2):
        broker.kill()
        broker.start()
        assert_eq((1, 1, 3, b"A\nB\n"), (committed("g", "in"), committed("g", "in", 1),
                                         committed("h", "in"), read("out/0")))
