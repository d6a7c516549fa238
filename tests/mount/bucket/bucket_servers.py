#!/usr/bin/env python3
# flags: slow timeout=300
# The S3 client keeps its contract on MinIO and SeaweedFS, also if responses are lost.
from buckets import *

for name in "minio", "seaweedfs":
    with real_server(name) as port, Proxy(port) as proxy:
        settings = s3_settings(f"http://127.0.0.1:{port}")
        with Client(*settings) as client:
            check_contract(client, many=1100)
        with Client(*s3_settings(proxy.endpoint)) as client:
            for method in "GET", "PUT", "DELETE":
                proxy.inject(method, "503", "500", "lose", "truncate")
            check_contract(client)
        with Client(*settings, env={"AWS_SECRET_ACCESS_KEY": "wrong"}) as client:
            client.fails("EACCES", "secret access key is wrong")
            client.fails("EACCES", "secret access key is wrong", PUT, "k", data=bytes(8 << 20))
        with Client(*settings, "remote.storage.url=s3://absent") as client:
            client.fails("ENXIO", "the bucket absent does not exist")
            client.fails("ENXIO", "the bucket absent does not exist", GET, "k")
