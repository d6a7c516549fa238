#!/usr/bin/env python3
# encode=true stores plain JSON as Avro. decode=true converts it back in reads, event streams,
# groups and queues, and leaves every other record as it is without the parameter.
import base64
import json
from urllib.parse import urlencode

from t import Broker, assert_eq, make_group, make_topic
from web import API, Web, refused

ORDER = {
    "type": "record",
    "name": "Order",
    "fields": [
        {"name": "item", "type": ["null", "string"]},
        {"name": "n", "type": "int"},
    ],
}
URL = "topics/t/messages"


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def order(n: int) -> dict[str, object]:
    return {"item": "é", "n": n}


def packed(n: int) -> str:
    return b64(b"\0\0\0\0\1\2\4\xc3\xa9" + bytes([(2 * n) | 0x80, 1]))


def values(query: str, ask=None) -> list[object]:
    messages = (ask or web.get)(f"{URL}?{query}").json["messages"]
    return [m["value"] if "value" in m else m["value_base64"] for m in messages]


def first_event() -> object:
    client = web.another()
    headers = {"Accept": "text/event-stream"}
    client.http.request("GET", f"{API}{URL}?from=earliest&decode=true", headers=headers)
    with client.http.getresponse() as events:
        data = next(line for line in events if line.startswith(b"data:"))
    client.close()
    return json.loads(data[5:])["value"]


def other_records() -> None:
    make_topic("odd")
    sent = [
        {"value": None, "key": "k"},
        {"value": "", "key": ""},
        {"value": "text", "headers": {"h": "x"}},
        {"value": [1, {"a": 2}], "key": '{"a":1}'},
        {"value_base64": b64(b"\xff"), "key_base64": b64(b"\xfe")},
        {"value_base64": b64(b"\0\0\0\0\x63\xff")},
        {
            "value": {},
            "headers": [{"name": "h", "value": "1"}, {"name": "h", "value": "2"}],
        },
    ]
    url = "topics/odd/messages"
    assert_eq(201, web.post(url, sent).status)
    assert_eq(web.get(url).json, web.get(url + "?decode=true").json)
    web.post(url, {"key_base64": packed(1), "value": "x"})
    message = web.get(url + "?decode=true&from=-1").json["messages"][0]
    assert_eq((packed(1), order(65)), (message["key_base64"], message["key_decoded"]))
    assert_eq(packed(1), web.post(url, message).json["key_base64"])
    # A decoded key equals the text that it is returned as.
    shown = json.dumps(order(65), ensure_ascii=False, separators=(",", ":"))
    for test, wanted in ("=", [7, 8]), ("!=", list(range(7))):
        query = urlencode({"decode": "true", "filter": f"key {test} {json.dumps(shown)}"})
        assert_eq(wanted, [m["offset"] for m in web.get(f"{url}?{query}").json["messages"]])


with Broker(), Web() as web:
    web.post("/subjects/order/versions", {"schema": json.dumps(ORDER)})
    make_topic("t", 1, "schema=order")
    assert_eq(
        201,
        web.post(
            URL + "?encode=true", json.dumps({"value": order(64)}, indent=1)
        ).status,
    )
    assert_eq(
        201, web.post(URL + "?encode=true", [{"key": "k", "value": order(65)}]).status
    )
    text = {"Content-Type": "text/plain"}
    assert_eq(201, web.post(URL + "?encode=true", json.dumps(order(66)), **text).status)
    refused(
        422,
        web.post(URL + "?encode=true", [{"value": order(1)}, {"value": {}}]),
        "message 2",
    )
    refused(422, web.post(URL, {"key": "k", "value": order(1)}))
    refused(400, web.get(URL + "?decode=yes"), "true or false")

    assert_eq([packed(n) for n in range(3)], values("decode=false"))
    assert_eq([order(64), order(65), order(66)], values("decode=true"))
    assert_eq(order(64), first_event())
    # A member can change the parameter between requests, and misses no record.
    member = "group_id=g&max_messages=1&decode="
    polls = [values(member + flag, web.poll) for flag in ("true", "false", "true")]
    assert_eq([[order(64)], [packed(1)], [order(66)]], polls)
    make_group("q", "mode=queue")
    jobs = [web.post("consumer-groups/q/receive?decode=" + flag, {"topic": "t"}).json["messages"][0]
            for flag in ("true", "false", "true")]
    assert_eq([order(64), packed(1), order(66)],
              [job.get("value_base64") or job["value"] for job in jobs])
    other_records()
