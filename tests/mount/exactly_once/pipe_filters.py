#!/usr/bin/env python3
# flags: slow
"""topicfs pipe runs any filter on any records, isolates bad records, and stops cleanly."""
from t import *

WHERE = ("--mount", MNT)
GATE = CASE_DIR + "/gate"
NO_BAD = ("awk", "/bad/ { exit 1 } 1")


def argv(name, command, *options):
    return [TOPICFS, "pipe", *WHERE, *options, name, name, name + "-out", "--", *command]


def pipe(name, command, *options, status=0):
    done = subprocess.run(argv(name, command, "--once", *options), capture_output=True,
                          text=True, timeout=30, check=False)
    assert_eq(status, done.returncode, done.stderr)
    return done.stderr


def prepare(name, data, *settings, group_settings=(), file="0"):
    make_topic(name)
    make_topic(name + "-out", 1, *settings)
    make_group(name, "commit=manual", "redelivery.backoff.ms=0", *group_settings)
    with open(topic(f"{name}/{file}"), "ab") as out:
        out.write(data)


def letters(name):
    return [(r["value"], r["headers"]["dlq.reason"]) for r in records(name + ".dlq/all.json")]


def refusals():
    make_topic("a")
    make_topic("a-out")
    assert "cannot run missing" in pipe("a", ["missing"], status=1)
    assert "does not exist" in pipe("b", ["cat"], status=1)
    assert "--format takes" in pipe("a", ["cat"], "--format", "xml", status=2)
    assert_eq([], os.listdir(MNT + "/groups"))
    pipe("a", ["false"])
    assert "commit=manual" in get("a/config")
    for setting, text in (("max.deliveries=2", "max.deliveries"), ("mode=queue", "is a queue"),
                          ("mode=group\ncommit=next-read", "commit=manual")):
        put("a/config", setting + "\n")
        assert text in pipe("a", ["cat"], status=1)


def odd_records():
    data = (b'{"key":"k","value":"a\\nb","headers":{"h":"1"}}\n{"value":""}\n{"value":null}\n'
            b'{"key_base64":"/w==","value_base64":"/wA="}\n{"value":"\\"\\u00e9\\\\"}\n')
    prepare("lines", data + b'{"value_base64":"/wo="}\n', file="0.json")
    # The default format commits the records before one that is not a line, and stops there.
    for offset in 0, 2, 5:
        errors = pipe("lines", ["cat"], "--dead-letters", status=1)
        assert re.search(f"stopped at lines 0 {offset};.*--format json", errors), errors
        assert_eq(offset, committed("lines", "lines") or 0)
        put("lines/commit", f"lines 0 {offset + 1}\n")
    append("lines/0", b"unterminated\n")
    pipe("lines", ["head", "-c", "-1"])
    assert_eq(b'\n\xff\0\n"\xc3\xa9\\\nunterminated\n', read("lines-out/0"))
    prepare("json", data, file="0.json")
    pipe("json", ["cat"], "--format", "json")
    assert_eq(read("json/0.json"), read("json-out/0.json").replace(b"json-out", b"json"))


def large_batches():
    data = b"".join(b"%099d\n" % i for i in range(30000))
    prepare("large", data)
    pipe("large", ["cat"])
    assert data == read("large-out/0")
    prepare("deaf", data)
    pipe("deaf", ["true"], "--allow-unread")
    assert_eq((30000, b""), (committed("deaf", "deaf"), read("deaf-out/0")))
    prepare("endless", b"x\n")
    assert "output exceeds" in pipe("endless", ["yes"], "--attempts", "1", status=1)


def unread_input():
    prepare("unread", b"1\n2\n\n")
    one = ["sh", "-c", 'read -r x; echo "$x"']
    for command in ["true"], one, ["head", "-n", "2"], ["sh", "-c", ": </dev/stdin"]:
        assert "--allow-unread" in pipe("unread", command, "--dead-letters", status=1)
    assert "--batch 1" in pipe("unread", one, status=1)
    assert "--batch 1" not in pipe("unread", ["true"], "--batch", "1", status=1)
    pipe("unread", one, "--batch", "1")
    for command in (["cat", "/dev/stdin"], ["awk", "1", "/dev/stdin"], ["sort"], ["grep", "."],
                    [sys.executable, "-c", "import mmap, os; os.write(1, mmap.mmap(0, 0))"]):
        append("unread/0", b"3\n4\n")
        pipe("unread", command)
    assert_eq(b"1\n2\n\n" + b"3\n4\n" * 5, read("unread-out/0"))


