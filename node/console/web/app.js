// The console's entry point: it polls /v1/overview while the tab is visible, and hands the result to the cards.

import { call, origin, Problem, token } from "./api.js";
import { showTraffic } from "./charts.js";
import { $, show } from "./dom.js";
import * as format from "./format.js";
import { showKeys, startKeys } from "./keys.js";
import { showNodes } from "./nodes.js";
import { highlight, showRing, startRing } from "./ring.js";
import { Traffic } from "./traffic.js";
import { showVerdict } from "./verdict.js";
import { showHotKeys, showWork } from "./work.js";

const retryMS = 2000;
const secondPollMS = 1000; // rates need two polls
const hotKeysEvery = 8; // polls, after the first few; the call asks every node again, and is audited

const traffic = new Traffic();
let last; // the last overview, with the time of its arrival as at
let layout; // the last one that was sent
let problem; // of the last poll
let controls; // the demo's processes
let polls = 0; // that succeeded
let hotKeysDue = 0; // the poll after which to ask for them
let wake = () => {}; // ends the pause between two polls

const inKeys = () => location.hash.startsWith("#keys");

function render() {
  const signedOut = problem?.status === 401;
  $("sign-in").hidden = !(problem?.refused && isSecureContext);
  $("sign-out").hidden = !token.get();
  $("keys").hidden = !inKeys() || signedOut;
  $("overview").hidden = inKeys() || !last || Boolean(problem?.refused);
  $("overview").classList.toggle("stale", Boolean(problem));
  $("to-keys").ariaCurrent = inKeys() ? "page" : null;
  $("to-overview").ariaCurrent = inKeys() ? null : "page";
  if (last || problem) showVerdict(last, problem);
  if (!last) return;
  show($("source"), `as ${origin.node} saw it at ${format.clock(last.at)} · ring version ${last.cluster.ring_version}`);
  showRing(last.cluster, layout);
  showNodes(last.cluster, layout, traffic.latest?.byNode, controls);
  showTraffic(traffic, last);
  showWork(last, layout);
}

async function poll() {
  try {
    const overview = await call("/v1/overview", { layout: layout?.tag });
    last = { ...overview, at: Date.now() };
    layout = overview.cluster.partitions.total ? overview.layout ?? layout : undefined;
    problem = undefined;
    polls++;
    traffic.add(overview, last.at);
  } catch (error) {
    problem = error;
    traffic.pause();
  }
  if (origin.demo && !problem?.refused) controls = await call("/demo/nodes").catch(() => undefined);
  render();
  if (!problem && !inKeys() && polls >= hotKeysDue) pollHotKeys();
}

function pollHotKeys() {
  hotKeysDue = polls + Math.min(polls, hotKeysEvery);
  call("/v1/hotkeys").then(showHotKeys, (error) => {
    if (error.refused) hotKeysDue = Infinity;
    showHotKeys(undefined, error);
  });
}

// crashed keeps a bug in the page from leaving an old "all is well" on the screen.
function crashed(error) {
  reportError(error);
  showVerdict(undefined, new Problem(500, `the page failed (${error.message})`));
}

// run never asks again after a refusal, which would fill the audit log, or while nobody can see the page.
async function run() {
  for (;;) {
    const woken = new Promise((resolve) => (wake = resolve));
    if (document.hidden) traffic.pause();
    else await poll().catch(crashed);
    const pause = problem ? retryMS : polls === 1 ? secondPollMS : last.refresh_ms;
    const timer = document.hidden || problem?.refused ? undefined : setTimeout(wake, pause);
    await woken;
    clearTimeout(timer);
  }
}

function route() {
  render();
  if (inKeys()) showKeys();
}

async function control(event) {
  const action = event.target.dataset.action;
  if (!action) return;
  const node = event.target.closest("tr").dataset.node;
  try {
    controls = await call(`/demo/nodes/${node}/${action}`, {}, {});
    show($("control-problem"));
  } catch (error) {
    show($("control-problem"), `${action} ${node}: ${error.message}`);
  }
  render();
  wake();
}

// A new token starts from an empty page, so that nothing that the old one could see remains.
function setToken(secret) {
  if (secret) token.set(secret);
  else token.clear();
  location.reload();
}

function switchTheme() {
  const root = document.documentElement.dataset;
  const dark = root.theme ? root.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  localStorage.setItem("theme", (root.theme = dark ? "light" : "dark"));
}

document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "";
$("theme").addEventListener("click", switchTheme);
$("sign-out").addEventListener("click", () => setToken());
$("sign-in").addEventListener("submit", (event) => {
  event.preventDefault();
  setToken($("token").value.trim());
});
$("nodes").addEventListener("click", control);
$("nodes").addEventListener("pointerover", (event) => highlight(event.target.closest("tr")?.dataset.node));
$("nodes").addEventListener("pointerleave", () => highlight());
document.addEventListener("visibilitychange", () => wake());
addEventListener("hashchange", route);
addEventListener("resize", render);
startRing();
startKeys();
route();
run();
