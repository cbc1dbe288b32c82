/** The like button in the browser. Everything that users typed reaches the page as text, never as markup. */
import { offerStories } from "./stories.js";

const PAGE = "home";
const TIMEOUT_MS = 8000;
const EVERY_THIRD = 0.33;
const LOG_LINES = 12;
const NOTES_PER_LINE = 5;

const $ = (id) => document.getElementById(id);
const number = new Intl.NumberFormat("en");
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

const EVERY_SECOND_MS = 1000;
const READ_TIMEOUT_MS = 1500;
const PROMISES = {
  raft: "Replicated by raft: a majority of the nodes decides, so there is one truth, and none to be had on the smaller side of a cut.",
  gossip:
    "Replicated by gossip: every node takes likes, so both sides of a cut go on, differ, and agree again once it is over.",
};

const around = await (await fetch("/api/front-ends")).json();
const { frontEnds, replication } = around;
let { cutOff } = around;
const own = around.number - 1;
let next = own;
/** The clicks that have no answer yet, oldest first. */
const waiting = [];
/** Numbers the refreshes, so that a slow one cannot overwrite a later one. */
let refreshes = 0;
let knownFaults = {};

$("user").value = localStorage.getItem("user") ?? `guest ${Math.floor(1000 + Math.random() * 9000)}`;
$("user").addEventListener("change", () => {
  localStorage.setItem("user", $("user").value);
  void refresh();
});
$("like").addEventListener("click", () => click("likes", me()));
$("back").addEventListener("click", () => click("taken-back", me()));
$("twice").addEventListener("click", () => {
  click("likes", me());
  click("likes", me());
});
$("crowd").addEventListener("click", () => {
  for (let i = 0; i < 25; i++) click("likes", `guest ${Math.floor(1000 + Math.random() * 9000)}`);
});
$("reset").addEventListener("click", () => change(`/api/pages/${PAGE}`, "DELETE", {}).then(refresh));
addEventListener("beforeunload", (event) => {
  if (waiting.length > 0) event.preventDefault();
});
for (const id of ["lose-cluster", "lose-browser"]) $(id).addEventListener("change", setFaults);
$("cut-off").addEventListener("change", setCutOff);

const events = new EventSource(`/api/pages/${PAGE}/events`);
events.addEventListener("message", ({ data }) => show(JSON.parse(data)));
$("cutting").hidden = cutOff === null;
$("cut-off").checked = isCutOff(own);
$("replication").textContent = PROMISES[replication];
if (replication === "gossip")
  $("counted-about").textContent =
    "Not to be had: keyspaces that merge take no idempotency key, and the client’s types say so.";
offerStories(frontEnds, replication === "gossip" && cutOff !== null);
void lookAround();

function me() {
  return $("user").value.trim();
}

/**
 * Clicks are sent one at a time, in their order. If each were repeated on its own, a like could arrive after the click
 * that takes it back, and stay.
 */
function click(what, user) {
  const id = crypto.randomUUID();
  $("problem").textContent = "";
  waiting.push({ what, user, id, line: logLine(what, user, id) });
  if (waiting.length === 1) void sendWaiting();
  else if ($("waiting").textContent !== "") showWaiting();
}

async function sendWaiting() {
  for (; waiting.length > 0; waiting.shift()) await send(waiting[0]);
  $("waiting").textContent = "";
  await refresh();
}

function showWaiting() {
  const clicks = waiting.length === 1 ? "1 click waits" : `${waiting.length} clicks wait`;
  $("waiting").textContent = `No answer yet: ${clicks}, and the page keeps trying.`;
}

/**
 * One click has one id, however often it has to be sent. It is repeated at the next front end until there is an answer: only
 * whoever made the click can know that it is the same.
 */
async function send({ what, user, id, line }) {
  for (let attempt = 1; ; attempt++) {
    const there = reachable();
    const at = there[next++ % there.length];
    const name = `front end ${at + 1}`;
    try {
      const response = await fetch(`${frontEnds[at]}/api/pages/${PAGE}/${what}`, {
        method: "POST",
        headers: { "content-type": "application/json", "idempotency-key": id },
        body: JSON.stringify({ user }),
        signal: AbortSignal.timeout(TIMEOUT_MS),
      });
      if (response.ok) return note(line, "done", `${name}: done`);
      const { error } = await response.json();
      note(line, "lost", `${name}: ${error.message}`);
      if (response.status < 500) {
        $("problem").textContent = `The click was refused. ${error.message}`;
        return;
      }
    } catch {
      // Lost on the way there or on the way back: nobody here can tell, so it is sent again.
      note(line, "lost", `${name}: no answer`);
    }
    showWaiting();
    await sleep(100 * 2 ** Math.min(attempt, 5) * Math.random());
  }
}

/** Which front ends are on this side of a cut. */
function reachable() {
  const all = frontEnds.map((_, at) => at);
  if ($("cut-off").checked) return [own];
  return all.filter((at) => !isCutOff(at));
}

