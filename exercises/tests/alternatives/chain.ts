/**
 * Each node fetches batches from its predecessor, and only the head acknowledges. A dirty read asks nobody, and waits
 * until all that its node had is committed.
 */
import type { Effect, NewView, NodeId, Setup, Step, View } from "../../runner/contract.ts";

type Message = { view: number } & (
  | { kind: "fetch"; after: number; committed: number }
  | { kind: "batch"; after: number; values: number[]; total: number }
);

const BATCH = 4;

export default function chain({ self }: Setup, view: View): Step<Message, never, NewView> {
  const log: number[] = [];
  let waiting: { id: string; length: number }[] = [];
  let committed = 0;
  let isReady = view.number === 1;

  const fetch = (to: NodeId): Effect<Message> => ({
    type: "send",
    to,
    message: { view: view.number, kind: "fetch", after: log.length, committed },
  });

  function receive(from: NodeId, message: Message): Effect<Message>[] {
    if (message.view !== view.number) return [];
    const { after } = message;
    if (message.kind === "fetch") {
      committed = Math.max(committed, message.committed);
      const values = log.slice(after, after + BATCH);
      return [
        {
          type: "send",
          to: from,
          message: { view: view.number, kind: "batch", after, values, total: log.length },
        },
      ];
    }
    if (after !== log.length) return [];
    log.push(...message.values);
    isReady ||= log.length >= message.total;
    return log.length < message.total ? [fetch(from)] : [];
  }

  return (_now, input) => {
    if (input.type === "view") view = input.view;
    const predecessor = view.nodes[view.nodes.indexOf(self) - 1];
    const effects = input.type === "message" ? receive(input.from, input.message) : [];
    if (input.type === "request" && isReady && (input.operation === "read" || predecessor === undefined)) {
      if (input.operation === "append") log.push(input.value);
      waiting.push({ id: input.id, length: log.length });
    }
    if (view.nodes.at(-1) === self) committed = log.length;
    for (const { id, length } of waiting)
      if (length <= committed) effects.push({ type: "reply", id, value: log.slice(0, length) });
    waiting = waiting.filter(({ length }) => length > committed);
    if (input.type !== "start" && input.type !== "timer") return effects;
    if (predecessor !== undefined) effects.push(fetch(predecessor));
    return [...effects, { type: "set-timer", timer: "poll", min: 100, max: 200 }];
  };
}
