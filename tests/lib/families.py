"""The three families of shell tools: GNU, busybox and uutils.

    with family("busybox"):
        run("cat", "t/all")      # PATH starts with links to that family's tools
"""
import shutil

from t import *

PROGRAMS = {"busybox": shutil.which("busybox") or "",
            "uutils": os.environ["SOURCE"] + "/build/uutils/bin/coreutils"}
with open(os.environ["SOURCE"] + "/tests/lib/shell_tools.txt", encoding="utf-8") as names:
    TOOLS = names.read().split()


@contextlib.contextmanager
def family(name):
    path = os.environ["PATH"]
    if name != "gnu":
        if not os.path.exists(PROGRAMS[name]):
            skip(f"make test-slow installs {name}")
        links = f"{CASE_DIR}/{name}"
        shutil.rmtree(links, ignore_errors=True)
        os.mkdir(links)
        for tool in TOOLS + (["awk", "grep", "sed"] if name == "busybox" else []):
            os.symlink(PROGRAMS[name], f"{links}/{tool}")
        os.environ["PATH"] = f"{links}:{path}"
    try:
        yield
    finally:
        os.environ["PATH"] = path


class Follower:
    """A command that keeps running, with its output and its messages in one pipe."""

    def __init__(self, *argv, **how):
        self.argv = argv
        self.shown = b""
        self.process = subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        **how)

    def wait_for(self, ending):
        """Returns the whole output once it ends with these bytes."""
        while not self.shown.endswith(ending):
            is_ready = select.select([self.process.stdout], [], [], 40)[0]
            more = os.read(self.process.stdout.fileno(), 1 << 20) if is_ready else b""
            assert more, f"{self.argv} did not show {ending[-50:]}, but {self.shown[-300:]}"
            self.shown += more
        return self.shown

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        self.process.kill()
        self.process.communicate()


def check_cat(name):
    make_topic(name)
    text = b"".join(b"%d\n" % n for n in range(3000))
    append(f"{name}/0", text)
    for file in "0", "all", "0.json", "all.jsonl", "0@5..9", "config":
        wanted = read(f"{name}/{file}")
        assert_eq(wanted, run("cat", f"{name}/{file}"), file)
        run("cp", f"{name}/{file}", CASE_DIR + "/copy")
        assert_eq(wanted, run("cat", CASE_DIR + "/copy"), f"cp {file}")
    assert b"topicfs_" in run("cat", MNT + "/metrics")
    assert b"leader=" in run("cat", f"{name}/status")
    make_group(name)
    make_group(name + "-queue", "mode=queue")
    assert_eq(2, run("cat", group(f"{name}-queue/topics/{name}@take=2")).count(b'"lease"'))
    with (Follower("cat", topic(f"{name}/0@earliest")) as stream,
          Follower("cat", group(f"{name}/topics/{name}")) as member):
        for ending in text, b"new\n":
            assert_eq(stream.wait_for(ending), member.wait_for(ending))
            if ending == text:
                append(f"{name}/0", b"new\n")
        assert_eq(text + b"new\n", member.shown)
    # Deleted records do not turn into empty lines.
    run(f"echo delete-records {name} 0 2999 > ../cluster/control")
    wait_until(lambda: read(f"{name}/0") == b"2999\nnew\n")
    assert_eq(b"2999\nnew\n", run("cat", f"{name}/0"))


def check_tail(name, produce):
    make_topic(name, 3)
    append(f"{name}/0", b"earlier\n" * 20000 + b"old\n")
    with contextlib.ExitStack() as stack:
        tails = [stack.enter_context(Follower("tail", "-f", "-n", cnt, topic(f"{name}/{file}")))
                 for file, cnt in (("0", "1"), ("all", "1"), ("all", "+20001"), ("0.json", "1"),
                                   ("all.json", "1"))]
        for cnt, value in enumerate((b"old", b"new", b"newer"), 1):
            if cnt > 1:
                produce(name, value)
            for tail in tails:
                wanted = read(f"{name}/0@20000.." + (".json" if "json" in tail.argv[-1] else ""))
                assert_eq(cnt, wanted.count(b"\n"))
                assert_eq(wanted, tail.wait_for(wanted), str(tail.argv))


