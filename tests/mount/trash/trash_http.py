#!/usr/bin/env python3
# The HTTP API lists, restores and purges the trash, on a mount and through the socket. Names stay
# as they are, even if one entry is the first word of another.
import os
from datetime import datetime
from urllib.parse import quote

from t import DATA, MNT, Broker, append, assert_eq, committed, make_group, make_topic, put, read
from trash import KEEPS, delete, entries
from web import Web, refused


def url(path: str) -> str:
    return quote(os.path.relpath(path, MNT))


def deleted_group(name: str, offset: int) -> str:
    make_group(name)
    put(name + "/commit", f"kept 0 {offset}\n")
    return delete(name, "groups")


def check_topics(web: Web, name: str) -> None:
    make_topic(name)
    append(name + "/0", b"a lamp\n")
    entry = delete(name)
    (found,) = web.get("trash").json["topics"]
    assert_eq((os.path.basename(entry), name), (found["entry"], found["name"]))
    when = datetime.fromisoformat(found["deleted"]).timestamp()
    assert abs(when - os.stat(entry).st_mtime) < 0.001, found
    make_topic(name)
    refused(409, web.post(url(entry) + "/restore", {}), "exists")
    for bad in ("", "a b", "a\nb", "a\0", 1):
        refused(400, web.post(url(entry) + "/restore", {"name": bad}))
    refused(404, web.ask("DELETE", url(entry).replace("topics", "groups")))
    assert_eq(204, web.post(url(entry) + "/restore", {"name": name + "2"}).status)
    assert_eq(b"a lamp\n", read(name + "2/0"))
    refused(404, web.post(url(entry) + "/restore", {}))
    assert_eq(204, web.ask("DELETE", url(delete(name))).status)
    assert_eq([], entries())


def check_groups(web: Web) -> None:
    first = deleted_group("g", 0)
    name = os.path.basename(first) + ' "it" '
    second = deleted_group(name, 1)
    assert_eq({"g", name}, {e["name"] for e in web.get("trash").json["groups"]})
    assert_eq(204, web.post(url(second) + "/restore", {"name": " a b "}).status)
    assert_eq(1, committed(" a b ", "kept"))
    os.rename(deleted_group(name, 1), MNT + "/groups/moved")
    assert_eq(1, committed("moved", "kept"))
    assert_eq(204, web.ask("DELETE", "trash").status)
    assert_eq({"topics": [], "groups": []}, web.get("trash").json)


with Broker(*KEEPS), Web() as on_mount, Web("--data", DATA, mount=None) as on_socket:
    make_topic("kept")
    append("kept/0", b"x\n")
    check_topics(on_mount, "orders")
    check_topics(on_socket, "bills")
    check_groups(on_mount)
