// The banner: the state of the cluster in one sentence, or why the page does not know it.

import { origin, token } from "./api.js";
import { $, h, icon, show } from "./dom.js";
import * as format from "./format.js";
import { serves, silent, stateOf } from "./nodes.js";

const otherConsoles = 8;

function nodeTrouble(nodes) {
  const troubled = nodes.filter((n) => !serves(n) || silent(n) || stateOf(n) === "catching up");
  return [...Map.groupBy(troubled, stateOf)].map(([state, some]) => `${format.names(some.map((n) => n.name))} ${some.length > 1 ? "are" : "is"} ${state}`).join("; ");
}

function ofCluster(cluster) {
  const { nodes, partitions: p, strong } = cluster;
  if (p.total === 0) return { level: "warn", headline: "The cluster has not formed yet", details: [cluster.waiting] };
  const inactive = strong ? strong.partitions - strong.active : 0;
  const say = (n, text) => n > 0 && `${format.count(n)} of ${format.plural(p.total, "partition")} ${n === 1 ? "is" : "are"} ${text}.`;
  const details = [
    say(p.lost, "without any serving replica"),
    say(p.below_quorum, "below quorum"),
    say(p.degraded, "short of a replica, but at quorum"),
    say(inactive, "without a primary for strong buckets"),
    !cluster.raft_leader && "Raft has no leader, so the ring cannot change.",
  ].filter(Boolean);
  const trouble = nodeTrouble(nodes);
  const level = p.lost + p.below_quorum > 0 || nodes.some((n) => !serves(n) && n.state !== "starting") ? "bad" : trouble || details.length ? "warn" : "good";
  if (level === "good") details.push("Every partition has all its replicas.");
  if (cluster.possible_loss) details.push("A forced recovery may have lost writes; see “quorate cluster”.");
  return { level, details, headline: trouble || (nodes.length > 1 ? `All ${nodes.length} nodes are serving` : `${nodes[0].name} is serving`) };
}

function ofRefusal(problem) {
  if (problem.status === 401 && !isSecureContext) {
    const secure = `https://${location.host}/console/`;
    return { level: "warn", headline: "This cluster needs a token, and a token needs TLS", details: [h("a", { href: secure }, secure)] };
  }
  if (!token.get()) return { level: "idle", headline: "This cluster needs a token", details: [] };
  return { level: "warn", headline: problem.status === 401 ? "The token was not accepted" : "The token may not see the cluster", details: [problem.message] };
}

// ofSilence offers the other nodes' consoles. The page may not call them itself: they are other origins.
function ofSilence(problem, last) {
  const who = origin.demo ? "The demo" : origin.node ? `${origin.node}, which serves this page,` : "The node";
  const others = origin.demo ? [] : last?.cluster.nodes.filter((n) => serves(n) && n.name !== origin.node).slice(0, otherConsoles) ?? [];
  return {
    level: "bad",
    headline: problem.status ? `No data: ${problem.message}` : `${who} does not answer`,
    details: [
      last && `The page shows the state of ${format.clock(last.at)} and keeps trying.`,
      others.length > 0 && "Continue at",
      ...others.map((n) => h("a", { href: `${location.protocol}//${n.api}/console/` }, n.name)),
    ],
  };
}

// showVerdict takes the last overview, if any, and the problem of the last attempt to get one, if any.
export function showVerdict(last, problem) {
  const { level, headline, details } = !problem ? ofCluster(last.cluster) : problem.refused ? ofRefusal(problem) : ofSilence(problem, last);
  $("verdict").className = level;
  show($("verdict"), icon(level), h("strong", {}, headline), h("p", {}, details.filter(Boolean).map((d) => [d, " "])));
  document.title = level === "good" ? "quorate" : `${headline} · quorate`;
}
