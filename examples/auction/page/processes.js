/** The lists of nodes and servers, and their buttons. */
import { byId, pause, show } from "./dom.js";

const POLL_MS = 300;

/** Null after a failure, which it shows. */
async function ask(path, order) {
  try {
    const post = { method: "POST", headers: { "content-type": "application/json" } };
    const response = await fetch(path, order && { ...post, body: JSON.stringify(order) });
    const answer = await response.json();
    if (!response.ok) throw new Error(answer.error.message);
    show(byId("problem"), "");
    return answer;
  } catch (error) {
    show(byId("problem"), `The site does not answer: ${error.message}`);
    return null;
  }
}

export async function listProcesses() {
  for (; ; await pause(POLL_MS)) {
    const processes = await ask("/api/processes");
    if (processes !== null) return processes;
  }
}

function addRow({ role, name }) {
  const item = byId("process").content.firstElementChild.cloneNode(true);
  item.querySelector("b").textContent = name;
  Object.assign(item.querySelector("button"), { value: name, ariaLabel: `Kill ${name}` });
  return byId(role).appendChild(item);
}

function describe({ pid, leads }, owners) {
  if (pid === null) return ["dead, back in a moment", "wrong"];
  if (leads === null) return ["starting"];
  const objects = [...owners.keys()].filter((object) => owners.get(object) === pid);
  if (objects.length > 0) return [`up, runs ${objects.join(" and ")}`, "right"];
  return [leads ? "up, leads the auction's log" : "up", "right"];
}

/** `owners` has the process that last answered for each object. */
export async function followProcesses(processes, owners) {
  const rows = processes.map(addRow);
  for (const button of document.querySelectorAll(".kill"))
    button.addEventListener("click", () => void ask("/api/kill", { target: button.value }));
  for (; ; await pause(POLL_MS))
    for (const [i, process] of (await listProcesses()).entries())
      show(rows[i].querySelector("span"), ...describe(process, owners));
}
