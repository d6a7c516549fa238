#!/usr/bin/env python3
# A response during the gateway's stop tells the client not to reuse its connection.
from t import *
from web import API, Web

with Broker():
    make_topic("t")
    make_group("g")
    with Web() as web:
        client = web.another()
        client.http.request("GET", API + "topics/t/messages?group_id=g&client_id=c&sequence=1"
                            "&timeout=60000")
        wait_until(lambda: os.listdir(group("g/members")), 30, "the request")
    assert_eq("close", client.http.getresponse().getheader("Connection"))
    client.close()
