/** Plays the stories in which replicas disagree about a like, with real clicks and cuts. Every cell is read from a front end. */
const USER = "Tara";
const CUT_OFF = 3;
/** How long the connected replicas must agree before the next step, which also gives time to read. */
const SETTLED_MS = 1200;
const STEP_TIMEOUT_MS = 30_000;

const like = { text: "Tara likes the page at replica 1", at: 1, click: "likes" };
const takeBack = { text: "Tara takes her like back at replica 3", at: CUT_OFF, click: "taken-back" };
const cut = { text: "Replica 3 is cut off", at: CUT_OFF, cutOff: true };
const heal = { text: "The cable is back, and the replicas merge", at: CUT_OFF, cutOff: false };
const STORIES = {
  "The like is lost": [cut, like, heal],
  "The removal is lost": [like, cut, takeBack, heal],
  "Both are lost": [cut, like, takeBack, heal],
};

const $ = (id) => document.getElementById(id);

export function offerStories(frontEnds, canPlay) {
  $("stories").disabled = !canPlay;
  $("no-stories").hidden = canPlay;
  for (const [title, steps] of Object.entries(STORIES)) {
    const button = Object.assign(document.createElement("button"), { textContent: title });
    button.addEventListener("click", async () => {
      $("stories").disabled = $("cutting").disabled = true;
      $("outcome").textContent = "";
      const outcome = await play(frontEnds, steps).catch(
        ({ message }) => `The story has stopped. ${message}`,
      );
      $("outcome").textContent = `${title}: ${outcome}`;
      $("stories").disabled = $("cutting").disabled = false;
    });
    $("stories").append(button);
  }
}

async function play(frontEnds, steps) {
  // A page of its own, so that the story starts with empty sets and leaves the counts above alone.
  const page = `pages/${crypto.randomUUID()}`;
  const rows = $("steps").tBodies[0];
  rows.replaceChildren();
  $("steps").hidden = false;
  await Promise.all(frontEnds.map((frontEnd) => ask(frontEnd, "PUT", "cut-off", { cutOff: false })));
  let isCut = false;
  let isLiked = false;
  for (const { text, at, click, cutOff } of steps) {
    const time = new Date().toLocaleTimeString();
    if (click) await ask(frontEnds[at - 1], "POST", `${page}/${click}`, { user: USER });
    else await ask(frontEnds[at - 1], "PUT", "cut-off", { cutOff });
    isCut = cutOff ?? isCut;
    const row = rows.insertRow();
    row.insertCell().textContent = click ? `${text}, at ${time}` : text;
    isLiked = await showSets(row, frontEnds, page, isCut);
  }
  const last = steps.findLast(({ click }) => click) === like ? "like" : "removal";
  return `Tara’s last click was the ${last}, and she is in ${isLiked ? "every" : "no"} replica’s set.`;
}

/** Keeps the row up to date until the connected replicas have settled. Returns whether they have the like. */
async function showSets(row, frontEnds, page, isCut) {
  const cells = frontEnds.map(() => row.insertCell());
  cells[CUT_OFF - 1].classList.toggle("cut", isCut);
  const deadline = Date.now() + STEP_TIMEOUT_MS;
  for (let agreedSince = Date.now(); Date.now() < deadline; await pause()) {
    const sets = await Promise.all(frontEnds.map((frontEnd) => ask(frontEnd, "GET", `${page}?user=${USER}`)));
    for (const [i, { liked }] of sets.entries()) cells[i].textContent = liked ? `{${USER}}` : "{ }";
    const connected = sets.filter(({ frontEnd }) => !isCut || frontEnd !== CUT_OFF);
    if (connected.some(({ liked }) => liked !== connected[0].liked)) agreedSince = Date.now();
    else if (Date.now() - agreedSince >= SETTLED_MS) return connected[0].liked;
  }
  throw new Error("The replicas still disagree.");
}

const pause = () => new Promise((done) => setTimeout(done, 200));

/** Repeats a request that gets no answer, as the switches above may lose some. */
async function ask(frontEnd, method, path, body) {
  const headers = { "content-type": "application/json", "idempotency-key": crypto.randomUUID() };
  const request = body && { method, headers, body: JSON.stringify(body) };
  for (const deadline = Date.now() + STEP_TIMEOUT_MS; Date.now() < deadline; await pause()) {
    const response = await fetch(`${frontEnd}/api/${path}`, request).catch(() => null);
    if (response?.ok) return response.json();
  }
  throw new Error(`${frontEnd} does not answer.`);
}
