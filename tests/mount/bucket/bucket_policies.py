#!/usr/bin/env python3
# flags: slow timeout=120
# On the S3 mock: only PUTs have the encryption headers, which are signed. A KMS error is not EIO. A
# locked object neither stops the sweep nor counts as an outage. Versioning is reported once.
from policies import *

ARN = "arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab"
LOCKED = error(403, "AccessDenied", "<Message>object protected by object lock</Message>")


def check_encryption():
    for sse, key, sent in (("", "", (None, None)), ("AES256", "", ("AES256", None)),
                           ("aws:kms", "", ("aws:kms", None)), ("", ARN, ("aws:kms", ARN)),
                           ("aws:kms:dsse", "alias/a_b", ("aws:kms:dsse", "alias/a_b"))):
        with Client(*settings, f"remote.storage.sse={sse}",
                    f"remote.storage.sse.kms.key.id={key}") as c:
            for data in b"", b"data":
                c.call(PUT, "k", data=data)
                assert_eq((sent, data, ["k"]),
                          (server.encryption.pop("prod/k"), c.call(GET, "k").data, c.keys()))
                c.call(DELETE, "k")
    with Client(*settings, "remote.storage.sse=AES256", "remote.storage.sse.kms.key.id=k") as c:
        c.fails("ENXIO", "cannot be used with AES256")
    for wrong in "remote.storage.sse=kms", "remote.storage.sse.kms.key.id=a b":
        run(TOPICFS, "broker", "--mount", MNT, "--data", DATA, "--set", wrong, status=2, cwd="/")


def check_kms_errors():
    for code in "KMS.DisabledException", "KMS.NotFoundException", "KMS.KMSInvalidStateException":
        for op, method in (GET, "GET"), (PUT, "PUT"):
            proxy.inject(method, error(400, code))
            client.fails("EACCES", code, op, "k")
    proxy.inject("PUT", error(400, "KMS.ThrottlingException"))
    client.call(PUT, "k")
    client.call(DELETE, "k")


def lock(regex, response):
    proxy.rule = lambda method, path: (
        response if method == "DELETE" and re.search(regex, path) else None)


def snapshots():
    return {key for key in client.keys("") if key.endswith(".snapshot")}


def check_locks():
    lock(r"\.snapshot", LOCKED)
    # The broker tries to delete at most 16 locked snapshots at a time.
    while len(snapshots()) < 20:
        check_sweep(client, "t")
    lock(r"\.snapshot", error(400, "InvalidRequest", "<Message>WORM protected</Message>"))
    check_sweep(client, "t")
    assert_reported_once("cannot delete an expired snapshot.*object lock")
    expired = snapshots()

    lock("/topics/held/", LOCKED)
    upload("held")
    os.rmdir(topic("held"))
    check_sweep(client, "t")
    assert objects_of(client, "held")
    assert_reported_once("cannot delete unused objects: .*/held/")
    assert_no_outage()
    proxy.rule = None
    wait_until(lambda: not objects_of(client, "held") and not expired & snapshots(), 60,
               "the unlocked objects are deleted")


with S3Server() as server, Proxy(server.port) as proxy:
    settings = s3_settings(proxy.endpoint)
    check_encryption()
    with Client(*settings) as client:
        check_kms_errors()
        server.encryption.clear()
        with sweeping_broker(*settings, f"remote.storage.sse.kms.key.id={ARN}"):
            check_locks()
            assert_eq([], errors_lines("versioned"))
            server.is_versioned = True
            check_versioned(client)
    assert_eq({("aws:kms", ARN)}, set(server.encryption.values()))
