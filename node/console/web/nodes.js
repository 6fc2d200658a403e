// The table of nodes.

import { $, h, show, status, table } from "./dom.js";
import * as format from "./format.js";

export const serves = (node) => ["up", "building", "draining"].includes(node.state);

// A silent node has not answered in time, but gossip has not given it up yet.
export const silent = (node) => serves(node) && !node.version;

export const stateOf = (node) => (silent(node) ? "not answering" : node.state === "up" && node.behind_partitions ? "catching up" : node.state);

export function levelOf(node) {
  if (!serves(node)) return node.state === "starting" ? "warn" : "bad";
  return stateOf(node) === "up" ? "good" : "warn";
}

const rowsInSight = 8;
const buttons = { kill: "Kill", start: "Restart", pause: "Pause", resume: "Resume", isolate: "Cut off", heal: "Reconnect" };

function doing(node, control) {
  return [
    control && control.process !== "running" && control.process,
    control?.isolated && "cut off",
    node.down_since && `since\u00a0${format.clock(node.down_since)}`,
    node.hints > 0 && `holds ${format.plural(node.hints, "hint")}`,
    node.debt_keys > 0 && `repairs ${format.plural(node.debt_keys, "key")}`,
    node.reclaiming && "reclaims disk space",
    node.note,
  ].filter(Boolean).join(" · ");
}

function safeToStop(node, held, nodes) {
  if (!serves(node) || !held) return h("span.muted", {}, "–");
  if (!held.suffer && nodes.some((n) => n !== node && silent(n))) return [status("idle", "unknown"), h("small", {}, "a node is not answering")];
  if (held.safe) return status("good", "yes");
  const unsure = nodes.some((n) => n !== node && n.behind_partitions);
  return [status("warn", "no"), h("small", { title: held.why?.join("; ") }, held.suffer ? `${format.plural(held.suffer, "partition")} at stake` : unsure ? "another node is not in sync" : "Raft needs its vote")];
}

// showNodes draws the table. rates holds requests per second by store id; controls exist only in the demo.
export function showNodes(cluster, layout, rates, controls) {
  const row = (node) => {
    const held = layout?.stores[node.sid];
    const control = controls?.find((c) => c.name === node.name);
    const role = node.name === cluster.raft_leader ? "Raft leader" : node.voter && "voter";
    const button = (action) => h("button", { "data-action": action, "aria-label": `${buttons[action]} ${node.name}` }, buttons[action]);
    return [{ class: levelOf(node), "data-node": node.name },
      [h("span", { title: `${node.api} ${node.version}` }, node.name), h("small", {}, [node.zone, role].filter(Boolean).join(" · "))],
      [status(levelOf(node), stateOf(node)), h("small", {}, doing(node, control))],
      rates?.has(node.sid) ? format.rate(rates.get(node.sid)) : "–",
      [format.count(node.partitions), held?.primary && h("small", {}, `${format.count(held.primary.length)} primary`)],
      node.version ? [format.compact(node.keys), h("small", {}, format.bytes(node.disk_bytes ?? node.bytes))] : "–",
      safeToStop(node, held, cluster.nodes),
      ...(controls ? [h("div.buttons", {}, control?.actions.map(button))] : [])];
  };
  const columns = ["Node", "State.state", "Req/s.number", "Partitions.number", "Keys.number", "Safe to stop.safe", ...(controls ? ["Demo.controls"] : [])];
  const troubledFirst = cluster.nodes.length > rowsInSight && !controls; // buttons must not move
  const order = (node) => (troubledFirst ? ["bad", "warn", "good"].indexOf(levelOf(node)) : 0);
  const nodes = cluster.nodes.toSorted((a, b) => order(a) - order(b) || a.name.localeCompare(b.name, "en", { numeric: true }));
  show($("nodes"), table(columns, nodes.map(row)));
}
