#!/usr/bin/env python3
# Every route decompresses a gzip body. Other encodings, corrupt data and bodies that are too large
# after decompression are rejected, and nothing of them is stored.
import gzip
import zlib

from t import *
from web import *

LINES = b"".join(b"%d\n" % i for i in range(10000))
SCHEMA = {"schema": '{"type":"string"}'}
PRODUCER = "topics/t/producers/p"
# Every route with a body, in an order in which each succeeds.
ROUTES = (
    ("POST", "topics", {"name": "t"}),
    ("PATCH", "topics/t", {"config": {"retention.ms": 123456789}}),
    ("POST", "topics/t/messages", {"value": "a"}),
    ("PATCH", PRODUCER, LINES),
    ("POST", "consumer-groups", {"group_id": "g"}),
    ("PATCH", "consumer-groups/g", {"config": {"commit": "manual"}}),
    ("POST", "consumer-groups/g/offsets",
     {"topic": "t", "partitions": [{"partition": 0, "offset": 1}]}),
    ("POST", "consumer-groups/g/seek", {"topic": "t", "position": "earliest"}),
    ("POST", "/subjects/s/versions", SCHEMA),
    ("POST", "/subjects/s", SCHEMA),
    ("POST", "/compatibility/subjects/s/versions", SCHEMA),
    ("POST", "/compatibility/subjects/s/versions/1", SCHEMA),
    ("PUT", "/config/s", {"compatibility": "NONE"}),
)


def send(method, path, body, encoding, offset=0):
    return web.ask(method, path, body, {"Content-Encoding": encoding, "Upload-Offset": str(offset)})


with Broker(), Web() as web:
    for method, path, body in ROUTES:
        plain = body if isinstance(body, bytes) else json.dumps(body).encode()
        for encoding in "br", "deflate", "zstd", "gzip, gzip", "gzip, br":
            answer = send(method, path, zlib.compress(plain[:1000]), encoding)
            refused(415, answer, "Content-Encoding")
            assert_eq("gzip, identity", answer.headers["Accept-Encoding"])
        packed = gzip.compress(plain, 1)
        for corrupt in plain, packed[:-1], packed[:-8] + bytes(8), packed + b"trailing":
            refused(400, send(method, path, corrupt, "gzip"), "not valid gzip")
        answer = send(method, path, packed, "gzip")
        assert answer.status < 300, (path, answer)
    assert read("t/0") == b"a\n" + LINES

    # Concatenated members are one body, and Upload-Offset counts decompressed bytes.
    answer = send("PATCH", PRODUCER, gzip.compress(b"b\n") + gzip.compress(b"c\n"),
                  "identity, X-GZIP", len(LINES))
    assert_eq(str(len(LINES) + 4), answer.headers["Upload-Offset"])
    assert_eq(200, send("PATCH", PRODUCER, b"d\n", "identity", len(LINES) + 4).status)

    large = gzip.compress(b"x\n" * (1 << 19)) * 65
    refused(413, send("PATCH", PRODUCER + "2", large, "gzip"), "67108864 bytes after decompression")
    refused(400, web.ask("PATCH", PRODUCER + "2", b"2\r\nx\n\r\n0\r\n\r\n",
                         {"Transfer-Encoding": "gzip, chunked", "Upload-Offset": "0"}),
            "Transfer-Encoding")
    assert read("t/0") == b"a\n" + LINES + b"b\nc\nd\n"
