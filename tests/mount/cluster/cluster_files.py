#!/usr/bin/env python3
# cluster/ shows the one broker; its control file takes what can be done with one, refuses the
# rest, and takes from everybody what he may do.
from t import *


def cluster(name):
    with open(f"{MNT}/cluster/{name}") as f:
        return f.read().splitlines()


def control(text):
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, text)


with Broker("--node", "42", "--rack", "r1"):
    make_topic("t", 2)
    assert_eq(["acls", "backup", "brokers", "control", "controller", "overrides", "partitions",
               "plan", "quotas", "schemas", "settings", "socket", "stats", "usage", "users",
               "verifiers"],
              sorted(os.listdir(MNT + "/cluster")))
    line, = cluster("brokers")
    printed = subprocess.check_output([TOPICFS, "--version"], text=True)
    version, commit = re.fullmatch(r"topicfs (\d+\.\d+\.\d+) \(([0-9a-f]{8,}|unknown)\)\n",
                                   printed).groups()
    assert re.fullmatch(rf"id=42 address=\S* state=up rack=r1 version={version}", line), line
    with open(MNT + "/metrics", encoding="utf-8") as f:
        assert f'topicfs_build_info{{version="{version}",commit="{commit}"}} 1\n' in f.read()
    controller, = cluster("controller")
    assert re.fullmatch(r"id=42 term=\d+ gateways=new revision=\d+ cluster=[\w-]{22}",
                        controller), controller
    assert_eq(2, len(cluster("partitions")))
    assert_eq([], cluster("control"), "nothing runs")
    control(b"elect all\n")
    control(b"elect t")
    control(b"reassign t 1 42\n")
    # Where Kafka's clients find this broker, until nobody says so any more.
    control(b"kafka 127.0.0.1:9092\n")
    control(b"kafka 127.0.0.1:9092 new\n")  # as the gateway of 0.5.0 writes it
    assert cluster("brokers")[0].endswith(f" kafka=127.0.0.1:9092 version={version}")
    assert_errno("EINVAL", control, b"kafka here")
    control(b"kafka none")
    assert_eq([line], cluster("brokers"))
    control(b"elect t\n\n reassign t 0 42\r\nelect all")
    for text, name in ((b"elect nope", "ENOENT"), (b"reassign t 9 42", "ENOENT"),
                       (b"reassign t 0 7,8", "EINVAL"), (b"dance", "EINVAL"),
                       (b"reassign t 4294967296 42", "ENOENT"), (b"reassign t -1 42", "EINVAL"),
                       (b"reassign t 0 42 more", "EINVAL"), (b"elect all t", "EINVAL"),
                       (b"elect t\nremove 42\n", "EINVAL"), (b"elect t\nelect nope", "ENOENT"),
                       (b"elect t\0", "EINVAL"), (b"elect " + b" " * 600 + b"t", "EINVAL"),
                       (b"rebalance", "EINVAL"), (b"rebalance dry-run", "EINVAL"),
                       (b"spread", "EINVAL"), (b"features\n", "EINVAL"),
                       (b"remove 42", "EINVAL"), (b"drain 42 please", "EINVAL")):
        assert_errno(name, control, text)
    assert_errors_line(r" EINVAL uid=\d+ pid=\d+ tid=\d+ cluster/control: ")
    assert_eq("0o666", oct(os.stat(MNT + "/cluster/control").st_mode & 0o7777))
