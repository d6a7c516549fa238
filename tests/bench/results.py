"""The rows of the benchmark, their targets, and the reports of their results."""
import statistics

TOLERANCE = 0.1  # a result may miss its target by this share without failing the run
OK, CLOSE, MISSED, NO_RESULT, NO_CLAIM = "ok", "close", "MISSED", "NO RESULT", "no claim"
# Against one of these references, topicfs runs with sync=false, except in the groups that measure
# what its syncs cost.
UNSYNCED_REFERENCES = {"forward", "empty", "native", "Kafka", "MM2", "beanstalkd"}
SYNCED_GROUPS = {"defaults", "flush", "fsync", "load"}


class Metric:
    """One line of the report: a figure of the arm `over`, and its ratio to the arm `under`.

    It has at most one target. `least` and `most` bound the ratio, and `floor` and `limit` bound the
    figure. `is_starved` marks a reference whose three JVMs compete for the cores."""

    def __init__(self, title, metric, unit, over="topicfs", under="forward", least=None, most=None,
                 limit=None, floor=None, is_starved=False):
        self.title, self.metric, self.unit = title, metric, unit
        self.over, self.under, self.is_starved = over, under, is_starved
        bounds = {"least": least, "most": most, "limit": limit, "floor": floor}
        self.target = {name: bound for name, bound in bounds.items() if bound is not None}


class Samples:
    """The results of one arm of a row. A round that has failed has None."""

    def __init__(self):
        self.runs, self.why = [], None

    def good(self):
        return [run for run in self.runs if run]


class Row:
    """A benchmark. `arms` maps the name of each side to a function that makes one run. The row is
    in the default set if one of its metrics has a target."""

    def __init__(self, key, group, arms, metrics, rounds=None, is_reported=False):
        self.key, self.group, self.arms, self.metrics = key, group, arms, metrics
        self.rounds, self.seconds = rounds, 0
        self.samples = {name: Samples() for name in arms}
        self.is_default = is_reported or any(metric.target for metric in metrics)
        self.opts_out = group not in SYNCED_GROUPS and bool(UNSYNCED_REFERENCES & arms.keys())


def percentile(hist, share):
    """Takes [[ns, count], ...]. Returns None unless 100 events are beyond the percentile."""
    count = sum(n for _, n in hist)
    if count * min(share, 1 - share) < 100:
        return None
    left = count * share
    for ns, n in sorted(hist):
        left -= n
        if left <= 0:
            return ns
    return None


def metric_of(run, metric):
    if metric == "rate":
        return run["ops"] / run["seconds"]
    if metric == "bytes":
        return run["bytes"] / run["seconds"]
    if metric in ("p50", "p99"):
        return percentile(run["hist"], int(metric[1:]) / 100)
    if metric == "median":
        times = sorted(ns for ns, n in run["hist"] for _ in range(n))
        return statistics.median(times) if times else None
    return run.get(metric)


def pooled(samples, metric):
    if metric not in ("p50", "p99"):
        return None
    return percentile([each for run in samples.good() for each in run["hist"]],
                      int(metric[1:]) / 100)


def absolute(samples, metric):
    values = [metric_of(run, metric) for run in samples.good()]
    if not values:
        return None
    return pooled(samples, metric) if None in values else statistics.median(values)


