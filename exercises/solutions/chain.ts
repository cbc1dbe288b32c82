/** CRAQ. The whole log travels towards the tail, and the number of committed values travels back. */
import type { Effect, NewView, NodeId, Setup, Step, View } from "../runner/contract.ts";

type Entry = { id: string; value: number };
type Body =
  | { kind: "log"; log: Entry[] }
  | { kind: "committed"; count: number }
  | { kind: "ask"; id: string }
  | { kind: "answer"; id: string; count: number };
type Message = Body & { view: number };
type Effects = Effect<Message>[];

const AGAIN: Effect = { type: "set-timer", timer: "again", min: 100, max: 100 };

export default function chain({ self }: Setup, view: View): Step<Message, never, NewView> {
  let log: Entry[] = [];
  let committed = 0;
  let hasCaughtUp = view.number === 1;
  const dirtyReads = new Set<string>();

  const neighbour = (step: number): NodeId | undefined => view.nodes[view.nodes.indexOf(self) + step];
  const send = (to: NodeId | undefined, body: Body): Effects =>
    to === undefined ? [] : [{ type: "send", to, message: { ...body, view: view.number } }];
  const askTail = (id: string): Effects => send(view.nodes.at(-1), { kind: "ask", id });
  const show = (id: string, count: number): Effects => [
    { type: "reply", id, value: log.slice(0, count).map(({ value }) => value) },
  ];

  function commit(count: number): Effects {
    const entries = log.slice(committed, count);
    committed += entries.length;
    const replies = entries.map(({ id }): Effect => ({ type: "reply", id }));
    return [...replies, ...send(neighbour(-1), { kind: "committed", count: committed })];
  }

  const passOn = (): Effects =>
    neighbour(1) === undefined ? commit(log.length) : send(neighbour(1), { kind: "log", log });

  function receive(from: NodeId, message: Message): Effects {
    if (message.view !== view.number) return [];
    switch (message.kind) {
      case "log":
        if (message.log.length > log.length) log = message.log;
        hasCaughtUp = true;
        return passOn();
      case "committed":
        return commit(message.count);
      case "ask":
        return hasCaughtUp ? send(from, { kind: "answer", id: message.id, count: log.length }) : [];
      case "answer":
        dirtyReads.delete(message.id);
        return show(message.id, message.count);
    }
  }

  return (_now, input) => {
    if (input.type === "message") return receive(input.from, input.message);
    if (input.type === "view") view = input.view;
    if (input.type !== "request") return [AGAIN, ...passOn(), ...[...dirtyReads].flatMap(askTail)];
    const { id, operation, value } = input;
    if (operation === "read") {
      if (hasCaughtUp && committed === log.length) return show(id, committed);
      dirtyReads.add(id);
      return askTail(id);
    }
    // A new head may not have heard of its view yet.
    if (neighbour(-1) !== undefined) return [];
    log.push({ id, value });
    return passOn();
  };
}
