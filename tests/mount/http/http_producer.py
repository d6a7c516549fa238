#!/usr/bin/env python3
# An HTTP producer that asks for its position, or resends the same data, ships each byte exactly
# once, even if the client, the gateway or the broker is killed. A request at the wrong position is
# rejected, and the response gives the right one.
import http.client
import random

from t import *
from web import *

KILLS = int(os.environ.get("TOPICFS_KILLS", "3"))
CHANCE = random.Random(3)
SOURCE = b"".join(b"%d %s\n" % (i, b"#" * CHANCE.randrange(300)) for i in range(KILLS * 2000))
HOST7 = "topics/t/producers/host7"


def send(client, pos, what, name=HOST7, check=True):
    headers = {"Upload-Offset": str(pos), "Content-Type": "text/plain"}
    return client.ask("PATCH", name, what, headers, check)


def size_is(size, answer):
    assert_eq((200, {"size": size}, str(size)),
              (answer.status, answer.json, answer.headers["Upload-Offset"]), f"{answer!r}")


def refused_at(size, status, answer, why):
    refused(status, answer, why)
    assert_eq(str(size), answer.headers["Upload-Offset"])


def ship(seed):
    """Ships the whole source in requests of random length. After a failure, it either asks for its
    position or resends the same data, possibly with more appended."""
    chance = random.Random(seed)
    pos = None
    while pos != len(SOURCE):
        try:
            with open(CASE_DIR + "/port", encoding="utf-8") as f:
                client = Client(int(f.read()))
            if pos is None or chance.randrange(2):
                answer = client.get("topics/k/producers/log")
                pos = int(answer.headers["Upload-Offset"]) if answer.status == 200 else None
            while pos is not None and pos < len(SOURCE):
                answer = send(client, pos, SOURCE[pos:pos + chance.randrange(1, 6000)],
                              "topics/k/producers/log", False)
                if answer.status != 200:
                    # A killed writer's last request can still fence this one.
                    assert answer.status in (503, 504) or answer.json.get("errno") == "ESTALE", \
                        f"{answer!r}"
                    break
                pos = answer.json["size"]
        except (OSError, http.client.HTTPException):
            pause()
    return pos


def start_web():
    started = Web()
    with open(CASE_DIR + "/port.new", "w", encoding="utf-8") as f:
        f.write(str(started.port))
    os.rename(CASE_DIR + "/port.new", CASE_DIR + "/port")
    return started


with Broker() as broker:
    web = start_web()
    make_topic("t", 1, "max.message.bytes=1000")
    size_is(0, web.get(HOST7))
    assert_eq("0", web.ask("HEAD", HOST7, check=False).headers["Upload-Offset"])
    size_is(10, send(web, 0, b"one\ntwo\nth"))
    size_is(10, send(web, 0, b"one\ntwo\nth"))
    size_is(14, send(web, 4, b"two\nthree\n"))
    size_is(14, send(web, 14, b""))
    assert_eq(b"one\ntwo\nthree\n", read("t/0"))
    refused_at(14, 409, send(web, 15, b"x\n"), "position 15 .* only 14 bytes have been received")
    refused_at(14, 409, send(web, 15, b""), "would leave a gap")
    refused_at(14, 409, send(web, 4, b"twO\nthree\nfour\n"), "differs from the bytes already")
    # An invalid line is rejected until the name asks to skip it, as on the mount.
    bad = b"four\n" + b"x" * 2000 + b"\nfive\n"
    for _ in range(2):
        refused_at(14, 413, send(web, 14, bad), "max.message.bytes.* at byte 19.*@skip=2020")
    size_is(14 + len(bad), send(web, 14, bad, HOST7 + "@skip=2020"))
    assert_eq(b"one\ntwo\nthree\nfour\nfive\n", read("t/0"))
    lines = b'{"key":"k","value":{"n":1.50}}\nno json\n'
    refused_at(0, 400, send(web, 0, lines, HOST7 + ".json"), "at byte 31")
    size_is(len(lines), send(web, 0, lines, HOST7 + ".json@skip=32"))
    assert_eq(("k", '{"n":1.50}'), tuple(records("t/0.json")[-1][k] for k in ("key", "value")))
    # A new writer fences the previous one, whether each uses HTTP or the mount.
    with opened(topic("t/producers/host7"), os.O_WRONLY | os.O_APPEND) as fd:
        at = os.fstat(fd).st_size
        size_is(at + 4, send(web, at, b"six\n"))
        assert_errno("ESTALE", os.write, fd, b"x\n")
    for offset in (None, "", "-1", "1x", "?1"):
        headers = {} if offset is None else {"Upload-Offset": offset}
        refused(400, web.ask("PATCH", HOST7, b"x\n", headers), "Upload-Offset: N")
    refused(404, send(web, 0, b"x\n", "topics/none/producers/a"), 'topic "none" does not exist')
    refused(404, web.get("topics/t/producers/a.msg"), "topics/t/producers/a.msg does not exist")

    make_topic("k")
    writer = Child(ship, 0)
    for kill in range(KILLS):
        wanted = len(SOURCE) * (kill + 1) // (KILLS + 2) + CHANCE.randrange(1000)
        wait_until(lambda wanted=wanted: os.stat(topic("k/producers/log")).st_size >= wanted, 20)
        if kill % 3 == 0:
            web.kill()
            web = start_web()
        elif kill % 3 == 1:
            broker.kill()
            broker.start()
        else:
            writer.kill()
            writer.wait()
            writer = Child(ship, kill)
    assert_eq(len(SOURCE), writer.result(30))
    assert SOURCE == read("k/0")
    web.stop()
