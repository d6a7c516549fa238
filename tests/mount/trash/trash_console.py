#!/usr/bin/env python3
# flags: slow timeout=180
# The console restores and purges the trash, and shows a group's name as text.
import os

from browser import Browser
from t import Broker, append, assert_eq, committed, make_group, make_topic, put
from trash import KEEPS, delete, entries
from web import Web

NAME = 'bill <b>"it"@1?'

with Broker(*KEEPS), Web() as web, Browser(web.port) as page:
    for name in ("orders", "old", "older"):
        make_topic(name)
    append("orders/0", b"a lamp\n")
    make_group(NAME)
    put(NAME + "/commit", "orders 0 1\n")
    group = os.path.basename(delete(NAME, "groups"))
    orders, old, _ = (os.path.basename(delete(name)) for name in ("orders", "old", "older"))
    page.go("#/trash")
    page.see(group)
    page.inspect("trash")
    page.click("Restore " + orders)
    page.fill("Name", "orders2")
    page.click("Restore")
    page.see("Restored orders2.")
    page.click("Restore " + group)
    page.click("Restore")
    page.see("The trash has no groups.")
    assert_eq(1, committed(NAME, "orders2"))
    page.click("Purge " + old)
    page.click("Purge")
    page.see("Purged " + old)
    assert_eq(1, len(entries()))
    page.click("Purge all")
    page.click("Purge")
    page.see("The trash has no topics.")
