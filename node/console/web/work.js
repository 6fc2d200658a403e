// The cards for background work and for the busiest keys.

import { $, h, show, status, table } from "./dom.js";
import * as format from "./format.js";
import { keyLink } from "./keys.js";

const backupQuietMS = 15e3; // after this long without a read, a backup has ended or stalled
const keysShown = 6;

// Nodes report what is left of a job, not what it began with. So progress counts from the most that this
// page has seen.
const peaks = new Map();

function progress(id, left) {
  peaks.set(id, left && Math.max(left, peaks.get(id) ?? 0));
  return left > 0 ? 1 - left / peaks.get(id) : undefined;
}

// job is a row. done is the share that is complete, or undefined while there is nothing to do.
function job(name, done, text, note) {
  return h("li", {}, h("b", {}, name),
    h(done === undefined ? "span.muted" : "span", {}, text, note && h("small", {}, note)),
    done !== undefined && h("progress", { value: done.toFixed(3), "aria-label": name }));
}

function operation(o) {
  const text = [`${format.plural(o.left, "replica")} left`, o.state === "paused" && "paused",
    o.waiting_for && `waiting for ${format.names(o.waiting_for)}`, o.bytes_left > 0 && format.bytes(o.bytes_left),
    o.eta_ms >= 1000 && `about ${format.duration(o.eta_ms)}`].filter(Boolean).join(" · ");
  const idle = o.node ? "drained" : "nothing to move";
  return job(o.node ? `Drain ${o.node}` : "Moves", progress(o.id, o.left), o.left ? text : idle, o.note);
}

// unheard qualifies a total to which some nodes have not contributed.
function unheard(nodes) {
  const names = nodes.filter((n) => !n.version && n.state !== "retired").map((n) => n.name);
  return names.length > 0 ? ` · no reply from ${format.names(names)}` : "";
}

function hints({ pending, bytes, dirty_partitions: dirty }, caveat) {
  return job("Hints", progress("hints", pending), (pending ? `${format.count(pending)} to deliver · ${format.bytes(bytes)}` : "none to deliver") + caveat,
    dirty > 0 && `${format.plural(dirty, "partition")} missed writes without hints, and will be compared in full`);
}

function backup({ activity, cluster }) {
  const [last] = Object.values(activity).flatMap((a) => a.backup ?? []).sort((a, b) => a.ago_ms - b.ago_ms);
  if (!last) return job("Backup", undefined, "none since the nodes started" + unheard(cluster.nodes));
  const where = `bucket ${last.bucket}, partition ${format.count(last.partition + 1)} of ${format.count(cluster.partitions.total)}`;
  if (last.ago_ms < backupQuietMS) return job("Backup", (last.partition + 1) / cluster.partitions.total, where);
  return job("Backup", undefined, `last read ${format.duration(last.ago_ms)} ago`, where);
}

export function showWork(overview, layout) {
  const debt = overview.cluster.repair.debt_keys;
  const caveat = unheard(overview.cluster.nodes);
  show($("work"), h("ul.jobs", {},
    layout?.operations.map(operation),
    job("Repair", progress("repair", debt), (debt ? `about ${format.plural(debt, "key")} to repair` : "no known differences") + caveat),
    hints(overview.cluster.hints, caveat),
    backup(overview),
    layout?.restores?.map((r) => job("Restore", progress(`restore ${r.bucket}`, r.left), `bucket ${r.bucket}, ${format.plural(r.left, "part")} left`))));
}

function hotRow(k) {
  const relief = Object.keys(k.relief).map((name) => name.replaceAll("_", " ")).join(", ");
  return [{},
    [keyLink(k.bucket, format.key64(k)), h("small", {}, k.bucket, k.stripe !== undefined && ` · stripe ${k.stripe}`)],
    [status(k.state === "hot" ? "warn" : "idle", k.state), h("small", {}, relief)],
    format.rate(k.reads.rate), format.rate(k.writes.rate),
    [h("meter", { value: k.share, "aria-hidden": "true" }), h("span", {}, `${format.count(100 * k.share)}%`)]];
}

// showHotKeys takes the response of /v1/hotkeys, or the problem of that call.
export function showHotKeys(hot, problem) {
  if (problem) return show($("hot"), h("p.muted", {}, problem.refused ? "This list shows keys of all buckets, so it needs a token with the verb admin." : problem.message));
  const silent = hot.nodes.filter((n) => !n.answered).map((n) => n.node);
  const caveat = silent.length > 0 && h("p.muted", {}, `No reply from ${format.names(silent)}.`);
  if (hot.keys.length === 0) return show($("hot"), h("p.muted", {}, "No key stands out."), caveat);
  show($("hot"), table(["Key", "State.state", "Reads/s.number", "Writes/s.number", "Share.number"], hot.keys.slice(0, keysShown).map(hotRow)), caveat,
    hot.advice.map((a) => h("p", {}, h("code", {}, a.command), h("small", {}, `${a.gain} ${a.price}`))));
}