def median_round(over, under, metric, target=()):
    """Returns both figures of the round with the median ratio, or with the median figure if the
    target bounds that. Of two middle rounds, it takes the one that is worse for the target. If a
    run has too few events for a percentile, all rounds are pooled. Returns None without a ratio."""
    pairs = [(metric_of(a, metric), metric_of(b, metric))
             for a, b in zip(over.runs, under.runs) if a and b]
    if not pairs or not all(a is not None and b for a, b in pairs):
        pair = pooled(over, metric), pooled(under, metric)
        return pair if all(pair) else None
    is_absolute = "limit" in target or "floor" in target
    pairs.sort(key=lambda pair: pair[0] if is_absolute else pair[0] / pair[1],
               reverse="least" in target or "floor" in target)
    return pairs[len(pairs) // 2]


def ratio(over, under, metric):
    pair = median_round(over, under, metric)
    return pair[0] / pair[1] if pair else None


def verdict(target, value, quotient):
    for name, bound in target.items():
        got = quotient if name in ("least", "most") else value
        if got is None:
            return NO_RESULT
        shortfall = bound - got if name in ("least", "floor") else got - bound
        return OK if shortfall <= 0 else CLOSE if shortfall <= TOLERANCE * bound else MISSED
    return ""


def result_of(row, metric, is_fuse_slow):
    over, under = row.samples[metric.over], row.samples.get(metric.under)
    pair = median_round(over, under, metric.metric, metric.target) if under else None
    value, reference = pair or (absolute(over, metric.metric),
                                absolute(under, metric.metric) if under else None)
    quotient = value / reference if pair else None
    judged = verdict(metric.target, value, quotient)
    if metric.target and over.why:
        judged = NO_RESULT  # the remaining rounds must not hide a crash
    elif is_fuse_slow and metric.under == "forward" and metric.target.keys() & {"least", "most"}:
        judged = NO_CLAIM
    return {"row": row.key, "title": metric.title, "unit": metric.unit, "value": value,
            "under": metric.under if under else None, "ratio": quotient,
            "reference": reference,
            "figures": {name: [metric_of(run, metric.metric) for run in samples.good()]
                        for name, samples in row.samples.items()},
            "target": metric.target, "verdict": judged, "is_starved": metric.is_starved,
            "opts_out": row.opts_out, "seconds": row.seconds}


def results_of(rows, is_fuse_slow):
    """Returns the result of each metric, by the key that tests/bench/tables uses."""
    results = {}
    for row in rows:
        for metric in row.metrics:
            side = "" if metric.over == "topicfs" else metric.over + " "
            key = f"{row.key} {side}{metric.metric}/{metric.under}"
            while key in results:  # a figure can have a target for itself and one for its ratio
                key += "+"
            results[key] = result_of(row, metric, is_fuse_slow)
    return results


def figure(value, unit):
    if value is None:
        return "-"
    if unit == "/s":
        return f"{value / 1e3:.1f} k/s" if value >= 9999.5 else f"{value:.0f} /s"
    if unit in ("MB", "MB/s"):
        return f"{value / 1e6:.1f} {unit}"
    if unit in ("ns", "us"):
        return f"{value / 1e3:.2f} us" if value < 1e6 else f"{value / 1e6:.2f} ms"
    if unit == "KiB":
        return f"{value:.0f} KiB"
    return f"{value:.3g}" if value < 1000 else f"{value:.0f}"


def cells_of(result):
    target = "".join((">= " if name in ("least", "floor") else "<= ") +
                     (f"{bound:g}" if name in ("least", "most") else figure(bound, result["unit"]))
                     for name, bound in result["target"].items())
    reference = quotient = ""
    if result["under"]:
        mark = " (starved)" if result["is_starved"] else ""
        reference = f"{result['under']}{mark} {figure(result['reference'], result['unit'])}"
        quotient = "-" if result["ratio"] is None else f"{result['ratio']:.2f}"
    return [result["row"], result["title"] + " (sync=false)" * result["opts_out"],
            figure(result["value"], result["unit"]), reference, quotient, target,
            result["verdict"], f"{result['seconds']:.0f} s"]


def table(results):
    lines, previous = [["row", "", "topicfs", "reference", "ratio", "target", "", "took"]], None
    for result in results:
        lines.append(cells_of(result))
        if result["row"] == previous:
            lines[-1][0] = lines[-1][-1] = ""
        previous = result["row"]
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join("  ".join(cell.ljust(width) if i < 2 else cell.rjust(width)
                               for i, (cell, width) in enumerate(zip(line, widths))).rstrip()
                     for line in lines)


def report(results, notes):
    """Prints all results, and then those that fail the run. Returns the exit status."""
    print(f"\n{table(results)}\n")
    for note in notes:
        print("- " + note)
    verdicts = [result["verdict"] for result in results if result["target"]]
    failed = [result for result in results if result["verdict"] in (MISSED, NO_RESULT)]
    print(f"\nOf {len(verdicts)} targets, {verdicts.count(OK)} hold, {verdicts.count(CLOSE)} are "
          f"within a tenth, and {len(failed)} fail.")
    if failed:
        print(table(failed))
    return 1 if failed else 0
