#!/usr/bin/env python3
# `broker --dir` reads options and settings from files, which the command line overrides. A mistake
# names its line. A reload applies the settings, but cannot switch to another data directory.
from pathlib import Path

from t import *

HOME = Path(CASE_DIR, "broker's home")
OPTIONS, SETTINGS = HOME / "options", HOME / "broker.conf"


def rejects(cause: str, text: bytes | None) -> None:
    if text is not None:
        OPTIONS.write_bytes(text)
    done = subprocess.run([TOPICFS, "broker", "--dir", HOME], cwd=CASE_DIR, capture_output=True,
                          text=True, timeout=20, check=False)
    assert done.returncode == 2 and re.search(cause, done.stderr), done
    assert set(HOME.iterdir()) <= {OPTIONS, SETTINGS}


def partition_cnt(name: str) -> int:
    os.mkdir(topic(name))
    return sum(map(str.isdigit, os.listdir(topic(name))))


HOME.mkdir()
rejects("cannot read .*options", None)
rejects("cannot read .*broker.conf", b"--data data")
SETTINGS.write_text("num.partitions=2\n")
for line, cause in (("--rak a", "unknown option '--rak'"), ("--rack", "needs a value"),
                    ("--users true", "takes no value"), ("--data other", "is repeated"),
                    ("num.partitions=3", "settings belong in broker.conf"),
                    ("--set num.partitions=3", "settings belong"), ("--dir .", "expected an"),
                    ("--mount m --users", "one option"), ("--mount m # here", "one option"),
                    ('--mount "m"', "without quotes"), ("--mount ~/m", "variables"),
                    ("--mount m\t# here", "a comment"), ("--mount m \\", "final backslash"),
                    ("--mount m\t--users", "one option"), ("--mount\t# here", "a comment"),
                    ("--users # here", "a comment"), ("--mount m\r--users", "one option")):
    rejects("options: line 3: .*" + cause, f"--data data\n\n{line}\n".encode())
rejects("UTF-8", "--data data\n".encode("utf-16"))
rejects("more than 64 options", b"--kafka default\n" * 65)
rejects("File too large", b"#\n" * (1 << 20))

OPTIONS.write_bytes(b"\xef\xbb\xbf# A comment\r\n\r\n--data ignored\r\n--mount ignored\r\n"
                    b"  --socket\tmy socket \r\n--node=7\r\n--rack = a")
with Broker("--dir", str(HOME), "--rack", "b"):
    assert_eq({"options", "broker.conf", "my socket"}, set(os.listdir(HOME)))
    assert_eq(2, partition_cnt("before"))
    OPTIONS.write_text("--node 8\n--nonsense\n")
    SETTINGS.write_text("num.partitions=3\n")
    run(TOPICFS, "reload", MNT)
    assert_eq(3, partition_cnt("after"))
    assert re.match(rb"id=7 .* rack=b ", read("../cluster/brokers"))
