#!/usr/bin/env python3
# flags: timeout=300
# An arm64 broker starts its gateways, and returns what a Kafka client has produced, with every
# compression codec. The amd64 programs then read its data directory, and the other way round.
import json
import urllib.request

from links import enter_network
from t import *

NATIVE = os.environ["SOURCE"] + "/build/topicfs"
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
LINES = "".join(f'größe {i} "€"\n' for i in range(500)).encode()


def kcat(*argv, stdin=b""):
    return run("kcat", "-b", "127.0.0.1:9092", *argv, stdin=stdin, cwd=CASE_DIR, limit_s=60)


def ready_cnt():
    with open(LOG, "rb") as log:
        return len(re.findall(rb"(?:kafka|http): ready", log.read()))


enter_network()
for turn, binary in enumerate((TOPICFS, NATIVE, TOPICFS), 1):
    Broker.binary = binary
    # qemu has no sock_diag, which a gateway needs to identify local users.
    with Broker("--kafka", "default", "--http", "default", "--anonymous"):
        wait_until(lambda: ready_cnt() == 2 * turn, 60, "the gateways are ready")
        for codec in CODECS:
            kcat("-P", "-t", codec, "-z", codec, "-X", "enable.idempotence=true", stdin=LINES)
            assert_eq(LINES * turn, kcat("-C", "-t", codec, "-eq", "-X", "check.crcs=true"), codec)
            assert_eq(LINES * turn, read(f"{codec}/0"), codec)
        values = [json.loads(line)["value"] for line in read("none/0.json").splitlines()]
        assert_eq((LINES * turn).decode().splitlines(), values)
        with urllib.request.urlopen("http://127.0.0.1:8080/api/v1/topics", timeout=60) as response:
            assert b'"zstd"' in response.read()
    for verifier in TOPICFS, NATIVE:
        run(verifier, "verify", DATA, cwd=CASE_DIR, limit_s=60)
