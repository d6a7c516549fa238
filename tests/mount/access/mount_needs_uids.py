#!/usr/bin/env python3
# A certificate that was issued without --uids is of no use to a client-only mount. The mount does
# not start with it, and a broker rejects it if an older mount presents it.
import os
import socket
import ssl

from t import CASE_DIR, TOPICFS, allow_log, run, wait_until
from three import Cluster, Mount

CERTS = CASE_DIR + "/certs"
REMEDY = "was issued without --uids; issue it with --uids LIST or --uids all"

allow_log(REMEDY)
said = run(f"'{TOPICFS}' cert certs 1@127.0.0.1 web@127.0.0.1 2>&1 >/dev/null", cwd=CASE_DIR)
assert said.count(b"a client-only mount needs --uids") == 1, said
with Cluster("--certs", CERTS, nodes=(1,), listed=(1,)) as cluster:
    broker = cluster[1]
    os.mkdir(CASE_DIR + "/refused")
    said = run(f"'{TOPICFS}' mount --mount refused --bootstrap 127.0.0.1:{broker.port} "
               "--certs certs --name web 2>&1", status=1, cwd=CASE_DIR)
    assert REMEDY in said.decode(), said

    context = ssl.create_default_context(cafile=CERTS + "/ca.pem")
    context.load_cert_chain(CERTS + "/web.pem", CERTS + "/web.key")
    with context.wrap_socket(socket.create_connection(("127.0.0.1", broker.port)),
                             server_hostname="127.0.0.1"):
        wait_until(lambda: REMEDY in broker.said())

    run(TOPICFS, "cert", "--uids", "all", CERTS, "web@127.0.0.1", cwd=CASE_DIR)
    with Mount("web", [broker.port], "--certs", CERTS, "--name", "web") as web:
        os.mkdir(web.path("topics/t"))
