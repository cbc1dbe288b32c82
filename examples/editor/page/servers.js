/** The servers' cards and their buttons. */
import { byId, counted, show } from "./dom.js";

const POLL_MS = 400;
const STATES = {
  dead: "dead, but its lease still runs",
  down: "down, back in a moment",
  starting: "starting",
};

const pause = () => new Promise((resolve) => setTimeout(resolve, POLL_MS));

/** Null after a failure, which it shows. */
async function ask(order) {
  try {
    const post = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(order),
    };
    const response = await fetch("/api/servers", order && post);
    const answer = await response.json();
    if (!response.ok) throw new Error(answer.error.message);
    show(byId("problem"), "");
    return answer;
  } catch (error) {
    show(byId("problem"), `The site does not answer: ${error.message}`);
    return null;
  }
}

export async function listServers() {
  for (; ; await pause()) {
    const servers = await ask();
    if (servers !== null) return servers;
  }
}

function cardOf(server, cut) {
  const card = byId("server").content.firstElementChild.cloneNode(true);
  card.ariaLabel = card.querySelector("h3").textContent = server.name;
  for (const button of card.querySelectorAll("button"))
    button.addEventListener("click", () => {
      if (button.value !== "cut") return void ask({ name: server.name, action: button.value });
      if (!cut.delete(server.url)) cut.add(server.url);
      button.ariaPressed = String(cut.has(server.url));
    });
  return card;
}

function routeText({ route, refusal }, servers) {
  if (refusal !== null) return `${refusal} Copy your last changes, and reload.`;
  if (route === null) return "Looking for the owner. Keep typing.";
  const via = servers.find(({ url }) => url === route.via)?.name;
  return `This tab reaches the owner, ${route.owner}, ${via === route.owner ? "directly" : `through ${via}`}.`;
}

/** Keeps the cards current, and `urls` too: the servers have other ports after a restart of the example. */
export async function followServers(servers, { provider, urls, cut }) {
  const cards = servers.map((server) => cardOf(server, cut));
  byId("servers").append(...cards);
  const render = () => {
    show(byId("route"), routeText(provider, servers));
    for (const [i, { name, url, status, documents }] of servers.entries()) {
      cards[i].dataset.status = status;
      cards[i].querySelector(".owner").hidden = provider.route?.owner !== name;
      cards[i].querySelector(".via").hidden = provider.route?.via !== url;
      show(cards[i].querySelector("p"), STATES[status] ?? `${status}, ${counted(documents, "document")}`);
    }
  };
  provider.addEventListener("status", render);
  for (; ; await pause()) {
    for (const [i, server] of (await listServers()).entries()) {
      urls[urls.indexOf(servers[i].url)] = server.url;
      Object.assign(servers[i], server);
    }
    render();
  }
}
