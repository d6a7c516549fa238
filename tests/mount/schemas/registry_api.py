#!/usr/bin/env python3
# References, modes, global settings and the comparison by parsed form, over HTTP and in the mount.
import json
import os

from logins import set_logins
from t import CASE_DIR, MNT, Broker, append, assert_eq, assert_errno, make_topic, read
from web import Answer, Client, Web, refused

S = MNT + "/schemas/"


def record(name: str, **fields: object) -> dict[str, object]:
    return {
        "type": "record",
        "name": name,
        "fields": [{"name": n, "type": t} for n, t in fields.items()],
    }


def ref(name: str, subject: str, version: int = 1) -> dict[str, object]:
    return {"name": name, "subject": subject, "version": version}


def body(
    schema: object, *references: object, indent: int | None = None
) -> dict[str, object]:
    return {"schema": json.dumps(schema, indent=indent), "references": references}


def register(subject: str, sent: object) -> int:
    answer = web.post(f"/subjects/{subject}/versions", sent)
    assert_eq(200, answer.status, repr(answer))
    return int(answer.json["id"])


def fails(code: int, answer: Answer, regex: str = "") -> None:
    assert_eq(
        code, refused(code // 100 if code > 999 else code, answer, regex)["error_code"]
    )


def write(name: str, text: str) -> None:
    with open(S + name, "w", encoding="utf-8") as f:
        f.write(text)


def text_of(name: str) -> str:
    return str(read("../schemas/" + name).decode())


MONEY, ORDER = record("Money", cents="long"), record("Order", price="Money")
TO_MONEY = ref("Money", "shop/money")


def parsed_form() -> None:
    first = register("shop%2Fmoney", body(MONEY, indent=2))
    assert_eq(first, register("shop%2fmoney", body(MONEY)))
    assert_eq([1], web.get("/subjects/shop%2Fmoney/versions").json)
    assert_eq(
        "shop/money", web.post("/subjects/shop%2Fmoney", body(MONEY)).json["subject"]
    )
    # Another subject keeps its own text, and shares the id.
    assert_eq(first, register("copy", body(MONEY, indent=4)))
    assert_eq(json.dumps(MONEY, indent=4), text_of("copy/1"))
    assert_eq(["copy", "shop/money"], web.get(f"/schemas/ids/{first}/subjects").json)
    assert_eq(["shop/money"], web.get("/subjects?offset=1&limit=1").json)
    assert_eq(["shop/money"], web.get("/subjects?subjectPrefix=shop%2F&limit=-1").json)
    assert_eq(MONEY, web.get(f"/schemas/ids/{first}/schema").json)
    assert_eq([1], web.ask("DELETE", "/subjects/copy").json)
    fails(40401, web.post("/subjects/copy", body(MONEY)))
    assert_eq(first, web.post("/subjects/copy?deleted=true", body(MONEY)).json["id"])


def references() -> None:
    line = "reference subject=shop%2Fmoney version=1 name=Money\n"
    for wrong, why in (
        (body(ORDER), ""),
        (body(ORDER, ref("Money", "shop/money", 2)), "does not have this version"),
        (body(ORDER, TO_MONEY, TO_MONEY), "used twice"),
        (body(ORDER, ref("Money\nreference", "shop/money")), "valid name"),
        (body(ORDER, ref("Money", "shop/money version=1")), "valid name"),
        ({**body({}, TO_MONEY), "schemaType": "JSON"}, "format is avro"),
        ({"schema": line + json.dumps(ORDER)}, ""),
    ):
        fails(42201, web.post("/subjects/order/versions", wrong), why)
    order = register("order", body(ORDER, ref("Money", "shop/money", -1)))
    assert_eq([TO_MONEY], web.get(f"/schemas/ids/{order}").json["references"])
    assert_eq([order], web.get("/subjects/shop%2Fmoney/versions/1/referencedby").json)
    assert_eq(["order", "shop/money"], [s["subject"] for s in web.get("/schemas").json])

    # The mount takes what it prints, also as an editor on Windows saves it.
    assert_eq(line, text_of("order/1.references"))
    os.mkdir(S + "typed")
    write(
        "typed/1",
        "\ufeff" + line.replace("\n", "\r\n\r\n") + json.dumps(ORDER, indent=1),
    )
    assert_eq(order, web.get("/subjects/typed/versions/1").json["id"])
    assert_errno("EBADMSG", write, "typed/2", "reference Money\n" + json.dumps(ORDER))
    assert_errno("EPERM", write, "typed/1.references", line)
    assert_errno("EPERM", os.unlink, S + "typed/1.references")

    make_topic("t", 1, "schema=order")
    append("t/0", b'{"price":{"cents":1}}\n')
    assert_errno("EBADMSG", append, "t/0", b'{"price":{"cents":"1"}}\n')

    # A change in the referenced schema is checked too, and a subject is never deleted in part.
    web.ask("PUT", "/config/shop%2Fmoney", {"compatibility": "NONE"})
    register("shop%2Fmoney", body(record("Money", cents="string")))
    fails(
        409,
        web.post(
            "/subjects/order/versions", body(ORDER, ref("Money", "shop/money", 2))
        ),
    )
    for path in "", "/versions/1", "/versions/1?permanent=true":
        fails(42206, web.ask("DELETE", "/subjects/shop%2Fmoney" + path), "order/1")
    assert_errno("ETXTBSY", os.unlink, S + "shop%2Fmoney/1")
    assert_eq([1, 2], web.get("/subjects/shop%2Fmoney/versions").json)
    assert_eq(
        [1, 2, 1], [s["version"] for s in web.get("/schemas?latestOnly=true").json]
    )

    register("own", body(record("A")))
    web.ask("PUT", "/config/own", {"compatibility": "NONE"})
    register("own", body(record("B", a="A"), ref("A", "own")))
    assert_eq([1, 2], web.ask("DELETE", "/subjects/own?permanent=true").json)


def diamonds() -> None:
    """The last schema reaches the first one by an exponential number of paths."""
    for n in range(202):
        targets = [f"d{k}" for k in range(max(n - 2, 0), n)]
        schema = {"properties": {t: {"$ref": t} for t in targets}, "title": str(n)}
        sent = {**body(schema, *(ref(t, t) for t in targets)), "schemaType": "JSON"}
        if n <= 200:
            register(f"d{n}", sent)
    fails(42201, web.post("/subjects/d201/versions", sent), "limited to 200 schemas")


def checks() -> None:
    url = "/compatibility/subjects/c/versions"
    assert_eq(
        {"is_compatible": True}, web.post(url + "/latest", body(record("C"))).json
    )
    fails(42201, web.post(url, {"schema": "{"}))
    assert_eq(
        False, web.post(url + "?verbose=true", {"schema": "{"}).json["is_compatible"]
    )
    fails(
        42208,
        web.post("/compatibility/subjects/c%20format=json%0A/versions", body("int")),
    )
    field = {"name": "n", "type": "int"}
    register("c", body(record("C")))
    register("c", body({**record("C"), "fields": [{**field, "default": 0}]}))
    third = body(record("C", n="int"))
    assert_eq(
        {"is_compatible": True, "messages": []},
        web.post(url + "?verbose=true", third).json,
    )
    write("@config", "compatibility=backward_transitive\n")
    assert "version 1" in web.post(url, third).json["messages"][0]
    fails(409, web.post("/subjects/c/versions", third))
    level = {"compatibilityLevel": "BACKWARD_TRANSITIVE"}
    assert_eq(level, web.get("/config/new?defaultToGlobal=true").json)
    assert_eq(level, web.ask("DELETE", "/config").json)
    register("c", third)
    assert_eq({"normalize": True}, web.ask("PUT", "/config", {"normalize": True}).json)
    assert_eq(
        {"compatibilityLevel": "BACKWARD", "normalize": True}, web.get("/config/c").json
    )
    fails(42203, web.ask("PUT", "/config", {"compatibility": "NONE\nmode=import"}))
    fails(42203, web.ask("PUT", "/config", {"compatibility": "NONE", "defaultRuleSet": {}}))


def modes() -> None:
    fails(40409, web.get("/mode/c"))
    fails(42204, web.ask("PUT", "/mode", {"mode": "SIDEWAYS"}))
    assert_eq({"mode": "READONLY"}, web.ask("PUT", "/mode", {"mode": "READONLY"}).json)
    broker.kill()
    broker.start()
    assert_eq(
        "compatibility=backward\nmode=readonly\nnormalize=true\n", text_of("@config")
    )
    assert_eq({"mode": "READONLY"}, web.get("/mode/c?defaultToGlobal=true").json)
    register("c", body(record("C")))
    fails(42205, web.post("/subjects/c/versions", body("int")), "read-only")
    fails(42205, web.ask("DELETE", "/subjects/c"))
    fails(42205, web.ask("PUT", "/config/c", {"compatibility": "NONE"}))
    assert_errno("EPERM", write, "c/4", '"int"')
    fails(42205, web.ask("PUT", "/mode/c", {"mode": "IMPORT"}), "force")
    assert_eq(200, web.ask("PUT", "/mode/c?force=true", {"mode": "IMPORT"}).status)
    fails(42205, web.post("/subjects/c/versions", body("int")), "import mode")
    assert_eq(9000, register("c", {**body("int"), "id": 9000, "version": 7}))
    assert_eq({"mode": "IMPORT"}, web.ask("DELETE", "/mode/c").json)
    write("@config", "mode=\n")
    write("c/config", "mode=readonly\n")
    assert_errno("EPERM", os.unlink, S + "c/config")


def long_search() -> None:
    """After a restart, the broker needs several steps to compare with this many bytes."""
    schemas = [{**record("Long"), "doc": str(n) * 450000} for n in range(8)]
    ids = [register(f"long{n}", body(schema)) for n, schema in enumerate(schemas)]
    broker.kill()
    broker.start()
    assert_eq(ids[-1], register("long", body(schemas[-1], indent=1)))


def permissions(other: Client) -> None:
    """A reference needs read permission on everything that it reaches."""
    sent = body(record("Mine", order="Order"), ref("Order", "order"))
    os.chmod(S + "shop%2Fmoney", 0o700)
    refused(403, other.post("/subjects/mine/versions", sent), "shop%2Fmoney")
    refused(403, other.post("/compatibility/subjects/mine/versions", sent))
    refused(403, other.post("/subjects/shop%2Fmoney", body(MONEY)))
    assert_eq([], other.get("/schemas?subjectPrefix=shop").json)
    os.chmod(S + "shop%2Fmoney", 0o755)
    assert_eq(200, other.post("/subjects/mine/versions", sent).status)


os.umask(0o022)
os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as tokens:
    tokens.write("first root\nsecond nobody\n")
OPTIONS = () if os.geteuid() else ("--tokens", "tokens")
with Broker() as broker, Web(*OPTIONS, token="first") as web:
    set_logins("open")
    parsed_form()
    references()
    diamonds()
    checks()
    modes()
    long_search()
    if OPTIONS:
        permissions(web.another("second"))