def group_names():
    names = ("my group", "my:group", "a@b", 'é "%s" #=,\\', "x.json", "x" * 249, "é" * 124)
    prepare("names", b"1\n2\n")
    for name in names:
        run(TOPICFS, "pipe", *WHERE, "--once", name, "names", "names-out", "--", "cat")
        assert_eq(2, committed(name, "names"), name)
    assert_eq(b"1\n2\n" * len(names), read("names-out/0"))


def bad_records():
    prepare("bad", b"1\n2\nbad 1\n3\nbad 2\nbad 3\n4\nbad 4\n")
    said = pipe("bad", NO_BAD, status=1)
    assert "bad 0 2, attempt 3: exit status 1" in said and "stopped at bad 0 2" in said, said
    assert_eq((2, b"1\n2\n"), (committed("bad", "bad"), read("bad-out/0")))
    # A broken command creates no dead letters.
    assert "in a row" in pipe("bad", ["false"], "--dead-letters", "--max-failures", "4", status=1)
    assert_eq(2, committed("bad", "bad"))
    pipe("bad", NO_BAD, "--dead-letters")
    assert_eq(b"1\n2\n3\n4\n", read("bad-out/0"))
    assert_eq([(f"bad {i}", "exit status 1") for i in (1, 2, 3, 4)], letters("bad"))
    # The failures in a row are counted across runs, starting with "bad 4".
    for status in 0, 1:
        append("bad/0", b"5\n6\n")
        pipe("bad", ["false"], "--dead-letters", "--max-failures", "4", status=status)
    assert_eq(6, len(letters("bad")))


def stalled_partition():
    """Too many bad records in a row stop only their own partition."""
    prepare("row", b"bad\n" * 4 + b"1\n")
    configure("row", "num.partitions=2")
    append("row/1", b"bad\n2\n")
    options = ("--dead-letters", "--attempts", "1", "--max-failures")
    assert "stopped at row 1 0" in pipe("row", ["false"], *options, "3", status=1)
    assert not os.path.exists(topic("row.dlq"))
    for out in b"2\n", b"2\n3\n":
        said = pipe("row", NO_BAD, *options, "3", status=1)
        assert re.search("stopped at row 0 0;.*higher --max-failures", said), said
        assert_eq(out, read("row-out/0"))
        append("row/1", b"3\n")
    pipe("row", NO_BAD, *options, "5")
    assert_eq(([b"1", b"2", b"3", b"3"], 5),
              (sorted(read("row-out/0").split()), len(letters("row"))))


def failures_of_two_partitions():
    """A single bad record does not stop its partition because it follows those of another one."""
    for many, one in (0, 1), (1, 0):
        name = f"two{many}"
        prepare(name, b"")
        configure(name, "num.partitions=2")
        append(f"{name}/{many}", b"bad\n" * 3)
        append(f"{name}/{one}", b"bad\n1\n")
        command = argv(name, NO_BAD, "--once", "--dead-letters", "--attempts", "1",
                       "--max-failures", "4")
        said = subprocess.run(command, capture_output=True, text=True, timeout=30,
                              check=False).stderr
        assert_eq(b"1\n", read(name + "-out/0"), said)
        run(*command)
        assert_eq(4, len(letters(name)))
        # The same holds for the failures of an earlier run.
        append(f"{name}/{many}", b"2\nbad\nbad\nbad\n")
        run(*command)
        append(f"{name}/{many}", b"bad\n")
        append(f"{name}/{one}", b"bad\n3\n")
        run(*command, status=1)
        assert_eq(b"1\n2\n3\n", read(name + "-out/0"))


def windows_scripts():
    """An interpreter that cannot be found must not turn good records into dead letters."""
    script = CASE_DIR + "/script"
    prepare("script", b"1\n")
    for first_line, status in (b"#!/bin/sh\r", 1), (b"#! /usr/bin/env sh\r", 1), (b"#!/bin/sh", 0):
        with open(os.open(script, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o755), "wb") as out:
            out.write(first_line + b"\ncat #\r\n")
        assert_eq(bool(status), "CRLF" in pipe("script", [script], "--dead-letters", status=status))
    assert_eq(b"1\n", read("script-out/0"))


