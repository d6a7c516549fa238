#!/usr/bin/env python3
# flags: timeout=600
# The cross-built package has arm64 programs that load with 64 KiB pages, depends on the arm64
# libraries, and lists the broker's settings.
import glob

from t import *


def text(*argv):
    return run(*argv, cwd=CASE_DIR, limit_s=500).decode()


text("make", "-s", "-C", os.environ["SOURCE"], "deb", "ARCH=arm64", f"DEBDIR={CASE_DIR}")
(package,) = glob.glob("topicfs_*_arm64.deb", root_dir=CASE_DIR)
assert_eq("arm64\n", text("dpkg-deb", "-f", package, "Architecture"))
depends = text("dpkg-deb", "-f", package, "Depends")
for library in "libc6", "libfuse3-3", "libisal2", "libjose0", "libcurl4", "libgnutls30":
    assert re.search(rf"(^| ){library} \(>= ", depends), (library, depends)
assert "cross" not in depends, depends

text("dpkg-deb", "-x", package, "root")
programs = ["root/usr/bin/topicfs", *glob.glob("root/usr/libexec/topicfs/*", root_dir=CASE_DIR)]
assert_eq(5, len(programs))
for program in programs:
    headers = text("readelf", "--file-header", "--program-headers", "--dynamic", "--wide", program)
    assert "AArch64" in headers and "sysroot" not in headers, headers
    assert_eq({"0x10000"}, set(re.findall(r"^ *LOAD .* (\S+)$", headers, re.M)), program)
assert "\n#num.partitions=1\n" in text("cat", "root/etc/topicfs/broker.conf")