function isCutOff(at) {
  return cutOff?.includes(at + 1) ?? false;
}

/** Sends a switch or a button that is no click, and shows why if that fails. */
async function change(url, method, body) {
  $("problem").textContent = "";
  try {
    const headers = { "content-type": "application/json" };
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error((await response.json()).error.message);
  } catch ({ message }) {
    $("problem").textContent = `That has failed. ${message}`;
  }
}

/** Null if there is no good answer in time. */
async function read(url) {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}

function setCutOff() {
  return change("/api/cut-off", "PUT", { cutOff: $("cut-off").checked });
}

/**
 * Shows both sides of a cut beside each other. It also refreshes the counts, since a silent stream of events does not
 * tell "nothing has changed" from "cut off".
 */
async function lookAround() {
  for (; ; await sleep(EVERY_SECOND_MS)) {
    const wasCutOff = isCutOff(own);
    cutOff = (await read("/api/front-ends"))?.cutOff ?? cutOff;
    // Only after a change, or an answer that was on its way would undo the user's switch.
    if (isCutOff(own) !== wasCutOff) $("cut-off").checked = isCutOff(own);
    const [seen] = await Promise.all([Promise.all(frontEnds.map(usersAt)), refresh()]);
    $("sides").replaceChildren(...seen.map(sideOf));
  }
}

async function usersAt(frontEnd) {
  return (await read(`${frontEnd}/api/pages/${PAGE}`))?.counts.users ?? null;
}

function sideOf(users, at) {
  const side = document.createElement("li");
  const name = document.createElement("span");
  name.textContent = `front end ${at + 1}${at === own ? " (this one)" : ""}`;
  const count = document.createElement("strong");
  count.textContent = users === null ? "?" : number.format(users);
  const state = document.createElement("span");
  const words = [isCutOff(at) ? "cut off" : "connected", ...(users === null ? ["cannot tell"] : [])];
  state.textContent = words.join(", ");
  side.className = users === null ? "mute" : isCutOff(at) ? "cut" : "";
  side.append(name, count, state);
  return side;
}

async function setFaults() {
  const faults = {
    cluster: $("lose-cluster").checked ? EVERY_THIRD : 0,
    browser: $("lose-browser").checked ? EVERY_THIRD : 0,
  };
  await Promise.all(frontEnds.map((frontEnd) => change(`${frontEnd}/api/faults`, "PUT", faults)));
}

async function refresh() {
  const turn = ++refreshes;
  const [page, mine] = await Promise.all([
    read(`/api/pages/${PAGE}`),
    // Separately, because the name may be one that is refused.
    read(`/api/pages/${PAGE}?${new URLSearchParams({ user: me() })}`),
  ]);
  if (turn !== refreshes) return;
  $("like").setAttribute("aria-pressed", String(mine?.liked ?? false));
  if (page === null) return showUnknown();
  // Only after a change, as for the cable.
  for (const [where, share] of Object.entries(page.faults))
    if (share !== knownFaults[where]) $(`lose-${where}`).checked = share > 0;
  knownFaults = page.faults;
  show(page.counts);
}

function showUnknown() {
  for (const id of ["repeated", "counted", "users", "clicks"]) $(id).textContent = "?";
  for (const id of ["repeated", "counted", "users"]) {
    delete $(`${id}-verdict`).dataset.right;
    $(`${id}-verdict`).textContent = "cannot tell";
  }
}

function show({ repeated, counted, users, clicks }) {
  for (const [id, count] of Object.entries({ repeated, counted, users, clicks }))
    $(id).textContent = count === null ? "–" : number.format(count);
  judge("repeated", repeated - clicks);
  if (counted === null) $("counted-verdict").textContent = "";
  else judge("counted", counted - clicks);
  $("users-verdict").dataset.right = "true";
  $("users-verdict").textContent = clicks === 0 ? "" : "each user once";
  if (clicks === 0) for (const id of ["repeated", "counted"]) $(`${id}-verdict`).textContent = "";
}

function judge(id, difference) {
  const verdict = $(`${id}-verdict`);
  verdict.dataset.right = String(difference === 0);
  verdict.textContent =
    difference === 0
      ? "each click once"
      : `${number.format(Math.abs(difference))} too ${difference > 0 ? "many" : "few"}`;
}

function logLine(what, user, id) {
  const line = document.createElement("li");
  const title = document.createElement("span");
  title.textContent = `${user} ${what === "likes" ? "likes" : "takes it back"}`;
  const key = document.createElement("code");
  key.textContent = id.slice(0, 8);
  line.append(title, key);
  document.querySelector("#log .empty")?.remove();
  $("log").prepend(line);
  while ($("log").children.length > LOG_LINES) $("log").lastElementChild.remove();
  return line;
}

function note(line, kind, text) {
  const part = document.createElement("span");
  part.className = kind;
  part.textContent = text;
  // The title, the id, and the latest attempts.
  line.append(part);
  if (line.children.length > 2 + NOTES_PER_LINE) line.children[2].remove();
}
