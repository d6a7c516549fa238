#!/usr/bin/env python3
# flags: quick follower=quick remote thin=quick
# Posted records appear in the mount byte for byte, and are read back unchanged. Each response
# reports where they were stored.
from t import *
from web import *

MESSAGES = "topics/orders/messages"


def value(text):
    """Posts a value verbatim. Returns the value as the mount and the API show it."""
    where = web.post(MESSAGES, '{"value":%s}' % text)
    assert_eq(201, where.status, f"{where!r}")
    at = f"{where.json['partition']}@{where.json['offset']}"
    got = web.get(f"{MESSAGES}?partition={where.json['partition']}&offset={where.json['offset']}"
                  "&max_messages=1").body.decode()
    return read(f"orders/{at}..{where.json['offset'] + 1}.msg"), got


with Broker(), Web() as web:
    make_topic("orders", 3)

    # One message with every optional field.
    sent = {"key": "anna", "value": {"item": "chair"}, "headers": {"shop": "north"},
            "timestamp": "2026-02-02T10:30:00.5Z"}
    answer = web.post(MESSAGES, sent)
    assert_eq(201, answer.status, f"{answer!r}")
    assert_eq({"topic": "orders", "partition": 1, "offset": 0, "key": "anna",
               "timestamp": "2026-02-02T10:30:00.500Z"}, answer.json)
    got = web.get(MESSAGES + "?partition=1&offset=0").json
    assert_eq([{**sent, "timestamp": "2026-02-02T10:30:00.500Z", "topic": "orders", "partition": 1,
                "offset": 0}], got["messages"])
    assert_eq({"1": 1}, got["next_offsets"])

    # Bytes are preserved: numbers are not rounded, and whitespace and newlines are kept.
    for text in ('{"n":1.10,"big":12345678901234567890.000,"e":1E400}', '[1, 2 ,\t3]',
                 '{\n  "pretty": [\n    true\n  ]\n}', '{"a":"\\u00e9\\n","a":2}'):
        stored, got = value(text)
        assert_eq(text.encode(), stored)
        assert f'"value":{text},' in got, (text, got)
    for text, wanted in (('"two chairs"', b"two chairs"), ('"\\u00e9\\n\\ud83d\\ude00"',
                         "é\n😀".encode()), ("1.50", b"1.50"), ("true", b"true")):
        stored, got = value(text)
        assert_eq(wanted, stored)
        assert_eq(wanted.decode(), json.loads(got)["messages"][0]["value"])
    assert_eq(201, web.post(MESSAGES, {"key": "k", "value": None}).status)
    tombstone = web.get(MESSAGES + "?from=-1").json["messages"][0]
    assert_eq(("k", None), (tombstone["key"], tombstone["value"]))
    assert_eq(201, web.post(MESSAGES, {"value_base64": "/wD/"}).status)
    assert_eq("/wD/", web.get(MESSAGES + "?from=-1").json["messages"][0]["value_base64"])
    answer = web.post(MESSAGES, {"key_base64": "AP8=", "value": "x"}).json
    assert_eq(("AP8=", False), (answer["key_base64"], "key" in answer))

    # The results of a batch are in request order, whichever partitions the messages go to.
    many = [{"key": f"k{i}", "value": str(i)} for i in range(50)] + \
           [{"value": "x", "partition": 2}, {"value": "y"}]
    for body, kind in ((json.dumps({"messages": many}), "application/json"),
                       ("\n".join(map(json.dumps, many)) + "\r\n\r\n", "application/x-ndjson")):
        answer = web.ask("POST", MESSAGES, body, {"Content-Type": kind})
        assert_eq(201, answer.status, f"{answer!r}")
        results = answer.json["results"]
        assert_eq([m.get("key") for m in many], [r["key"] for r in results])
        assert_eq({0, 1, 2}, {r["partition"] for r in results})
        assert_eq(2, results[50]["partition"])
        for message, r in zip(many, results):
            record = records(f"orders/{r['partition']}@{r['offset']}..{r['offset'] + 1}.json")[0]
            assert_eq((message.get("key"), message["value"]), (record["key"], record["value"]))

    # More small messages for one partition than the mount buffers acknowledgments for.
    make_topic("small")
    lines = "".join(f'{{"key":"k","value":{i}}}\n' for i in range(20000))
    answer = web.ask("POST", "topics/small/messages", lines[:-2] + ',"timestamp":5}',
                     {"Content-Type": "application/x-ndjson"}, check=False)
    assert_eq([(i, "k") for i in range(20000)],
              [(r["offset"], r["key"]) for r in answer.json["results"]])
    assert_eq("1970-01-01T00:00:00.005Z", answer.json["results"][-1]["timestamp"])
    assert answer.json["results"][0]["timestamp"] > "2020"
    refused(400, web.ask("POST", "topics/small/messages", lines[:-2] + ',"timestamp":"x"}',
                         {"Content-Type": "application/x-ndjson"}), "timestamp")
    assert_eq(20000, web.get("topics/small").json["partitions"][0]["end"])

    # One invalid message fails the whole request, and the error identifies it.
    end = read("orders/status")
    for body, why in (('{"messages":[{"value":1},{"valeu":2}]}', 'message 2: unknown field "valeu"'
                       '; did you mean "value"'),
                      ('{"messages":[{"value":1},{"value":2,"partition":3}]}', "no partition 3"),
                      ('{"messages":[]}', "no message"), ('{"value":tru}', "expected null, true"),
                      ('{"value":"\\ud800"}', "surrogate"),
                      (b'{"value":"\xff"}', "not valid UTF-8"),
                      ('{"value":1} x', "after the JSON value"), ('{"value":1', "closing bracket"),
                      ('{"value":01}', "comma"), ("", "object"), ('{"key":"k"}', "is required"),
                      ('{"value":' + "[" * 200 + "]" * 200 + "}", "nested"),
                      ('{"value":1,"key":true}', "key must be a string, a number or null"),
                      ('{"value":1,"timestamp":"soon"}', "timestamp")):
        refused(400, web.post(MESSAGES, body), why)
    assert_eq(end, read("orders/status"))
    refused(404, web.post("topics/none/messages", {"value": 1}), 'topic "none" does not exist')

    # A record without a timestamp does not report that of an earlier record in its batch.
    pair = [{"value": 1, "partition": 0, "timestamp": 1700000000000}, {"value": 2, "partition": 0}]
    results = web.post(MESSAGES, pair).json["results"]
    got = web.get(f"{MESSAGES}?partition=0&offset={results[0]['offset']}").json["messages"]
    assert_eq([m["timestamp"] for m in got], [r["timestamp"] for r in results])

    # The mount's errors refer to lines. The gateway reports the message's number in its batch
    # instead, and reveals nothing about other requests.
    late = {"value": 1, "timestamp": "soon"}
    for before in range(3):
        refused(400, web.post(MESSAGES, late), "^timestamp soon")
        body = {"messages": [{"key": "k", "value": 1}] * before + [late, {"value": 2}]}
        refused(400, web.post(MESSAGES, body), f"^message {before + 1}: timestamp soon")
        assert_eq(201, web.post(MESSAGES, {"key": "k", "value": 1}).status)
    # The same for a large batch, whose messages are written one partition at a time.
    large = [{"value": "x" * 100000, "partition": i % 3} for i in range(30)]
    large[16] = {**late, "partition": 1}
    refused(400, web.post(MESSAGES, {"messages": large}), "^message 17: timestamp soon")
