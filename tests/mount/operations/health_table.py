#!/usr/bin/env python3
# Each condition of `health` has an entry in health.md, an alert rule, and a test that sees
# it appear and clear. A new broker has no problem.
import cases

from health import problems
from t import *

SOURCE = os.environ["SOURCE"]


def text_of(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


with Broker():
    levels = dict(re.findall(r'^topicfs_health_problems\{name="(.+)",level="(.+)"\} \d+$',
                             text_of(MNT + "/metrics"), re.M))
    # The disk of the machine that runs the test may be nearly full.
    assert_eq([], [p for p in problems() if p.name != "disk-used"])
assert levels

manual = text_of(SOURCE + "/docs/internals/health.md")
entries = re.findall(r"^\| `([a-z-]+)` \|", manual, re.M)
assert_eq(sorted(levels), sorted(entries), "the entries in health.md")

# A rule either selects the name, or is preceded by the comment "# health: NAME".
rules = text_of(SOURCE + "/examples/prometheus-alerts.yml")
alerts = re.findall(r'(?:# health: |topicfs_health_problems\{name=")([a-z-]+).*?severity: (\w+)',
                    rules, re.S)
assert_eq(set(), set(levels.items()) ^ set(alerts), "names and levels of the alert rules")

# Only the data of an older release has `logins-open`, so the golden cases count too.
tested = set()
for case in cases.find(SOURCE + "/tests/mount/") + cases.find(SOURCE + "/tests/golden"):
    code = text_of(case.file)
    tested |= (set(re.findall(r'await_problem\(\s*"([a-z-]+)"', code))
               & set(re.findall(r'await_clear\(\s*"([a-z-]+)"', code)))
assert_eq(set(), set(levels) ^ tested, "names that a case sees appear and clear")
