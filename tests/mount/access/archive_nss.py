#!/usr/bin/env python3
# A broker in the archive's directory layout warns about an NSS module that cannot be loaded.
import shutil

from t import *

if os.geteuid():
    skip("only root can replace nsswitch.conf")
os.chdir(CASE_DIR)
os.makedirs("lib/bundled")
shutil.copy(TOPICFS, "lib/bundled/topicfs")
for name, code in (("broken", b"extern int missing; int f(void) { return missing; }"),
                   ("working", b"int f(void) { return 0; }")):
    run("gcc", "-shared", "-fPIC", "-xc", "-", "-o", f"lib/libnss_{name}.so.2", stdin=code, cwd=".")
with open("nsswitch.conf", "w", encoding="utf-8") as f:
    f.write("passwd: files\ngroup: files absent working broken\n")
START = 'mount --bind nsswitch.conf /etc/nsswitch.conf && exec ./lib/bundled/topicfs "$@"'
with Broker(env={"LD_LIBRARY_PATH": CASE_DIR + "/lib"}, under=("unshare", "-m", "sh", "-c", START)):
    pass
with open(LOG, encoding="utf-8") as log:
    assert_eq(["broken"], re.findall(r'ignoring "(.*?)" for group.* deny', log.read()))
