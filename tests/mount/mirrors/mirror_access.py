#!/usr/bin/env python3
# A wrong address, certificate, password or permission gives one line in status, and the link
# continues once that is corrected. Only root may name files, and a new mirror is private.
import socket

from health import await_clear, await_problem
from clients import Kafka
from logins import make_certificates, set_logins, write_users
from quotas import as_user
from sites import *

ANNA = 1234


def wait_reason(regex):
    link.wait(lambda: len(re.findall(regex, link.read("status"))) == 1, f"one reason is {regex}")


def save_password(text):
    with open(CASE_DIR + "/password", "w", encoding="utf-8") as f:
        f.write(text + "\n")


def allow(rule):
    source.append("cluster/acls", rule.encode() + b"\n")


def check_login(gateway):
    wait_reason(r"state=failing .*refused\); check bootstrap.servers")
    link.fails("EHOSTUNREACH", "check bootstrap.servers", "check")
    link.configure(f"bootstrap.servers={gateway.address}")
    wait_reason("state=failing .*security.protocol")
    expect_log("the login failed")
    save_password("wrong password")
    link.configure("security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256",
                   "sasl.username=ann", f"sasl.password.file={CASE_DIR}/password")
    wait_reason("state=failing .*ssl.ca.location")
    link.configure(f"ssl.ca.location={CASE_DIR}/tls/ca.pem")
    wait_reason("state=failing .*sasl.password.file")
    assert_eq(1, link.metric("link_failing"))
    save_password("open sesame 123")


def check_certificates():
    ca = CASE_DIR + "/tls/ca.pem"
    run("sh", "-ec", "cp ca.pem good; openssl x509 -in good -signkey ca.key -days 5 >>ca.pem",
        cwd=CASE_DIR + "/tls")
    await_problem("authority-expiring", f"brokers/1/links/l:{ca}#2".replace(" ", "%20"),
                  mount=mirror.mnt)
    os.rename(CASE_DIR + "/tls/good", ca)
    await_clear("authority-expiring", mount=mirror.mnt)


def check_permissions():
    wait_reason("needs the ACL DescribeConfigs on the source's topic t")
    allow("deny User:ann describe topic t")
    wait_reason("state=running .*lacks the permission Describe")
    allow("remove deny User:ann describe topic t\nallow User:ann describe topic t")
    wait_reason("needs the ACL Read on the source's topic t")
    allow("allow User:ann read topic t")
    link.wait_copied(a, "t")
    link.wait_state("t", "mirroring")
    link.fails("EACCES", "needs the ACL Describe on the source's cluster", "import-acls")
    assert_eq(("running", ""), (link.head()["state"], link.head()["reason"]))


def check_local_users():
    def configure(line):
        as_user(ANNA, mirror.append, "links/l/config", line.encode() + b"\n")
    assert_errno("EACCES", as_user, ANNA, mirror.read, "topics/t/0")
    mirror.append("cluster/acls", b"allow User:%d alter cluster\nallow User:%d all topic t\n"
                  % (ANNA, ANNA))
    assert_eq(b"x\n", as_user(ANNA, mirror.read, "topics/t/0"))
    assert_errno("EROFS", as_user, ANNA, mirror.append, "topics/t/0", b"x\n")
    configure("byte.rate=1000000")
    for name in "sasl.password.file", "ssl.ca.location", "schema.registry.user.info.file":
        assert_errno("EACCES", configure, f"{name}={CASE_DIR}/other")
    # A file that root has named must not be sent to another address.
    for line in (f"bootstrap.servers={unused_address}", "security.protocol=SASL_PLAINTEXT",
                 "sasl.mechanism=PLAIN", f"schema.registry.url=http://{unused_address}"):
        assert_errno("EACCES", configure, line)


os.chmod(CASE_DIR, 0o755)
with Site("a", 1, gateways=False) as a, Site("b") as b, socket.socket() as unused:
    source, mirror = a.any, b.any
    set_logins("open", source.mnt)
    os.mkdir(source.path("topics/t"), 0o700)
    source.append("topics/t/0", b"x\n")
    write_users('ann password="open sesame 123"', source.mnt)
    unused.bind(("127.0.0.1", 0))
    unused_address = f"127.0.0.1:{unused.getsockname()[1]}"
    link = b.link(unused_address, "topics=t")
    with Kafka("--users", *make_certificates("ann"), mount=source.mnt) as kafka:
        check_login(kafka)
        check_permissions()
        check_certificates()
        if not os.geteuid():
            check_local_users()