def rejected_output():
    os.mkdir(MNT + "/schemas/number")
    with open(MNT + "/schemas/number/1.json", "w", encoding="ascii") as schema:
        schema.write('{"type":"number"}\n')
    prepare("typed", b'1\n"text"\n2\n' + b"9" * 200 + b"\n3\n", "schema=number",
            "max.message.bytes=100")
    pipe("typed", ["cat"], "--dead-letters")
    assert_eq(b"1\n2\n3\n", read("typed-out/0"))
    assert_eq(['"text"', "9" * 200], [value for value, _ in letters("typed")])


def slow_command():
    """The command outlasts the member's timeouts while a second instance could take over."""
    prepare("slow", b"1\n2\n3\n", group_settings=("max.poll.interval.ms=400",))
    command = ["sh", "-c", 'echo run >>"$0.runs"; read -r _ <"$0"; cat', GATE]
    os.mkfifo(GATE)
    with opened(GATE, os.O_RDWR) as gate:
        first = subprocess.Popen(argv("slow", command, "--batch", "1"))
        wait_until(lambda: os.path.exists(GATE + ".runs"))
        idle = subprocess.Popen(argv("slow", command))
        wait_until(lambda: len(shares("slow")) == 2)
        pause(1)
        for process in (idle, first):
            process.terminate()
        assert_eq(0, idle.wait(10))
        wait_until(lambda: not has_pending_signal(first.pid))
        os.write(gate, b"\n")
        assert_eq(0, first.wait(10))
    pipe("slow", ["sed", "s/^/later /"])
    assert_eq(b"1\nlater 2\nlater 3\n", read("slow-out/0"))


def input_recreated_during_a_run():
    """The offset of the old topic must not skip the first record of the new one."""
    prepare("again", b"old\n")
    command = ["sh", "-c", '[ -e "$0.again" ] || { : >"$0.again"; read -r _ <"$0"; }; cat', GATE]
    with opened(GATE, os.O_RDWR) as gate, subprocess.Popen(argv("again", command)) as process:
        wait_until(lambda: os.path.exists(GATE + ".again"))
        os.rmdir(topic("again"))
        make_topic("again")
        append("again/0", b"x\ny\n")
        os.write(gate, b"\n")
        wait_until(lambda: committed("again", "again") == 2)
        process.terminate()
    assert_eq(b"x\ny\n", read("again-out/0"))


def partition_moves_during_a_run():
    """Another instance commits records that are in the running batch, and may leave again."""
    for name, other_stays in (("moved", True), ("returned", False)):
        prepare(name, b"a\n", group_settings=("rebalance.timeout.ms=2000",))
        configure(name, "num.partitions=2")
        append(name + "/1", b"b\n")
        mark = f"{CASE_DIR}/{name}"
        command = ["sh", "-c", 'if mkdir "$1" 2>/dev/null; then read -r _ <"$0"; fi; cat',
                   GATE, mark]
        with opened(GATE, os.O_RDWR) as gate:
            first = subprocess.Popen(argv(name, command))
            wait_until(lambda: os.path.exists(mark))
            other = subprocess.Popen(argv(name, ["cat"]))
            wait_until(lambda: read(name + "-out/0"))
            if not other_stays:
                other.kill()
                wait_until(lambda: list(shares(name).values()) == [{name: [0, 1]}])
            os.write(gate, b"\n")
            wait_until(lambda: committed(name, name, 0) == committed(name, name, 1) == 1)
        for process in (first, other):
            process.terminate()
            process.wait(10)
        assert_eq([b"a", b"b"], sorted(read(name + "-out/0").split()))


