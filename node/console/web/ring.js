// The ring: partitions run clockwise, and each node has a circular track that is filled where it holds one.
// Position tells the nodes apart, so colour is free to show their state.

import { $, h, show, svg } from "./dom.js";
import * as format from "./format.js";
import { levelOf, serves } from "./nodes.js";

const centre = 220, outer = 196, inner = 84, sweep = 1.75 * Math.PI;
const labelledFrom = 11; // the width of a track that can have its node's name

// The kinds of endangered partitions, worst last. They stand out from the rim, further if they are worse.
const dangers = [
  { list: "degraded", text: "short of a replica", level: "warn", size: 7 },
  { list: "inactive", text: "without a primary", level: "bad", size: 12 },
  { list: "below_quorum", text: "below quorum", level: "bad", size: 18 },
  { list: "lost", text: "without any replica", level: "bad", size: 18 },
];

let view; // {cluster, layout}
let chosen; // a partition, or undefined
let drawn; // identifies what the tracks show

const total = () => view.cluster.partitions.total;

function point(radius, partition) {
  const angle = (partition / total()) * sweep;
  return `${(centre + radius * Math.sin(angle)).toFixed(2)} ${(centre - radius * Math.cos(angle)).toFixed(2)}`;
}

function arc(radius, from, to) {
  const large = ((to - from) / total()) * sweep > Math.PI;
  return `M${point(radius, from)}A${radius} ${radius} 0 ${Number(large)} 1 ${point(radius, to)}`;
}

// band draws a sorted list of partitions as one path, so that the number of elements depends only on the nodes.
// No run is narrower than the share least of the ring.
function band(kind, radius, width, partitions = [], least = 0) {
  let d = "";
  for (let i = 0, from = 0; i < partitions.length; i++) {
    if (partitions[i + 1] === partitions[i] + 1) continue;
    d += arc(radius, partitions[from], Math.max(partitions[i] + 1, partitions[from] + least * total()));
    from = i + 1;
  }
  return d && svg("path", { class: kind, d, "stroke-width": width.toFixed(2) });
}

function track(node, i, all) {
  const step = Math.min(24, (outer - inner) / all.length);
  const [radius, width] = [Number((outer - (i + 0.5) * step).toFixed(2)), step * 0.8];
  const held = view.layout.stores[node.sid] ?? {};
  const name = node.name.length > 8 ? `…${node.name.slice(-7)}` : node.name;
  const thin = step < labelledFrom;
  return svg("g", { class: `track ${serves(node) ? levelOf(node) : "bad"} ${thin ? "thin" : ""}`, "data-node": node.name },
    svg("path", { class: "empty", d: arc(radius, 0, total()), "stroke-width": width.toFixed(2) }),
    band("full", radius, width, held.full),
    band("primary", radius, width, held.primary),
    band("building", radius, width * 0.4, held.building),
    (!thin || node === all.find((n) => !serves(n))) && svg("text", { x: centre - 6, y: centre - radius, dy: 4.5, "text-anchor": "end" }, name));
}

function picture() {
  const { partitions, nodes } = view.cluster;
  return svg("svg", { viewBox: "0 0 440 440", "aria-hidden": "true" },
    nodes.map(track),
    svg("path", { class: "rim", d: arc(outer + 4, 0, total()) }),
    dangers.map((d) => band(`danger ${d.level} ${d.list}`, outer + 4 + d.size / 2, d.size, view.layout[d.list], 1 / 1024)),
    svg("text", { class: "total", x: centre, y: centre + 2 }, format.count(partitions.ok)),
    svg("text", { class: "caption", x: centre, y: centre + 24 }, `of ${format.plural(total(), "partition")}`),
    svg("text", { class: "caption", x: centre, y: centre + 41 }, "fully replicated"),
    svg("path", { id: "needle" }));
}

function legend() {
  const stores = Object.values(view.layout.stores);
  const item = (kind, text) => h("li", {}, h(`span.swatch.${kind}`), text);
  return [
    item("full", "replica"),
    stores.some((s) => s.primary) && item("primary", "primary"),
    stores.some((s) => s.building) && item("building", "building"),
    !view.cluster.nodes.every(serves) && item("bad", "not serving"),
    dangers.map((d) => view.layout[d.list] && item(`danger.${d.level}`, `${format.count(view.layout[d.list].length)} ${d.text}`)),
  ];
}

function describe(p) {
  const owners = view.cluster.nodes.flatMap((node) => {
    const has = (list) => view.layout.stores[node.sid]?.[list]?.includes(p);
    const notes = [has("primary") && "primary", has("building") && "building", !serves(node) && node.state].filter(Boolean);
    return has("full") || has("building") || has("primary") ? node.name + (notes.length ? ` (${notes.join(", ")})` : "") : [];
  });
  const danger = dangers.findLast((d) => view.layout[d.list]?.includes(p));
  return `Partition ${p}: ${owners.join(", ")}${danger ? `; ${danger.text}` : ""}`;
}

function choose(p) {
  if (!view?.layout) return;
  chosen = p === undefined ? p : Math.max(0, Math.min(total() - 1, p));
  const text = chosen === undefined ? "Point at a partition, or use the arrow keys." : describe(chosen);
  show($("partition"), h(chosen === undefined ? "span.muted" : "span", {}, text));
  $("needle").setAttribute("d", chosen === undefined ? "" : `M${point(inner - 4, chosen + 0.5)}L${point(outer + 22, chosen + 0.5)}`);
  for (const [name, value] of Object.entries({ valuemax: total() - 1, valuenow: chosen ?? 0, valuetext: text })) $("ring").setAttribute(`aria-${name}`, value);
}

export function showRing(cluster, layout) {
  view = { cluster, layout };
  if (!layout) {
    drawn = undefined;
    show($("ring-legend"));
    return show($("ring"), h("p.muted", {}, "There is no ring yet."));
  }
  const state = layout.tag + cluster.nodes.map(levelOf);
  if (state === drawn) return;
  drawn = state;
  show($("ring"), picture());
  show($("ring-legend"), legend());
  choose(chosen);
}

// highlight fades the tracks of all other nodes, or of none if name is undefined.
export function highlight(name) {
  for (const g of $("ring").querySelectorAll(".track")) g.classList.toggle("faded", name !== undefined && g.dataset.node !== name);
}

function onPointer(event) {
  if (!view?.layout) return;
  const box = $("ring").getBoundingClientRect();
  const angle = Math.atan2(event.clientX - box.left - box.width / 2, box.top + box.height / 2 - event.clientY);
  const share = ((angle + 2 * Math.PI) % (2 * Math.PI)) / sweep;
  choose(share < 1 ? Math.floor(share * total()) : undefined);
}

function onKey(event) {
  const step = { ArrowRight: 1, ArrowUp: 1, ArrowLeft: -1, ArrowDown: -1, PageUp: 16, PageDown: -16, Home: -Infinity, End: Infinity }[event.key];
  if (event.key === "Escape") choose(undefined);
  if (step === undefined) return;
  event.preventDefault();
  choose((chosen ?? -1) + step);
}

export function startRing() {
  $("ring").addEventListener("pointermove", onPointer);
  $("ring").addEventListener("pointerdown", onPointer);
  $("ring").addEventListener("pointerleave", (event) => event.pointerType === "mouse" && choose(undefined));
  $("ring").addEventListener("keydown", onKey);
}
