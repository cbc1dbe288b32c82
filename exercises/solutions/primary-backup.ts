/**
 * For each request, the primary sends its whole log to the backups, and waits for their answers. That stores an append,
 * and proves for a read that the view still lasts. The same exchange collects the logs when a view starts.
 */
import type { Effect, Input, NewView, NodeId, Setup, Step, View } from "../runner/contract.ts";

/** `view` is that of the primary which has last adopted the log. */
type Log = { view: number; values: number[] };
type Message = { view: number; id: string; log: Log };
type Effects = Effect<Message, Log>[];

const START = "start";
const AGAIN: Effect = { type: "set-timer", timer: "again", min: 100, max: 100 };

export default function primaryBackup({ self, stored }: Setup<Log>, view: View): Step<Message, Log, NewView> {
  let log = stored ?? { view: 0, values: [] };
  const waiting = new Map<string, { values: number[]; unconfirmed: Set<NodeId> }>();

  const isPrimary = (): boolean => view.nodes[0] === self;
  const send = (to: NodeId, id: string): Effect<Message> => ({
    type: "send",
    to,
    message: { view: view.number, id, log },
  });

  /** The primary asks itself too, so that a view without backups needs no special case. */
  function begin(id: string): Effects {
    waiting.set(id, { values: log.values, unconfirmed: new Set(view.nodes) });
    return view.nodes.map((to) => send(to, id));
  }

  function receive(from: NodeId, message: Message): Effects {
    if (message.view !== view.number) return [];
    const { id, log: other } = message;
    if ((other.view - log.view || other.values.length - log.values.length) > 0) log = other;
    if (!isPrimary()) return [send(from, id)];
    const request = waiting.get(id);
    if (!request?.unconfirmed.delete(from) || request.unconfirmed.size > 0) return [];
    if (id !== START) return [{ type: "reply", id, value: request.values }];
    log = { ...log, view: view.number };
    return [];
  }

  function handle(input: Input<Message> | NewView): Effects {
    if (input.type === "message") return receive(input.from, input.message);
    if (input.type === "timer")
      return [
        AGAIN,
        ...[...waiting].flatMap(([id, { unconfirmed }]) => [...unconfirmed].map((to) => send(to, id))),
      ];
    if (input.type === "request") {
      // Only the primary adopts a log in its view, but its backups get copies of that.
      if (!isPrimary() || log.view !== view.number) return [];
      if (input.operation === "append") log = { ...log, values: [...log.values, input.value] };
      return begin(input.id);
    }
    if (input.type === "view") view = input.view;
    waiting.clear();
    return isPrimary() ? [AGAIN, ...begin(START)] : [];
  }

  return (_now, input) => {
    const effects = handle(input);
    return [{ type: "persist", state: log }, ...effects];
  };
}