def check_keys(name):
    make_topic(name, 1, "key.index=true")
    append(f"{name}/keys/k/all", b"earlier\nold\n")
    with (Follower("tail", "-f", "-n", "1", topic(f"{name}/keys/k/all")) as tail,
          Follower("tail", "-f", "-n", "1", topic(f"{name}/keys/k/all.json")) as json_tail):
        tail.wait_for(b"old\n")
        json_tail.wait_for(b"}\n")
        append(f"{name}/keys/other/all", b"other\n")
        append(f"{name}/keys/k/all", b"new\n")
        assert_eq(b"old\nnew\n", tail.wait_for(b"new\n"))
        json_tail.wait_for(read(f"{name}/keys/k/all@-2..json"))
    for file in "all", "value", "value.json":
        wanted = read(f"{name}/keys/k/{file}")
        run("cp", f"{name}/keys/k/{file}", CASE_DIR + "/copy")
        assert_eq(wanted * 2, run("cat", f"{name}/keys/k/{file}", CASE_DIR + "/copy"), file)


def check_tail_of_group(name, *tail):
    make_topic(name)
    append(f"{name}/0", b"record\n" * 30)
    for mode in "", "mode=queue":
        make_group(name + mode[5:], *mode.split())
        stream = group(f"{name}{mode[5:]}/topics/{name}")
        for options in (["-f", stream], ["-c", "5", stream], [stream + "@until=end"],
                        ["-n", "+5", stream + "@until=end"]):
            with Follower(*tail, *options) as follower:
                assert b"record" not in follower.wait_for(b"\n")
        assert_errors_line(f" EPERM .*groups/{name}{mode[5:]}/topics/{name}: tail .*@peek")
        assert_eq(b"record\n" * 10, run(*tail, stream + "@peek"))
        assert_eq(b"record\n" * 30, run("cat", stream + "@until=end"))
    # Reading this group commits nothing, so tail may read it.
    make_group(name + "manual", "commit=manual")
    stream = group(f"{name}manual/topics/{name}")
    assert_eq(b"record\n" * 10, run(*tail, stream + "@until=end"))
    assert_eq(b"record\n" * 30, run("cat", stream + "@peek"))


def check_whole_or_rejected(name):
    """`cp` and `tac` of a stream either give all its records, or fail without taking one."""
    make_topic(name, 4)
    for partition in range(4):
        append(f"{name}/{partition}", b"record\n" * 3000)
    for tool, target in ("cp", [CASE_DIR + "/copy"]), ("tac", []):
        for mode, options, cnt in (("commit=on-read", "until=end", 12000),
                                   ("commit=manual", "peek", 12000), ("mode=queue", "take=3", 3)):
            make_group(f"{name}-{tool}-{options[:4]}", mode)
            stream = group(f"{name}-{tool}-{options[:4]}/topics/{name}@{options}")
            done = subprocess.run([tool, stream, *target], capture_output=True, check=False)
            if done.returncode:
                assert_errors_line(f" EPERM .*groups/{name}-{tool}-.*: this {tool} .* cat")
                shown = run("cat", stream)
            else:
                shown = run("cat", *target) if target else done.stdout
            assert_eq(cnt, shown.count(b"record"), f"{tool} {options}")
            assert cnt != 3 or b'"offset":0' in shown, shown


def check_family(name, produce=lambda t, value: append(f"{t}/0", value + b"\n")):
    """cat and tail of one family, on a running broker. produce() appends to partition 0."""
    with family(name):
        check_cat(name + "-cat")
        check_tail(name + "-tail", produce)
        check_keys(name + "-keys")
        check_tail_of_group(name + "-group", "tail")
        check_whole_or_rejected(name + "-whole")
        if name != "gnu":
            check_tail_of_group(name + "-multicall", PROGRAMS[name], "tail")
