#!/usr/bin/env python3
# Input that is not a Kafka request closes its connection and has no other effect. Names in requests
# can refer only to topics and groups.
import socket
import struct

from t import *
from clients import *


def refused_options(sentence, *options):
    done = subprocess.run([TOPICFS, "kafka", *options], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, timeout=20, check=False)
    assert_eq(2, done.returncode, done.stderr)
    assert sentence in done.stderr, done.stderr


refused_options("--mount DIR is required")
refused_options("only one of", "--mount", MNT, "--data", DATA)
refused_options("non-loopback address requires --tokens", "--mount", MNT, "--listen", "0.0.0.0:0")
refused_options("non-loopback address requires --tokens", "--mount", MNT, "--listen", "[::]:0")
refused_options("--listen requires", "--mount", MNT, "--listen", "9092")
refused_options("--advertise requires", "--mount", MNT, "--advertise", "host")
refused_options("unknown", "--mount", MNT, "--lisen", "127.0.0.1:0")

with Broker(), Kafka() as kafka:
    make_topic("t")
    append("t/0", b"one\n")

    # An ApiVersions request of an unsupported version gets a response. Other such requests do not.
    assert_eq(35, struct.unpack(">h", kafka.ask(18, 99, b"")[:2])[0])
    assert kafka.ask(18, 0, b"")
    produce = b"\xff\xff\0\1\0\0\0\1\0\0\0\1" + short(b"t")
    for key, version, body in ((99, 0, b""), (3, 99, b""), (3, 1, b"\0\0"),
                               (3, 1, b"\x7f\xff\xff\xff"), (0, 3, produce + b"\0\0\0\1"),
                               (11, 0, short(b"g")), (1, 4, b"\0" * 8)):
        assert_eq(None, kafka.ask(key, version, body), f"call {key}")
    with socket.create_connection(("127.0.0.1", kafka.port), 10) as s:
        s.sendall(b"GET ")  # a length of more than a gigabyte
        assert_eq(b"", s.recv(10))

    # A Metadata request, version 1, with names that are not topics.
    os.mkdir(CASE_DIR + "/outside")
    for name in (b"../../outside", b"..", b".", b"", b"t/0", b"a\0b", b"x" * 250):
        answer = kafka.ask(3, 4, struct.pack(">i", 1) + short(name) + b"\1")
        assert struct.pack(">h", 17) + short(name) in answer, (name, answer)
    # Topics by ID, with one unknown ID.
    ids = []
    for name in (b"u", b"t"):
        answer = kafka.ask(3, 12, b"\0\2" + b"\0" * 16 + b"\2" + name + b"\0\1\0\0")
        ids.append(answer.partition(b"\0\0\2" + name)[2][:16])
    ids.insert(1, b"n" * 16)
    answer = kafka.ask(3, 12, b"\0\4" + b"".join(i + b"\0\0" for i in ids) + b"\0\0\0")
    found = [answer.find(what + i) for what, i in zip((b"\0\0\2u", b"\0\x64\0", b"\0\0\2t"), ids)]
    assert 0 < found[0] < found[1] < found[2], answer
    os.rmdir(f"{MNT}/topics/u")
    # An offset of a group whose name looks like a path.
    answer = kafka.ask(9, 1, short(b"../../outside") + struct.pack(">i", 1) + short(b"t") +
                 struct.pack(">ii", 1, 0))
    assert struct.pack(">iq", 0, -1) in answer, answer
    assert_eq(["t"], os.listdir(f"{MNT}/topics"))
    assert_eq([], os.listdir(f"{MNT}/groups"))
    # A Produce request with a wrong CRC in its record batch.
    answer = kafka.ask(0, 3, produce + struct.pack(">iii", 1, 0, 70) + b"\0" * 11 + b"\x3a" +
                 b"\0" * 4 + b"\2" + b"\0" * 53)
    assert struct.pack(">ih", 0, 2) in answer, answer