def has_pending_signal(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as status:
        return int(re.search(r"ShdPnd:\s+(\w+)", status.read())[1], 16)


def outside_the_pid_namespace():
    """The broker cannot see this process, so there is no members/self."""
    with Broker(under=("unshare", "--pid", "--fork", "--kill-child")) as broker:
        prepare("hidden", b"1\nbad\n2\n")
        pipe("hidden", NO_BAD, "--dead-letters")
        assert_eq((b"1\n2\n", 1), (read("hidden-out/0"), len(letters("hidden"))))
        os.kill(serving(broker.process.pid), signal.SIGTERM)
        assert_eq(0, broker.process.wait(STOP_S))
        broker.process = None


def stops_while_the_broker_hangs(broker):
    prepare("hung", b"1\n")
    with subprocess.Popen([TOPICFS, "pipe", "--data", DATA, "hung", "hung", "hung-out", "--",
                           "cat"]) as process:
        wait_until(lambda: committed("hung", "hung") == 1)
        os.kill(broker.pid, signal.SIGSTOP)
        process.terminate()
        status = process.wait(10)
        os.kill(broker.pid, signal.SIGCONT)
    assert_eq(0, status)


def incomplete_runs():
    """With --once, the exit status is all that a scheduler sees."""
    prepare("late", b"1\n")
    pipe("late", ["cat"])
    assert "offsets.expire=false" in get("late/config")
    append("late/0", b"2\n3\n")
    with open(MNT + "/cluster/control", "w", encoding="ascii") as control:
        control.write("delete-records late 0 2\n")
    put("late/config", "offsets.expire=true\n")
    assert "may have missed records" in pipe("late", ["cat"], status=1)
    assert_eq(("", b"1\n3\n"), (pipe("late", ["cat"]), read("late-out/0")))
    assert "offsets.expire=true" in get("late/config")
    # The first run commits no record, because the input is empty or the filter fails.
    for name, data, status in ("idle", b"", 0), ("failing", b"0\n", 1):
        prepare(name, data)
        pipe(name, ["false"], "--attempts", "1", status=status)
        append(name + "/0", b"1\n2\n")
        run(f"echo delete-records {name} 0 1 > ../cluster/control")
        assert "may have missed records" in pipe(name, ["cat"], status=1)
    stop = ["sh", "-c", "kill $PPID; cat"]
    prepare("cut", b"1\n" * 100)
    assert "by a signal" in pipe("cut", stop, "--batch", "1", status=1)
    prepare("jobs", b"1\n" * 100, group_settings=("mode=queue",))
    done = subprocess.run([TOPICFS, "work", *WHERE, "--once", "jobs", "jobs", "--", *stop],
                          capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 1 and "by a signal" in done.stderr, done


def instances_create_a_group_together():
    """No instance fails because another removes the group's marker or old transactional IDs. They
    use the socket, because the kernel serializes the changes of a directory."""
    make_topic("shared")
    make_topic("shared-out")
    for _ in range(30):
        instances = [subprocess.Popen([TOPICFS, "pipe", "--data", DATA, "--once", "shared",
                                       "shared", "shared-out", "--", "cat"]) for _ in range(6)]
        assert_eq([0] * 6, [instance.wait(30) for instance in instances])
        wait_until(lambda: not os.listdir(MNT + "/groups/shared/members"))
        os.rmdir(MNT + "/groups/shared")


def work_once():
    prepare("queue", b"1\n2\n3\n", group_settings=("mode=queue",))
    out = run(TOPICFS, "work", *WHERE, "--once", "--jobs", "2", "queue", "queue", "--", "cat")
    assert_eq((b"123", 3), (bytes(sorted(out)), committed("queue", "queue")))
    append("queue/0", b"4\n5\n")
    run("echo delete-records queue 0 4 > ../cluster/control")
    for status, out in (1, b"5"), (0, b""):
        assert_eq(out, run(TOPICFS, "work", *WHERE, "--once", "queue", "queue", "--", "cat",
                           status=status))


with Broker("--set", "transaction.buffer.bytes=1000000",
            "--set", "transaction.max.timeout.ms=30000") as running:
    for test in (refusals, odd_records, large_batches, bad_records, rejected_output, slow_command,
                 partition_moves_during_a_run, incomplete_runs, work_once, unread_input,
                 group_names, instances_create_a_group_together, input_recreated_during_a_run,
                 stalled_partition, failures_of_two_partitions, windows_scripts):
        test()
    assert_eq([], [name for name in os.listdir(MNT + "/transactions") if "returned" not in name])
    stops_while_the_broker_hangs(running)
if not os.geteuid():
    outside_the_pid_namespace()
