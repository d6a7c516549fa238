#!/usr/bin/env python3
# A schema ID stays valid until a permanent delete, and a requested ID is honored or rejected.
from t import *
from web import *

SCHEMAS = MNT + "/schemas/"


def text(n):
    return json.dumps({"const": n})


def register(subject, n, **more):
    assert_eq(200, web.ask("PUT", "/config/" + subject, {"compatibility": "NONE"}).status)
    return web.post(f"/subjects/{subject}/versions",
                    {"schema": text(n), "schemaType": "JSON", **more})


def by_id(number):
    answer = web.get(f"/schemas/ids/{number}")
    return json.loads(answer.json["schema"])["const"] if answer.status != 404 else None


def delete(path):
    return web.ask("DELETE", "/subjects/" + path).json


def serial_of(number):
    with open(SCHEMAS + "@deleted") as f:
        return re.search(rf"^id={number} .* serial=(\d+)$", f.read(), re.M)[1]


def as_other_user(call, *args):
    os.setgid(4242)
    os.setuid(4242)
    return call(*args)


with Broker() as broker, Web() as web:
    assert_eq([1, 2, 3, 4], [register(s, n).json["id"] for n, s in enumerate("aaab", 1)])
    os.chmod(SCHEMAS + "b", 0o700)
    assert_eq(3, delete("a/versions/3"))
    assert_eq([1, 2], web.get("/subjects/a/versions").json)
    assert_eq([1, 2, 3], web.get("/subjects/a/versions?deleted=true").json)
    assert_eq(3, web.get("/subjects/a/versions/3?deleted=true").json["id"])
    refused(404, web.get("/subjects/a/versions/3"))
    assert_eq([1, 2], delete("a"))
    run("rm", "-r", SCHEMAS + "b")
    broker.kill()
    broker.start()
    assert_eq(([], []), (os.listdir(SCHEMAS), web.get("/subjects").json))
    assert_eq(["a", "b"], web.get("/subjects?deleted=true").json)
    assert_eq([1, 2, 3, 4], [by_id(n) for n in range(1, 5)])

    # A soft-deleted version is read-only, and keeps the permissions of its subject.
    assert_errno("EPERM", os.open, SCHEMAS + "@" + serial_of(4), os.O_WRONLY)
    assert_errno("EPERM", os.unlink, SCHEMAS + "@deleted")
    if not os.getuid():
        for error, *call in (("EACCES", os.open, SCHEMAS + "@" + serial_of(4), os.O_RDONLY),
                             ("EPERM", os.unlink, SCHEMAS + "@" + serial_of(1))):
            with Child(as_other_user, *call) as child:
                assert_errno(error, child.result)

    # The same text gets its id back, but not a version number that clients may have cached.
    assert_eq({"id": 2}, register("a", 2).json)
    assert_eq([4], web.get("/subjects/a/versions").json)
    assert_eq(4, delete("a/versions/4?permanent=true"))
    # The mount can reuse a number. Deleting the new version 1 spares the former version 1.
    with open(SCHEMAS + "a/1.json", "w", encoding="utf-8") as version:
        version.write(text(2))
    assert_eq(1, delete("a/versions/1?permanent=true"))
    assert_eq(3, delete("a/versions/3?permanent=true"))
    assert_eq([1, 2, None, 4], [by_id(n) for n in range(1, 5)])
    assert_eq([1, 2], delete("a?permanent=true"))
    assert_eq([None, None, None, 4], [by_id(n) for n in range(1, 5)])

    # Imports, in any order of ids.
    assert_eq({"id": 1999999999}, register("c", 10, id=1999999999, version=5).json)
    assert_eq({"id": 1999999999}, register("c", 10, id=1999999999, version=5).json)
    assert_eq({"id": 70}, register("c", 11, id=70).json)
    assert_eq([5, 6], web.get("/subjects/c/versions").json)
    for n, more in ((12, {"id": 70}), (11, {"id": 71}), (12, {"id": 4}), (4, {"id": 71}),
                    (12, {"id": 71, "version": 6}), (12, {"id": 71, "version": 2}),
                    *((12, {"id": bad}) for bad in ("71", 71.5, -2, 1 << 31, 1 << 64, True))):
        assert_eq(42205, refused(422, register("c", n, **more))["error_code"], str(more))
    assert_eq([5, 6], web.get("/subjects/c/versions").json)
    assert_eq({"id": 2000000000}, register("d", 12, id=-1, version=0).json)

    # An id that is imported again after a permanent delete validates with its new text.
    make_topic("t")
    for n in 11, 13:
        assert_eq({"id": 70}, register("c", n, id=70).json)
        configure("t", "schema=c")
        append("t/0.msg", b"\0\0\0\0\x46%d" % n)
        assert_errno("EBADMSG", append, "t/0.msg", b"\0\0\0\0\x46%d" % (24 - n))
        configure("t", "schema=")
        os.unlink(SCHEMAS + "c/6.purge")
        assert_eq(None, by_id(70))
    os.unlink(SCHEMAS + "@" + serial_of(4))
    assert_eq(None, by_id(4))

    # Deleting "latest" in two steps purges that version and no other.
    ids = [register("e", n).json["id"] for n in (20, 21)]
    for number, left, code in (2, [20, None], 40402), (1, [None, None], 40401):
        assert_eq(number, delete("e/versions/latest"))
        assert_eq(number, delete("e/versions/latest?permanent=true"))
        assert_eq(left, [by_id(n) for n in ids])
        assert_eq(code, delete(f"e/versions/{number}?permanent=true")["error_code"])
    for path in "e", "none", "none/versions/1", "none/versions/latest":
        answer = web.ask("DELETE", f"/subjects/{path}?permanent=true")
        assert_eq(40401, refused(404, answer)["error_code"])
