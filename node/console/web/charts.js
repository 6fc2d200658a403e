// The cards for requests, latency and errors.

import { $, h, show, status, svg } from "./dom.js";
import * as format from "./format.js";
import { historyMS, ordinary, windowMS } from "./traffic.js";

const height = 104, left = 48, top = 8, bottom = 20;
const codesShown = 6;

// A scale has ticks, and places a value between 0 and 1.
function linear(values) {
  const most = Math.max(1, ...values);
  const power = 10 ** Math.floor(Math.log10(most));
  const end = [1, 2, 3, 4, 6, 8, 10].map((m) => m * power).find((m) => m >= most);
  return { ticks: [0, end / 2, end], place: (v) => v / end, label: format.compact };
}

function logarithmic(values) {
  const logs = values.length ? values.map((v) => Math.log10(Math.max(10, v))) : [2, 4];
  const low = Math.floor(Math.min(...logs));
  const decades = Math.max(1, Math.ceil(Math.max(...logs)) - low);
  const ticks = Array.from({ length: decades + 1 }, (_, i) => 10 ** (low + i));
  return { ticks, place: (v) => Math.max(0, Math.log10(v) - low) / decades, label: format.latency };
}

// runs splits the points where a value or a point is missing.
function runs(points, field) {
  const all = [];
  points.forEach((p, i) => {
    const before = points[i - 1];
    if (p[field] === undefined) return;
    if (before?.[field] === undefined || p.at - before.at > 1500 * p.seconds) all.push([]);
    all.at(-1).push(p);
  });
  return all;
}

// chart draws some fields of the points over time. A single field is drawn as an area.
function chart(card, points, fields, makeScale) {
  const width = Math.max(200, card.clientWidth - 34);
  const scale = makeScale(points.flatMap((p) => fields.map((f) => p[f])).filter((v) => v !== undefined));
  const end = points.at(-1)?.at ?? 0;
  const span = [60e3, 120e3, historyMS].find((ms) => ms >= end - (points[0]?.at ?? 0));
  const x = (at) => (width - 4 - ((end - at) / span) * (width - 4 - left)).toFixed(1);
  const y = (v) => (height - bottom - scale.place(v) * (height - bottom - top)).toFixed(1);
  const draw = (field) => runs(points, field).map((run) => {
    const line = "M" + run.map((p) => `${x(p.at)} ${y(p[field])}`).join("L");
    return [
      fields.length === 1 && svg("path", { class: `area ${field}`, d: `${line}V${y(0)}H${x(run[0].at)}z` }),
      svg("path", { class: `line ${field}`, d: `${line}h0` }),
    ];
  });
  return svg("svg", { class: "chart", viewBox: `0 0 ${width} ${height}`, "aria-hidden": "true" },
    scale.ticks.map((t) => [
      svg("path", { class: "grid", d: `M${left} ${y(t)}H${width}` }),
      svg("text", { x: left - 6, y: y(t), dy: 4, "text-anchor": "end" }, scale.label(t)),
    ]),
    svg("text", { x: left, y: height - 3 }, `${format.duration(span)} ago`),
    svg("text", { x: width, y: height - 3, "text-anchor": "end" }, "now"),
    fields.map(draw));
}

const figure = (value, ...label) => h("div.figure", {}, h("b", {}, value), h("span.muted", {}, label));
const sample = (field) => svg("svg", { class: "sample", viewBox: "0 0 20 8", "aria-hidden": "true" }, svg("path", { class: `line ${field}`, d: "M1 4h18" }));
const heading = (title, note) => h("h2", {}, title, h("small", {}, note));

function codeList(codes) {
  const row = ({ code, rate, total }) => h("li", {},
    ordinary.has(code) ? status("idle", code) : status(rate > 0 ? "bad" : "warn", code),
    h("span.muted", {}, rate > 0 && `${format.rate(rate)}/s · `, `${format.compact(total)} in all`));
  return h("ul.codes", {}, codes.slice(0, codesShown).map(row),
    codes.length > codesShown && h("li.muted", {}, `and ${format.plural(codes.length - codesShown, "other code")}`));
}

export function showTraffic(traffic, overview) {
  const points = traffic.points;
  const last = traffic.latest;
  const perSecond = (n) => (last ? format.rate(n) : "–");
  const counted = Object.keys(overview.activity).length;
  const all = overview.cluster.nodes.length;
  const seconds = Math.max(windowMS, overview.refresh_ms) / 1000;
  show($("rate"), heading("Requests", counted < all ? `at ${counted} of ${all} nodes` : "at all nodes"),
    h("div.figures", {}, figure(perSecond(last?.rate), "per second")),
    chart($("rate"), points, ["rate"], linear));
  show($("latency"), heading("Latency", `over ${format.count(seconds)} s`),
    h("div.figures", {}, [["p50", "p50"], ["p99", "p99"], ["p999", "p99.9"]].map(([field, name]) => figure(format.latency(last?.[field]), sample(field), name))),
    chart($("latency"), points, ["p999", "p99", "p50"], logarithmic));
  $("errors").classList.toggle("calm", points.every((p) => p.failed === 0));
  show($("errors"), heading("Errors", "by code"),
    h("div.figures", {}, figure(perSecond(last?.failed), "failures per second")),
    chart($("errors"), points, ["failed"], linear), codeList(traffic.codes()));
}
