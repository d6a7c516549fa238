#!/usr/bin/env python3
# flags: slow
# Each mistake in the settings or credentials of an S3 store gives a message that names it, and
# never a secret. Credentials come from variables, files or a program, and can change.
import ssl

from buckets import *

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}


def fails(name, regex, *settings, **env):
    with Client(*s3_settings(server.endpoint), *settings, env=env) as c:
        c.fails(name, regex, flags="p")


def works(*settings, **env):
    with Client(*s3_settings(server.endpoint), *settings, env=env) as c:
        c.keys()


def save(name, text, encoding="utf-8-sig"):
    with open(f"{CASE_DIR}/{name}", "w", encoding=encoding, newline="\r\n") as f:
        f.write(text)


def issue(key, seconds):
    server.users[key] = SECRET, f"token-{key}"
    end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + seconds))
    save("issued", json.dumps({"Version": 1, "AccessKeyId": key, "SecretAccessKey": SECRET,
                               "SessionToken": f"token-{key}", "Expiration": end}))


with S3Server() as server, Proxy(server.port) as proxy:
    fails("ENXIO", "the bucket other does not exist", "remote.storage.url=s3://other")
    fails("ENXIO", "in the region us-east-1, not eu-west-1", AWS_REGION="eu-west-1")
    fails("EHOSTUNREACH", "127.0.0.1.*connect", "remote.storage.endpoint=")
    fails("ENXIO", "AWS_ENDPOINT_URL is invalid", "remote.storage.endpoint=",
          AWS_ENDPOINT_URL="127.0.0.1:1")
    works("remote.storage.endpoint=", AWS_ENDPOINT_URL=server.endpoint)
    fails("EACCES", "does not know the access key", AWS_ACCESS_KEY_ID="other")
    fails("EACCES", "secret access key is wrong", AWS_SECRET_ACCESS_KEY=SECRET + "4")
    fails("EACCES", "secret access key is missing", AWS_SECRET_ACCESS_KEY="")
    fails("EACCES", "session token is invalid", AWS_SESSION_TOKEN="old")
    server.skew_s = 3600
    fails("EACCES", "clock differs")
    server.skew_s = 0

    with Client(*s3_settings(proxy.endpoint), "request.timeout.ms=1") as client:
        for op, method, status in ((PUT, "PUT", 200), (GET, "GET", 404), (GET, "GET", 200),
                                   (LIST, "GET", 200), (DELETE, "DELETE", 404)):
            proxy.inject(method, (status, {}, b"<html>Welcome</html>"))
            client.fails("ENXIO", "does not respond like an S3 server", op, "k")
        proxy.inject("PUT", error(403, "AccessDenied", f"<Message>{SECRET}</Message>"))
        client.fails("EACCES", "access denied for s3:PutObject", PUT, "k")
        proxy.inject("PUT", error(507, "Full", "<Message>two\nlines</Message>"))
        client.fails("ENOSPC", r"two\?lines", PUT, "k")
        proxy.inject("GET", "stall")
        client.fails("EHOSTUNREACH", "no response from", GET, "k")
        proxy.release()

    with Client(*s3_settings(server.endpoint), env=NO_KEYS | {"AWS_PROFILE": "p"}) as client:
        client.fails("EACCES", "no credentials.*profile p in")
        text = ("[default]\naws_access_key_id=no\n\n[p]\n# comment\n"
                f"aws_access_key_id = {KEY}\naws_secret_access_key = {SECRET} \n")
        save("credentials", text, "utf-16")
        client.fails("EACCES", "use UTF-8")
        save("credentials", text)
        client.keys()
        save("credentials", text.replace(KEY, "gone"))
        client.fails("EACCES", "access key ID; check the profile p")
        save("credentials", "")
        save("aws-config", f"[profile p]\ncredential_process = cat '{CASE_DIR}/issued'\n")
        client.fails("EACCES", "credential_process cat exited with status 1")
        save("issued", SECRET)
        client.fails("EACCES", "not a JSON object")
        issue("expired", -1)
        client.keys()
        issue("fresh", 3600)
        client.keys()
        issue("next", 3600)
        del server.users["expired"], server.users["next"]
        client.keys()
        client.call(DELETE, "k")
        assert_eq((1, 0, 0), client.counts(DELETE), "valid keys are cached")
        issue("next", 3600)
        del server.users["fresh"]
        client.call(DELETE, "k")
        assert_eq((3, 1, 0), client.counts(DELETE), "rejected keys are renewed")

run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert "
    "-subj /CN=s3 -addext subjectAltName=IP:127.0.0.1", cwd=CASE_DIR)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(f"{CASE_DIR}/cert", f"{CASE_DIR}/key")
with S3Server(tls) as server:
    fails("ENXIO", "cannot verify the certificate")
    fails("ENXIO", "cannot load the CA", f"remote.storage.ca.file={CASE_DIR}/key")
    works(f"remote.storage.ca.file={CASE_DIR}/cert")
