// Rates and quantiles of the whole cluster, from the counters of its nodes. This module does not touch the page.

export const historyMS = 5 * 60e3;
// Quantiles and errors cover this much time, because a few seconds hold too few requests for a p99.9.
export const windowMS = 15e3;
const shortestMS = 900; // a rate over less time is mostly noise

// These codes are ordinary answers of a healthy store.
export const ordinary = new Set(["key_not_found", "siblings", "precondition_failed"]);

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

// quantile returns the time below which the share q of a histogram lies, or undefined if it is empty.
export function quantile(counts, bounds, q) {
  let rank = q * sum(counts);
  for (const [i, n] of counts.entries()) {
    if (n > 0 && rank <= n) {
      const low = bounds[i - 1] ?? 0;
      return low + ((bounds[i] - low) * rank) / n;
    }
    rank -= n;
  }
  return undefined;
}

export class Traffic {
  // One point for each overview after the first: {at, seconds, rate, failed, byNode, counts, codes, p50, p99, p999}.
  points = [];
  #before = new Map(); // the last activity of each process
  #at;

  // add takes an overview that arrived at the given time. It subtracts node by node, so a node that was
  // silent or has restarted is left out once instead of causing a spike.
  add(overview, at) {
    if (at >= this.#at && at < this.#at + shortestMS) return;
    const bounds = overview.latency_bounds_us;
    const point = { at, seconds: (at - this.#at) / 1000, rate: 0, failed: 0, byNode: new Map(), counts: bounds.map(() => 0), codes: new Map() };
    const current = new Map();
    for (const node of overview.cluster.nodes) {
      const process = `${node.sid} ${node.boot}`;
      const [before, now] = [this.#before.get(process), overview.activity[node.sid]];
      current.set(process, now);
      if (before && now && now.uptime_ms > before.uptime_ms && sum(now.latency) >= sum(before.latency)) addNode(point, node.sid, before, now);
    }
    this.#before = current;
    this.#at = at;
    this.points = this.points.filter((p) => p.at > at - historyMS);
    if (point.byNode.size === 0) return;
    this.points.push(point);
    const recent = this.recent();
    const merged = bounds.map((_, i) => sum(recent.map((p) => p.counts[i])));
    [point.p50, point.p99, point.p999] = [0.5, 0.99, 0.999].map((q) => quantile(merged, bounds, q));
  }

  // pause forgets the counters, so that no point averages over a time in which nobody looked.
  pause() {
    this.#before.clear();
  }

  // latest is the point of the last overview, if that had one.
  get latest() {
    return this.points.findLast((p) => p.at === this.#at);
  }

  recent() {
    return this.points.filter((p) => p.at > this.points.at(-1).at - windowMS);
  }

  // codes returns {code, rate, total} for each error code in the history: its recent rate, and its count.
  codes() {
    const recent = this.recent();
    const of = (points, code) => sum(points.map((p) => p.codes.get(code) ?? 0));
    return [...new Set(this.points.flatMap((p) => [...p.codes.keys()]))]
      .map((code) => ({ code, rate: of(recent, code) / sum(recent.map((p) => p.seconds)), total: of(this.points, code) }))
      .sort((a, b) => ordinary.has(a.code) - ordinary.has(b.code) || b.total - a.total);
  }
}

function addNode(point, sid, before, now) {
  const seconds = (now.uptime_ms - before.uptime_ms) / 1000;
  const counts = now.latency.map((n, i) => n - (before.latency[i] ?? 0));
  counts.forEach((n, i) => (point.counts[i] += n));
  point.byNode.set(sid, sum(counts) / seconds);
  point.rate += sum(counts) / seconds;
  for (const [code, total] of Object.entries(now.codes ?? {})) {
    const n = total - (before.codes?.[code] ?? 0);
    if (n > 0) point.codes.set(code, (point.codes.get(code) ?? 0) + n);
    if (!ordinary.has(code)) point.failed += n / seconds;
  }
}
