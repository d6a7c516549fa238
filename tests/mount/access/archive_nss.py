#!/usr/bin/env python3
# In the archive's layout, an NSS module that cannot be loaded causes a warning. Deny rules
# for its groups still apply: the gateway asks getent, or else treats the groups as unknown.
import ctypes
import shutil

from logins import set_logins
from t import *
from web import Web

CLONE_NEWNS = 0x20000
MODULE = b"""#include <stdlib.h>
extern unsigned team;
int _nss_broken_initgroups_dyn(const char *user, unsigned gid, long *cnt, long *cap, unsigned **v)
{
    *v = realloc(*v, ++*cap * sizeof(**v));
    (*v)[(*cnt)++] = team;
    return 1;
}"""


def write(path: str, text: str, mode: int) -> None:
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, mode)


def statuses(getent: str) -> list[int]:
    write("bin/getent", f"#!/bin/sh\n{getent}\n", 0o755)
    with Web("--data", DATA, "--tokens", CASE_DIR + "/tokens", mount=None,
             binary=CASE_DIR + "/bin/gateway") as web:
        return [web.another(token * 32).get(f"topics/{name}/messages").status
                for token, name in (("a", "team"), ("a", "other"), ("a", "open"), ("b", "team"))]


if os.geteuid() or ctypes.CDLL(None).unshare(CLONE_NEWNS):
    skip("only root can replace nsswitch.conf")
os.chdir(CASE_DIR)
for directory in "lib/bundled", "host", "bin":
    os.makedirs(directory)
for suffix in "", "-http":
    shutil.copy(TOPICFS + suffix, "lib/bundled/topicfs" + suffix)
for path, code in (("lib/libnss_broken", MODULE), ("lib/libnss_working", b"int unused;"),
                   ("host/libnss_broken", MODULE + b"unsigned team = 2000;")):
    run("gcc", "-shared", "-fPIC", "-Wl,-z,now", "-xc", "-", "-o", path + ".so.2", stdin=code,
        cwd=".")
write("nsswitch.conf", "passwd: files\ngroup: files absent working broken\n", 0o644)
write("tokens", f"{'a' * 32} nobody\n{'b' * 32} 1001:1001\n", 0o600)
write("bin/gateway", '#!/bin/sh\nshift\nPATH="$CASE_DIR/bin" LD_LIBRARY_PATH="$CASE_DIR/lib" '
      'exec "$CASE_DIR/lib/bundled/topicfs-http" "$@"\n', 0o755)
run("mount --make-rprivate / && mount --bind nsswitch.conf /etc/nsswitch.conf", cwd=".")
Broker.binary = CASE_DIR + "/lib/bundled/topicfs"
with Broker(env={"LD_LIBRARY_PATH": CASE_DIR + "/lib"}):
    set_logins("open")
    with open(LOG, encoding="utf-8") as log:
        assert_eq(["broken"], re.findall(r'ignoring "(.*?)" for group', log.read()))
    run("mkdir team other open")
    append("../cluster/acls", b"deny Group:2000 read topic team\n"
                              b"deny Group:2001 read topic other\n")
    assert_eq([403, 200, 200, 200],
              statuses(f'LD_LIBRARY_PATH="$CASE_DIR/host" exec {shutil.which("getent")} "$@"'))
    assert_eq([403, 403, 200, 200], statuses("exit 1"))
