// The key browser. It only reads. Its place is in the address: #keys/BUCKET/KEY, with the key in base64url.

import { call } from "./api.js";
import { $, h, show, status, table } from "./dom.js";
import * as format from "./format.js";

const pageKeys = 50;
const emptyPages = 8; // that are passed without a click
const siblingsShown = 16;
const textShown = 16 << 10, binaryShown = 512; // bytes of a value

const address = (bucket, key) => `#keys/${bucket}/${key}`;

export const keyLink = (bucket, key) => h("a.key", { href: address(bucket, key) }, format.keyText(key));

// newest returns a function that fills an element from a load, and drops the results of older loads.
function newest(id) {
  let turn = 0;
  return async (load) => {
    const mine = ++turn;
    const content = await load().catch((problem) => h("p.bad", { role: "alert" }, problem.message));
    if (mine === turn) show($(id), content);
  };
}

const intoList = newest("list");
const intoKey = newest("key");
let listed; // {bucket, prefix} of the page that is shown

function list(bucket, prefix, cursor) {
  listed = { bucket, prefix };
  return intoList(async () => {
    // A page among many deleted keys may be empty, and yet have a cursor.
    let page = { cursor }, partial = false;
    for (let asked = 0; asked < emptyPages; asked++) {
      page = await call(`/v1/kv/${bucket}`, { prefix, cursor: page.cursor, limit: pageKeys });
      partial ||= page.partial || page.complete === false;
      if (page.keys.length > 0 || !page.cursor) break;
    }
    return [
      h("ul.keys", {}, page.keys.map((k) => h("li", {}, keyLink(bucket, format.key64(k)), k.siblings && status("warn", `${k.siblings} siblings`)))),
      page.keys.length === 0 && h("p.muted", {}, page.cursor ? "Only deleted keys so far." : "No keys."),
      partial && h("p", {}, status("warn", "Some partitions could not be read.")),
      page.cursor && h("button", { "data-cursor": page.cursor }, "Next page"),
    ];
  });
}

// indented spreads JSON over lines, unless parsing would change it, as it does to very large numbers.
function indented(text) {
  try {
    const value = JSON.parse(text);
    const spread = JSON.stringify(value) === text ? JSON.stringify(value, null, 2) : text;
    return spread.length <= 4 * textShown ? spread : text;
  } catch {
    return text;
  }
}

// preview returns the start of a value as lines of text or of hex digits.
function preview(value) {
  const size = Math.floor((value.replace(/=+$/, "").length * 3) / 4);
  const data = format.decode(value.slice(0, 4 * Math.ceil(textShown / 3)));
  const text = format.utf8(data, data.length < size);
  if (text !== undefined && !text.includes("\0")) {
    return { size, cut: data.length < size, lines: indented(text).split(/\r?\n/).map((line) => line.split("\t").map(format.visible).join("\t")) };
  }
  return { size, cut: binaryShown < size, lines: Array.from(data.subarray(0, binaryShown), format.hex).join(" ").match(/.{1,48}/g) };
}

// values puts the siblings side by side, and marks the lines that they do not all share.
function values(all, replicas) {
  const previews = all.slice(0, siblingsShown).map((s) => preview(s.value ?? ""));
  const bare = (line) => line.replace(/,$/, "");
  const sets = previews.map((p) => new Set(p.lines.map(bare)));
  return h("div.values", {}, previews.map(({ size, cut, lines }, i) => {
    const s = all[i];
    const holders = replicas.filter((r) => r.dots?.includes(s.etag.replaceAll('"', ""))).map((r) => r.node);
    const facts = [format.visible(s.content_type ?? ""), format.bytes(size), cut && "only the start is shown",
      s.hlc && `written ${new Date(Number(BigInt(s.hlc) >> 16n)).toLocaleString("en-GB")}`, holders.length > 0 && `on ${format.names(holders)}`];
    return h("article.value", {},
      all.length > 1 && h("h4", {}, `Sibling ${i + 1}`, i === 0 && h("small", {}, "newest")),
      h("pre", { tabindex: 0 }, lines.map((line) => (sets.every((set) => set.has(bare(line))) ? `${line}\n` : h("mark", {}, `${line}\n`)))),
      h("small", {}, facts.filter(Boolean).join(" · ")));
  }));
}

