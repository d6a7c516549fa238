#!/usr/bin/env python3
# On a distribution without apt, `make setup` names the packages and lets the build continue.
from roots import *

enter_namespaces()
root = Root("busybox")
shutil.copy(os.environ["SOURCE"] + "/tools/setup", root.path)
for release, wanted in (('ID="rocky"\nID_LIKE="rhel centos fedora"', "dnf install .* fuse3-devel"),
                        ("ID=arch", "pacman -S .* liburing"),
                        ('ID="opensuse-leap"\nID_LIKE="suse opensuse"', "zypper install"),
                        ("ID=other", "the equivalents of .* libfuse3-dev")):
    root.write("/etc/os-release", release + "\n")
    said = root.output("/setup", "build")
    assert re.search(wanted, said), said
