/** CodeMirror and a chat, bound to one Yjs document. */
import { standardKeymap } from "@codemirror/commands";
import { EditorView, keymap, placeholder } from "@codemirror/view";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import * as Y from "yjs";
import { cuttable } from "../cut.ts";
import { MAX_NAME_LENGTH } from "../protocol.ts";
import { Provider } from "../provider.ts";
import { byId, counted, element, show } from "./dom.js";
import { followServers, listServers } from "./servers.js";

const ANIMALS = ["Otter", "Heron", "Lynx", "Badger", "Wren", "Marten", "Ibex"];
const COLORS = Object.entries({
  Blue: "#1c64b8",
  Red: "#b42318",
  Green: "#176b3b",
  Violet: "#7a3fc0",
  Amber: "#935400",
  Teal: "#0b6e75",
});

const name = new URLSearchParams(location.search).get("document")?.trim().normalize() || "Notes";
if (name.length > MAX_NAME_LENGTH)
  show(byId("route"), `A document's name has at most ${MAX_NAME_LENGTH} characters.`);
else await openDocument();

async function openDocument() {
  byId("title").textContent = byId("document").value = name;
  document.title = `${name} · The editor`;
  const doc = new Y.Doc();
  const servers = await listServers();
  // Each tab begins at any server, as behind a load balancer.
  const urls = servers.map((_, i) => servers[(doc.clientID + i) % servers.length].url);
  const cut = new Set();
  const open = cuttable((url) => new WebSocket(url), cut);
  const provider = new Provider(doc, { servers: urls, name, open, patience: 2500 });

  const [shade, color] = COLORS[doc.clientID % COLORS.length];
  const user = {
    name: `${shade} ${ANIMALS[doc.clientID % ANIMALS.length]}`,
    color,
    colorLight: `${color}40`,
  };
  bindPeople(provider.awareness, user);
  bindEditor(doc.getText("text"), provider.awareness);
  bindChat(doc.getArray("chat"), user);
  bindSaving(provider);
  await followServers(servers, { provider, urls, cut });
}

function bindEditor(text, awareness) {
  const view = new EditorView({
    parent: byId("editor"),
    extensions: [
      yCollab(text, awareness),
      keymap.of([...yUndoManagerKeymap, ...standardKeymap]),
      placeholder("Write something …"),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ "aria-labelledby": "title", tabindex: "0" }),
    ],
  });
  let count = 0;
  setInterval(() => {
    if (byId("count").checked) view.dispatch(view.state.replaceSelection(`${++count} `));
  }, 200);
}

function badge(tag, label, color) {
  const made = element(tag, label);
  made.className = "badge";
  made.style.backgroundColor = color;
  return made;
}

function bindPeople(awareness, me) {
  awareness.on("change", () => {
    const users = [...awareness.getStates().values()].flatMap(({ user }) => user ?? []);
    byId("people").replaceChildren(
      ...users.map((user) => badge("li", user === me ? `${user.name} (you)` : user.name, user.color)),
    );
  });
  awareness.setLocalStateField("user", me);
}

function bindChat(chat, me) {
  const log = byId("chat");
  // Lines are only added, but one that was written offline may land between others.
  chat.observe(({ delta, transaction }) => {
    const follows = transaction.local || log.scrollHeight - log.scrollTop - log.clientHeight < 40;
    let at = 0;
    for (const { retain = 0, insert = [] } of delta) {
      const next = log.children[at] ?? null;
      for (const { from, color, text } of insert)
        log.insertBefore(element("div", badge("b", from, color), " ", text), next);
      at += retain + insert.length;
    }
    if (follows) log.scrollTop = log.scrollHeight;
  });
  byId("say").addEventListener("submit", (event) => {
    event.preventDefault();
    const text = byId("line").value.trim();
    if (text !== "") chat.push([{ from: me.name, color: me.color, text }]);
    event.target.reset();
  });
}

function bindSaving(provider) {
  provider.addEventListener("status", () => {
    const { unsaved, route, refusal } = provider;
    const state = unsaved === 0 ? "All changes saved" : `${counted(unsaved, "change")} to save`;
    show(
      byId("saved"),
      refusal === null ? `${route === null ? "Offline · " : ""}${state}` : `Not saved. ${refusal}`,
    );
    byId("saved").classList.toggle("offline", route === null);
  });
  addEventListener("beforeunload", (event) => {
    if (provider.unsaved > 0) event.preventDefault();
  });
}
