"""Reads the mount's `metrics` file and checks that it is valid OpenMetrics text: every sample
belongs to a family that is declared once."""
import re

NAME = r"[a-zA-Z_:][a-zA-Z0-9_:]*"
SAMPLE = re.compile(rf'({NAME})(\{{(?:{NAME}="(?:[^"\\\n]|\\[\\"n])*",?)*\}})? '
                    r"(-?[0-9.]+(?:e[+-]?\d+)?|\+Inf|-Inf|NaN)")
# Only the OpenMetrics types that the older text format also has. The node exporter and telegraf
# drop a file that uses any other type.
SUFFIXES = {"counter": ("_total", "_created"), "gauge": ("",),
            "histogram": ("_bucket", "_count", "_sum")}


def check_histogram(name, values):
    count = name + "_count"
    for labels in [k.removeprefix(count) for k in values if k.startswith(count)]:
        prefix = name + "_bucket" + (labels[:-1] + "," if labels else "{") + 'le="'
        buckets = [(float(k[len(prefix):-2]), v) for k, v in values.items() if k.startswith(prefix)]
        assert buckets == sorted(buckets), name
        assert [v for _, v in buckets] == sorted(v for _, v in buckets), f"{name} is not cumulative"
        assert values[count + labels] == buckets[-1][1], name


def read_metrics(mnt):
    """Returns {sample with its labels: value} and {family: type}."""
    with open(mnt + "/metrics", encoding="utf-8") as f:
        text = f.read()
    assert text.endswith("\n# EOF\n") and text.count("# EOF") == 1, text[-100:]
    values, types, family = {}, {}, None
    for line in text.splitlines()[:-1]:
        if line.startswith("# "):
            _, what, name, rest = line.split(" ", 3)
            assert what in ("TYPE", "UNIT", "HELP"), line
            if name != family:
                assert name not in types, f"{name} is described twice"
                family = name
                types[name] = None
            if what == "TYPE":
                assert rest in SUFFIXES and types[name] is None, line
                types[name] = rest
            if what == "UNIT":
                assert name.endswith("_" + rest), line
            continue
        match = SAMPLE.fullmatch(line)
        assert match, line
        assert family and match[1] in [family + s for s in SUFFIXES[types[family]]], \
            f"{line} in {family}"
        assert match[1] + (match[2] or "") not in values, f"twice: {line}"
        values[match[1] + (match[2] or "")] = float(match[3])
    for name, kind in types.items():
        if kind == "histogram":
            check_histogram(name, values)
    return values, types
