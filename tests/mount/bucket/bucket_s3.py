#!/usr/bin/env python3
# An s3:// store keeps the contract and reuses connections. Urgent requests overtake uploads.
from buckets import *

with S3Server() as server, Proxy(server.port) as proxy:
    server.page = 2
    with Client(*s3_settings(server.endpoint)) as client:
        # Other programs' objects fill the first page of every listing.
        server.objects |= {"prod/": b"", "prod/a/": b"", "prod/b//c": b"", "production/x": b""}
        server.objects["prod/\x01 is not allowed in XML"] = b""
        check_contract(client)
        assert server.connections <= 2, server.connections
    with Client(*s3_settings(f"http://localhost:{server.port}/", "s3://logs"),
                "remote.storage.path.style=false") as client:
        assert_eq(["production/x"], client.keys())

    with Client(*s3_settings(proxy.endpoint)) as client:
        proxy.inject("PUT", "503", "500")
        client.call(PUT, "k", data=b"0123456789")
        assert_eq((3, 2, 10), client.counts(PUT))
        proxy.inject("GET", "truncate", (206, {"Content-Range": "bytes 0-3/10"}, b"0123"))
        assert_eq(b"2345", client.call(GET, "k", pos=2, length=4).data)

        proxy.inject("PUT", *["hold"] * 8)
        uploads = [client.submit(PUT, f"u{i}") for i in range(40)]
        wait_until(lambda: len(proxy.held) == 8)
        assert_eq(b"01", client.call(GET, "k", length=2, flags="u").data)
        for number in uploads[:1] + uploads[9:]:
            client.send(number, "cancel")
        assert_eq(None, client.result(uploads[8]).err, "a cancelled request frees its lane")
        proxy.release()
        for number in uploads[1:8]:
            assert_eq(None, client.result(number).err)
        assert_eq({}, client.results, "results of cancelled requests")
