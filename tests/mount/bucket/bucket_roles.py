#!/usr/bin/env python3
# flags: slow
# The keys of a role come from STS, a container's endpoint or IMDSv2, and are renewed before they
# expire. Every endpoint is a mock on loopback.
import datetime
import urllib.parse

from buckets import *

ROLE = "arn:aws:iam::123456789012:role/a+b"
ROLES = "/latest/meta-data/iam/security-credentials/"


class Issuer(Server):
    def __init__(self):
        self.issued, self.lifetime_s, self.token, self.status = [], 3600, "first/+token", 200
        super().__init__()

    def issue(self):
        self.issued.append(os.urandom(4).hex())
        key = self.issued[-1]
        store.users[key] = (SECRET, f"session-{key}")
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=self.lifetime_s)
        return {"AccessKeyId": key, "SecretAccessKey": SECRET, "Token": f"session-{key}",
                "Expiration": expiry.isoformat()}

    def respond(self, request, body):
        what, headers = (request.command, request.path), request.headers
        form = dict(urllib.parse.parse_qsl(body.decode()))
        has_session = headers["X-aws-ec2-metadata-token"] == self.token
        if self.status != 200:
            return error(self.status, "Unwell")
        if what == ("POST", "/") and (ROLE, self.token, "AssumeRoleWithWebIdentity") == (
                form["RoleArn"], form["WebIdentityToken"], form["Action"]):
            keys = self.issue()
            keys["SessionToken"] = keys.pop("Token")
            fields = "".join(f"<{k}>{v}</{k}>" for k, v in keys.items())
            return 200, {}, f"<Credentials>{fields}</Credentials>".encode()
        if what == ("PUT", "/latest/api/token") and headers["X-aws-ec2-metadata-token-ttl-seconds"]:
            return 200, {}, self.token.encode()
        if what == ("GET", ROLES) and has_session:
            return 200, {}, b"broker\n"
        if (what == ("GET", ROLES + "broker") and has_session
                or what == ("GET", "/keys") and headers["Authorization"] == self.token):
            return 200, {}, json.dumps(self.issue()).encode()
        return error(403, "InvalidIdentityToken")


def save_token(token):
    with open("token", "w", encoding="utf-8") as f:
        f.write(token + "\n")


def connect(*settings, **variables):
    return Client(*s3_settings(store.endpoint), "request.timeout.ms=1000", *settings, env={
        "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "",
        "AWS_ENDPOINT_URL_STS": issuer.endpoint,
        "AWS_EC2_METADATA_SERVICE_ENDPOINT": issuer.endpoint + "/"} | variables)


def check(*settings, **variables):
    issuer.issued, issuer.status, issuer.lifetime_s = [], 503, 3600
    with connect(*settings, **variables) as client:
        client.fails("EHOSTUNREACH", r"gave no credentials \(HTTP 503 Unwell\)")
        issuer.status = 403
        client.fails("EACCES", "gave no credentials")
        issuer.status = 200
        client.keys()
        client.keys()
        assert_eq(1, len(issuer.issued), "valid keys are cached")

        # The store rejects the keys, and the token has been rotated since.
        issuer.token, issuer.lifetime_s = os.urandom(4).hex(), 1
        save_token(issuer.token)
        store.users[issuer.issued[0]] = (SECRET, "another")
        client.keys()
        issuer.lifetime_s = 3600
        wait_until(lambda: not client.keys() and len(issuer.issued) == 3, 20, "they are renewed")

        # Keys that have not expired outlast an outage of the issuer.
        issuer.status = 503
        store.users[issuer.issued[-1]] = (SECRET, "another")
        client.fails("EACCES", "expired")
        store.users[issuer.issued[-1]] = (SECRET, "session-" + issuer.issued[-1])
        client.keys()


Handler.do_POST = Handler.serve
with S3Server() as store, Issuer() as issuer:
    save_token(issuer.token)
    with connect() as unset:
        unset.fails("EACCES", "no credentials")
    with connect(AWS_CONTAINER_CREDENTIALS_FULL_URI=f"http://127.0.0.1:1@{issuer.endpoint[7:]}/"
                 ) as unsafe:
        unsafe.fails("EACCES", "must use HTTPS")
    assert_eq(0, issuer.connections)
    check(AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=f"{CASE_DIR}/token")
    check(AWS_CONTAINER_CREDENTIALS_FULL_URI=issuer.endpoint + "/keys",
          AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=f"{CASE_DIR}/token")
    check("remote.storage.instance.metadata=true")
