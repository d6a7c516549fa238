#!/usr/bin/env python3
# flags: thin
# A recursive delete of the mount deletes no schema, but one of a subject does.
from t import *

SUBJECT = MNT + "/schemas/s"

with Broker():
    os.mkdir(SUBJECT)
    os.mkdir(MNT + "/schemas/empty")
    run(f"cd '{SUBJECT}'; echo '{{\"type\":\"object\"}}' > 1; echo compatibility=full > config")
    before = read("../cluster/schemas")
    for command in ("rm -rf mnt", "rm -rf mnt/*", "find mnt -delete",
                    "python3 -c 'import shutil; shutil.rmtree(\"mnt\", True)'"):
        run(command, status=None, cwd=CASE_DIR)
        assert_eq(before, read("../cluster/schemas"), command)
        assert b"compatibility=full" in read("../schemas/s/config"), command
        assert os.path.isdir(MNT + "/schemas/empty"), command
    assert_errors_line(" EPERM .* schemas/s/1: .*rm -r")
    run("rm", "-r", SUBJECT)
    assert not os.path.exists(SUBJECT)
