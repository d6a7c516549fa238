#!/usr/bin/env python3
# flags: slow timeout=180
# The console publishes and shows Avro records as JSON, filters and exports them, stops and
# continues a search, compares schema versions, and shows consumers and transactions.
import csv
import json
import os
import signal

from browser import Browser
from t import (
    CASE_DIR,
    MNT,
    Broker,
    append,
    assert_eq,
    make_group,
    make_topic,
    put,
    read,
    wait_until,
)
from web import Web

EVIL = "<img src=x>"
MONEY = {"name": "money.proto", "subject": "money", "version": 1}


def register(subject: str, text: str, **more: object) -> None:
    answer = web.post(f"/subjects/{subject}/versions", {"schema": text, **more})
    assert_eq(200, answer.status, repr(answer))


def order(*more: object) -> str:
    fields = [{"name": "item", "type": "string"}, {"name": "n", "type": "long"}, *more]
    return json.dumps({"type": "record", "name": "Order", "fields": fields}, indent=len(more))


def texts(selector: str) -> list[str]:
    script = "return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent.trim())"
    return page.js(script, selector)


def export(scope: str, kind: str, name: str) -> list[str]:
    page.click("Export")
    page.fill("Records", scope)
    page.fill("Format", kind)
    page.click("Download")
    wait_until(lambda: os.path.exists(name) and os.path.getsize(name), 20)
    with open(name, encoding="utf-8", newline="") as file:
        return file.readlines()


def check_records() -> None:
    register("order", order())
    make_topic("orders", 1, "schema=order")
    page.go("#/topics/orders")
    page.click("Publish")
    page.fill("Key", "=1+1")
    page.fill("Value", '{"item": "a"}')
    page.click("Publish")
    wait_until(lambda: any(texts("dialog [role=alert]")), 20, "the value is rejected")
    page.fill("Value", '{"item": "a",\n"n": 9007199254740993}')
    page.click("Publish")
    page.see('{"item":"a","n":9007199254740993}')
    assert read("orders/0").startswith(b"\0\0\0\0\1\2a")

    append("orders/0.jsonl", b"".join(b'{"value":{"item":"b","n":%d}}\n' % n for n in range(100)))
    page.fill("Start at", "Oldest")
    page.fill("Find", "item")
    page.fill("Filter", "value.n >")
    page.click("Show")
    page.see("invalid filter at character 10")
    page.fill("Filter", "value.n >= 40")
    page.click("Show")
    page.see("50 records found in 90 scanned")
    rows = list(csv.DictReader(export("The 50 records shown", "CSV", "orders.csv")))
    assert_eq((50, "'=1+1"), (len(rows), rows[0]["key"]))
    assert_eq({"item": "b", "n": 40}, json.loads(rows[1]["value"]))
    lines = export("All matches in the range", "JSON Lines", "orders.jsonl")
    assert_eq([9007199254740993, *range(40, 100)], [json.loads(x)["value"]["n"] for x in lines])
    page.click("Show more")
    page.see("61 records found in 101 scanned")
    page.fill("Start at", "Offset")
    page.fill("At offset", "50")
    page.fill("Before offset", "52")
    page.click("Show")
    page.see("2 records found in 2 scanned")


def check_stop() -> None:
    """The broker is suspended, so the search cannot finish before it is stopped."""
    page.fill("Start at", "Newest")
    page.fill("Find", "")
    os.kill(broker.pid, signal.SIGSTOP)
    try:
        page.click("Show")
        page.click("Stop")
        page.see("Stopped.")
    finally:
        os.kill(broker.pid, signal.SIGCONT)
    page.click("Continue")
    page.see("61 records found in 101 scanned")


def check_schemas() -> None:
    register("order", order({"name": "note", "type": "string", "default": EVIL}))
    page.click("Schemas")
    page.click("order")
    page.see("Changes from version 1 to 2")
    added = f'+     {{"name": "note", "type": "string", "default": "{EVIL}"}}'
    assert_eq(([added], [], []), (texts("ins"), texts("del"), texts("main img")))
    page.fill("Version", "1")
    page.fill("Compare with", "none")
    page.miss("Changes from")
    page.fill("Compare with", "2")
    wait_until(lambda: texts("del") == ["-" + added[1:]], 20)

    head = 'syntax = "proto3";\n'
    register("money", head + "message Money { int64 cents = 1; }", schemaType="PROTOBUF")
    register("shop%2Fbill", head + "message Bill {\n}", schemaType="PROTOBUF")
    text = head + 'import "money.proto";\nmessage Bill {\nMoney total = 1;\n}'
    register("shop%2Fbill", text, schemaType="PROTOBUF", references=[MONEY])
    page.click("Schemas")
    page.click("money")
    page.click("shop/bill, version 2")
    page.see("money, version 1")
    wanted = ["reference money.proto: subject money, version 1", 'import "money.proto";']
    assert_eq([f"+ {line}" for line in (*wanted, "Money total = 1;")], texts("ins"))


def check_groups_and_transactions() -> None:
    make_group("billing")
    put("billing/commit", "orders 0 1\n")
    page.go("#/topics/orders/consumers")
    page.see("billing")
    assert_eq(["Empty", "0", "100"], texts("tbody td")[:3])
    page.click("billing")
    # A dead letter is shown decoded, and redriven as it was stored.
    put("billing/reject", "orders 0 1 no such item\n")
    page.click("Dead letters")
    page.see('{"item":"b","n":0}')
    page.click("Redrive")
    page.see("Redrove 1 record")
    assert_eq(read("orders/0@1..2"), read("orders/0@101..102"))
    page.click("Delete")
    page.click("Delete group")
    page.see("Deleted group billing")
    assert_eq(["billing.dlq.redrive"], os.listdir(MNT + "/groups"))

    os.mkdir(MNT + "/transactions/pay")
    with open(MNT + "/transactions/pay/control", "r+b", buffering=0) as control:
        control.write(b"begin\n")
        append("../transactions/pay/topics/orders/0.jsonl", b'{"value":{"item":"c","n":1}}\n')
        page.click("Transactions")
        page.see("orders 0: 1 record")


with Broker() as broker, Web() as web, Browser(web.port) as page:
    page.command("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": CASE_DIR})
    check_records()
    check_stop()
    check_schemas()
    check_groups_and_transactions()
