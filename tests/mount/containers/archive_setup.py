#!/usr/bin/env python3
# flags: long=archive
# On a distribution without apt, `make setup` names the packages and the archive.
from roots import *

enter_namespaces()
root = Root("busybox")
shutil.copy(os.environ["SOURCE"] + "/packaging/tools/setup", root.path)
said = root.output("/setup", "build")
assert re.search(r"(?s)needs Debian 12 .* libfuse3-dev.* use the archive", said), said
