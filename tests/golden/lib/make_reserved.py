#!/usr/bin/env python3
"""Writes reserved.tar.xz with the binaries of two releases: make_reserved.py 29E0CE5 A5058BED OUT

log       29e0ce5: users' topics have the names of later internal topics, and a group has such a dlq
snapshot  the same, after enough commands for a snapshot
internal  a5058bed: a snapshot with the internal topic __topicfs_transaction_data
skipped   `log` after a5058bed has deleted the users' topics and created its internal one
"""
import contextlib
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

OLD, NEWER, OUT = map(os.path.abspath, sys.argv[1:])
PACK = os.path.dirname(os.path.abspath(__file__)) + "/pack"


def write(path: str, text: str) -> None:
    with open("mnt/" + path, "a", encoding="utf-8") as f:
        f.write(text)


@contextlib.contextmanager
def broker(binary: str, data: str) -> Iterator[int]:
    """Yields the port of the Kafka gateway."""
    with socket.create_server(("127.0.0.1", 0)) as s:
        port = s.getsockname()[1]
    argv = [binary, "broker", "--mount", "mnt", "--data", data, "--kafka", f"127.0.0.1:{port}"]
    argv += ["--set", "journal.bytes=0", "--set", "offsets.topic.num.partitions=2"]
    with subprocess.Popen(argv if binary == NEWER else argv[:6] + argv[8:],
                          stderr=subprocess.PIPE, text=True) as process:
        assert process.stderr
        next(line for line in process.stderr
             if ("kafka: ready" if binary == NEWER else ": ready") in line)
        try:
            yield port
        finally:
            process.terminate()


def force_snapshot() -> None:
    for i in range(5000):
        os.chmod("mnt/topics/t", 0o755 | (i % 2) << 4)


def init_producer(port: int) -> None:
    """InitProducerId creates the internal topic."""
    request = struct.pack(">hhih", 22, 0, 1, -1) + struct.pack(">h1si", 1, b"x", 60000)
    while not os.path.exists("mnt/topics/__topicfs_transaction_data"):
        with socket.create_connection(("127.0.0.1", port), 10) as s:
            s.sendall(struct.pack(">i", len(request)) + request)
            s.recv(100)
        time.sleep(0.1)


with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
    with broker(OLD, "log"):
        for name in ("__topicfs_producers", "__topicfs_transaction_data", "t"):
            os.mkdir("mnt/topics/" + name)
            write(f"topics/{name}/config", "retention.ms=-1\nnum.partitions=2\n")
            write(f"topics/{name}/0", "old\n")
        os.mkdir("mnt/groups/g")
        write("groups/g/config", "dlq=__topicfs_producers\n")
    shutil.copytree("log", "snapshot")
    shutil.copytree("log", "skipped")
    with broker(OLD, "snapshot"):
        force_snapshot()
    with broker(NEWER, "skipped") as gateway:
        init_producer(gateway)
    with broker(NEWER, "internal") as gateway:
        os.mkdir("mnt/topics/t")
        init_producer(gateway)
        force_snapshot()
    names = ("log", "snapshot", "internal", "skipped")
    subprocess.run([PACK, OUT, *(name for name in names for _ in range(2))], check=True)