function valueSection(result, replicas) {
  if (result.siblings) {
    const n = result.siblings.length;
    return [h("h3", {}, `${n} siblings`, h("small", {}, n > siblingsShown ? `the newest ${siblingsShown} are shown` : "concurrent writes; a write with their context replaces them all")),
      values(result.siblings, replicas)];
  }
  return [h("h3", {}, "Value"), result.problem ? h(result.status === 404 ? "p.muted" : "p.bad", {}, result.problem.detail) : values([result], replicas)];
}

function replicaRow(r) {
  const answered = r.state !== "unreachable" && r.state !== "suspect";
  return [{ class: !answered && "bad" }, [r.node, h("small", {}, r.role)],
    answered ? r.state : status("bad", r.state),
    [h("code", {}, r.etag.replaceAll('"', "") || "–"), r.dots?.length > 1 && h("small", {}, `${r.dots.length} writes`)],
    r.etag ? format.bytes(r.size) : "–",
    r.age_ms === undefined ? "–" : format.duration(r.age_ms),
    answered ? status(r.in_sync ? "good" : "warn", r.in_sync ? "yes" : "no") : "–"];
}

function open(bucket, key) {
  return intoKey(async () => {
    // In this order, because the read repairs the replicas that are behind.
    const found = await call(`/v1/inspect/${bucket}`, { key64: key });
    const result = await call(`/v1/kv/${bucket}:get`, {}, { keys64: [key] }).then((r) => r.results[0], (p) => ({ problem: { detail: p.message } }));
    return [
      h("div.title", {}, h("h2.key", {}, format.keyText(key)), h("button", { "data-reload": "" }, "Reload")),
      h("p.muted", {}, `bucket ${bucket} · partition ${found.partition}`),
      valueSection(result, found.replicas),
      h("h3", {}, "Replicas", h("small", {}, "as they were before this read, which repairs those that are behind")),
      table(["Node", "Holds.state", "Version.version", "Size.number", "Age.number", "In sync.safe"], found.replicas.map(replicaRow)),
    ];
  });
}

async function loadBuckets(wanted) {
  const { buckets } = await call("/v1/buckets");
  const before = $("bucket").value;
  show($("bucket"), buckets.map((b) => h("option", { value: b.name }, `${b.name} (${b.mode}, n=${b.n})`)));
  $("bucket").value = [wanted, before, "default"].find((name) => buckets.some((b) => b.name === name)) ?? buckets[0]?.name;
}

// showKeys shows what the address names. A link is not trusted: only a valid name gets into a request's path.
export async function showKeys() {
  const [, bucket, key] = location.hash.match(/^#keys\/([a-z0-9][a-z0-9._-]*)\/([\w-]+)$/) ?? [];
  if (key) open(bucket, key).then(() => $("key").focus());
  else intoKey(async () => h("p.muted", {}, "Choose a key to see its value and what each replica holds."));
  if (key && listed?.bucket === bucket) return;
  try {
    await loadBuckets(bucket);
    if ($("bucket").value) list($("bucket").value, $("prefix").value);
  } catch (problem) {
    intoList(() => Promise.reject(problem));
  }
}

export function startKeys() {
  const search = (event) => {
    event.preventDefault();
    list($("bucket").value, $("prefix").value);
  };
  $("search").addEventListener("submit", search);
  $("bucket").addEventListener("change", search);
  $("open").addEventListener("click", () => (location.hash = address($("bucket").value, format.key64({ key: $("prefix").value }))));
  $("key").addEventListener("click", (event) => event.target.matches("[data-reload]") && showKeys());
  $("list").addEventListener("click", async ({ target }) => {
    if (!target.dataset.cursor) return;
    await list(listed.bucket, listed.prefix, target.dataset.cursor);
    $("list").querySelector("a")?.focus();
  });
}
