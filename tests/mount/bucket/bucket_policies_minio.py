#!/usr/bin/env python3
# flags: slow timeout=180
# MinIO encrypts objects as the settings ask, and an unknown KMS key is not EIO. A bucket with
# Object Lock is versioned, which is reported once. MinIO accepts the manual's lifecycle rule.
from policies import *

RETENTION = (b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
             b"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
             b"</ObjectLockConfiguration>")


def ask(*request, **options):
    status, headers, body = s3_request(port, *request, **options)
    assert_eq(200, status, body)
    return headers


def as_xml(value):
    if isinstance(value, dict):
        return "".join(f"<{name}>{as_xml(member)}</{name}>" for name, member in value.items())
    return json.dumps(value).strip('"')


def documented_lifecycle():
    with open(f"{os.environ['SOURCE']}/docs/operations/tiered-storage.md", encoding="utf-8") as f:
        (rule,) = json.loads(re.search(r"```json(.*?)```", f.read(), re.S)[1])["Rules"]
    return as_xml({"LifecycleConfiguration": {"Rule": rule}}).encode()


with real_server("minio",
                 MINIO_KMS_SECRET_KEY=f"main:{base64.b64encode(bytes(32)).decode()}") as port:
    settings = s3_settings(f"http://127.0.0.1:{port}")
    for setting, algorithm in ("sse=AES256", "AES256"), ("sse.kms.key.id=main", "aws:kms"):
        with Client(*settings, f"remote.storage.{setting}") as client:
            check_contract(client)
            client.call(PUT, "k", data=b"data")
            assert_eq(algorithm, ask("HEAD", f"/{BUCKET}/prod/k")[SSE])
            assert not client.call(DELETE, "k").has_more, "a delete marker without versioning"
    with Client(*settings, "remote.storage.sse.kms.key.id=absent") as client:
        client.fails("EACCES", "(?i)kms", PUT, "k", data=b"data")

    ask("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    ask("PUT", "/locked?object-lock", RETENTION)
    ask("PUT", "/locked?lifecycle", documented_lifecycle())
    settings = s3_settings(f"http://127.0.0.1:{port}", "s3://locked/prod")
    with Client(*settings) as client, sweeping_broker(*settings, "remote.storage.sse=aws:kms"):
        check_versioned(client)
