#!/usr/bin/env python3
# flags: slow timeout=180
# work and pipe keep their guarantees while gateways and brokers are killed and reloaded. They stop
# at SIGTERM although their gateway is silent, and fail when their login is revoked. `file write`
# stores a line without a newline as a whole, or reports a failure.
from concurrent.futures import ThreadPoolExecutor

from thin import *

sent = []


def start():
    with open(CASE_DIR + "/jobs", "ab") as jobs, open(CASE_DIR + "/stderr", "ab") as errors:
        return [subprocess.Popen([TOPICFS, name, *options, *argv], stdout=jobs, stderr=errors)
                for name, *argv in (("work", "--jobs=3", "--renew", "q", "in", "--", "grep", ""),
                                    ("pipe", "--batch=3", "p", "in", "out", "--", "cat"))]


def text_of(name):
    with open(f"{CASE_DIR}/{name}", "rb") as f:
        return f.read()


def write_during(fault):
    def write():
        line = os.urandom(100000).hex().encode()
        status, _ = run(TOPICFS, "file", *options, "write", "topics/file/0", stdin=line,
                        status=None, cwd="/", limit_s=60)
        assert status in (0, 1), status
        return None if status else line

    with ThreadPoolExecutor(3) as pool:
        writes = [pool.submit(write) for _ in range(9)]
        assert writes[0].result()
        fault()
    lines = {each.result() for each in writes} - {None}
    wait_until(lambda: lines <= set(cluster[3].read("topics/file/0").split()), 30, "all lines")
    assert_eq({200000}, set(map(len, cluster[3].read("topics/file/0").split())))


def process(fault=lambda: None):
    """Causes the fault when the first of some new records has been processed."""
    new = [b"%d" % (len(sent) + i) for i in range(40)]
    sent.extend(new)
    cluster[3].append("topics/in/0", b"\n".join(new) + b"\n")
    wait_until(lambda: new[0] in text_of("jobs").split(), 60, "the first job")
    write_during(fault)
    wait_until(lambda: set(text_of("jobs").split()) == set(sent), 60, "all jobs")
    wait_until(lambda: sent[-1] in cluster[3].read("topics/out/0").split(), 60, "all output")
    assert_eq(sent, cluster[3].read("topics/out/0").split())


allow_log("login.*failed")
with Cluster() as cluster:
    for name in "topics/in", "topics/file", "topics/out", "groups/q", "groups/p":
        os.mkdir(cluster[3].path(name))
    # The commands that exit while their gateway is silent leave their members behind.
    cluster[3].append("groups/q/config", b"mode=queue\nsession.timeout.ms=5000\n")
    cluster[3].append("groups/p/config", b"commit=manual\nsession.timeout.ms=5000\n")
    cluster.wait_in_sync("out")
    with Gateway(data=cluster[1].data) as first, Gateway(data=cluster[2].data) as second:
        options = client_options(f"{first.url},{second.url}")
        commands = start()
        process()
        process(first.kill)
        process(cluster[2].reload)
        first.start()
        if "TOPICFS_SHORT" not in os.environ:
            process(lambda: second.process.send_signal(signal.SIGSTOP))
            wait_until(lambda: b"files of its thin clients" in cluster[2].read("errors"))
            second.process.send_signal(signal.SIGCONT)
            process(first.kill)
            first.start()
        process(cluster[2].kill)

        first.process.send_signal(signal.SIGSTOP)
        for command in commands:
            command.terminate()
        assert_eq([0, 0], [command.wait(15) for command in commands])
        first.process.send_signal(signal.SIGCONT)

        commands = start()
        process()
        os.truncate(TOKENS, 0)
        assert_eq([1, 1], [command.wait(30) for command in commands])
        for name in b"work", b"pipe":
            assert re.search(name + b": .*login was rejected", text_of("stderr")), text_of("stderr")

    # A gateway that never accepted the login does not end a worker during an outage.
    with open(TOKENS, "w", encoding="utf-8") as f, open(token_file(), encoding="utf-8") as token:
        print(token.read().strip(), os.getuid(), file=f)
    with (Gateway(data=cluster[1].data) as good,
          Beside("http", "--data", cluster[3].data, "--users", *gateway_options()[2:],
                 listen=(address := reserved_address()), mount=None)):
        options = client_options(f"{good.url},https://{address}")
        os.truncate(CASE_DIR + "/stderr", 0)
        commands = start()
        process()
        good.kill()
        wait_until(lambda: re.search(b"work: .*rejected.*retrying", text_of("stderr")), 30)
        good.start()
        process()
        for command in commands:
            command.terminate()
        assert_eq([0, 0], [command.wait(30) for command in commands])
