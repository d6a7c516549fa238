#!/usr/bin/env python3
# cluster/users adds, changes and removes users atomically. No secret or hash appears in a listing,
# in errors, in the log or in a dump, and no secret is stored.
import hashlib
import pwd

from t import *
from logins import list_users, write_users

if os.geteuid():
    skip("needs root")
SECRET = "s3cr3t-0123456789"
NOBODY = pwd.getpwnam("nobody")
ALL = "credentials=SCRAM-SHA-256,SCRAM-SHA-512,token,token.ci"


def as_user(uid, call, *args):
    def switch():
        os.setgroups([])
        os.setresgid(uid, uid, uid)
        os.setresuid(uid, uid, uid)
        return call(*args)
    with Child(switch) as child:
        return child.result()


def check_changes():
    write_users(f"\ufeff# a comment\r\n\r\nanna uid=1001 groups=2001,2000 password={SECRET}\r\n"
                f"anna token={SECRET}a token.ci={SECRET}b\nalice@example.com\nnobody")
    listed = ["alice@example.com uid=2000000000 gid=2000000000 groups= credentials=",
              f"anna uid=1001 gid=1001 groups=2000,2001 {ALL}",
              f"nobody uid={NOBODY.pw_uid} gid={NOBODY.pw_gid} groups= credentials="]
    assert_eq(listed, list_users())
    write_users("\n".join(listed))
    assert_eq(listed, list_users())
    for line, left in (("remove anna token.ci", "SCRAM-SHA-256,SCRAM-SHA-512,token"),
                       ("remove anna SCRAM-SHA-256", "SCRAM-SHA-512,token"),
                       ("anna credentials=password", "SCRAM-SHA-512"),
                       ("remove anna password", "")):
        write_users(line)
        assert_eq(f"anna uid=1001 gid=1001 groups=2000,2001 credentials={left}", list_users()[1])
    write_users(f"remove alice@example.com\nremove nobody\nanna token={SECRET}")


def check_rejections():
    before = list_users()
    for name, line in (
            ("EINVAL", f"password={SECRET}"), ("EINVAL", f"bob {SECRET}"),
            ("EINVAL", f"bob {SECRET}=x"), ("EINVAL", f"bob uid={SECRET}"),
            ("EINVAL", f'bob password="{SECRET}'), ("EINVAL", f"bob password=a {SECRET}"),
            ("EINVAL", f"remove anna token={SECRET}"), ("EINVAL", "bob token=short"),
            ("EINVAL", "123"), ("EINVAL", "*"), ("EINVAL", "bob uid=4294967295"),
            ("EEXIST", "bob uid=1001"), ("EEXIST", f"bob token={SECRET}"),
            ("ENOENT", "remove bob"), ("ENOENT", "remove anna token.ci"),
            ("EMSGSIZE", "\n".join(f"u{i} password={SECRET}" for i in range(17)))):
        assert_errno(name, write_users, "carl\n" + line)
    assert_eq(before, list_users())
    assert_errors_line("line 2: word 2: unknown key")
    assert_errors_line("uid 1001 already belongs to user anna")


def check_permissions():
    assert_errno("EACCES", as_user, 1001, list_users)
    assert_errno("EACCES", as_user, 1001, write_users, "bob")
    run("tee", MNT + "/cluster/acls", stdin=b"allow User:1001 all cluster\n")
    write_users("admin uid=0")
    as_user(1001, write_users, "bob uid=1002")
    for line in ("root", "bob uid=0", f"admin token={SECRET}c", "remove admin"):
        assert_errno("EPERM", as_user, 1001, write_users, line)
    assert_errno("EACCES", as_user, 1001, os.open, MNT + "/cluster/verifiers", os.O_RDONLY)


os.chmod(CASE_DIR, 0o755)
with Broker() as broker:
    check_changes()
    check_rejections()
    check_permissions()
    shown = "\n".join(errors_lines() + list_users())
    users = list_users()
    broker.restart()
    assert_eq(users, list_users())
    write_users("dora")
    assert_eq("dora uid=2000000001", list_users()[-1][:19])

shown += run(TOPICFS, "dump", DATA, cwd=CASE_DIR).decode()
assert "anna set=token.ci" in shown, shown
with open(LOG, encoding="utf-8") as log:
    shown += log.read()
assert "s3cr3t" not in shown and hashlib.sha256(SECRET.encode()).hexdigest()[:12] not in shown
run("grep", "-rq", "s3cr3t", DATA + "/__cluster_metadata-0", status=1, cwd=CASE_DIR)
