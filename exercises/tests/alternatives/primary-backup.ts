/** Ships the log in batches on a timer, and counts confirmed lengths. Reads are entries too, and early requests wait. */
import type { Effect, NewView, NodeId, Request, Setup, Step, View } from "../../runner/contract.ts";

type Stored = { adoptedIn: number; log: Request[] };
type Body =
  | { kind: "collect" }
  | ({ kind: "have" } & Stored)
  | { kind: "entries"; after: number; entries: Request[] }
  | { kind: "stored"; length: number };
type Message = Body & { view: number };
type Effects = Effect<Message, Stored>[];

const BATCH = 3;

export default function primaryBackup(
  { self, stored }: Setup<Stored>,
  view: View,
): Step<Message, Stored, NewView> {
  let state = stored ?? { adoptedIn: 0, log: [] };
  let offers = new Map<NodeId, Stored>();
  let lengths = new Map<NodeId, number>();
  let queue: Request[] = [];
  let answered = 0;

  const send = (to: NodeId, body: Body): Effects => [
    { type: "send", to, message: { ...body, view: view.number } },
  ];

  function lead(): Effects {
    const backups = view.nodes.slice(1);
    if (state.adoptedIn < view.number) {
      const silent = backups.filter((to) => !offers.has(to));
      if (silent.length > 0) return silent.flatMap((to) => send(to, { kind: "collect" }));
      const [best] = [state, ...offers.values()].sort(
        (a, b) => b.adoptedIn - a.adoptedIn || b.log.length - a.log.length,
      );
      state = { adoptedIn: view.number, log: best!.log };
    }
    const { log } = state;
    log.push(...queue.splice(0));
    const effects: Effects = [{ type: "persist", state }];
    for (const to of backups) {
      // The first message has the whole log, since it replaces the backup's.
      const after = lengths.get(to) ?? 0;
      const entries = lengths.has(to) ? log.slice(after, after + BATCH) : log;
      if (entries.length > 0) effects.push(...send(to, { kind: "entries", after, entries }));
    }
    for (; answered < Math.min(log.length, ...backups.map((to) => lengths.get(to) ?? 0)); answered++) {
      const appends = log.slice(0, answered).filter(({ operation }) => operation === "append");
      effects.push({ type: "reply", id: log[answered]!.id, value: appends.map(({ value }) => value) });
    }
    return effects;
  }

  return (_now, input) => {
    if (input.type === "view")
      [view, offers, lengths, queue, answered] = [input.view, new Map(), new Map(), [], 0];
    if (input.type === "request" && view.nodes[0] === self) queue.push(input);
    if (input.type === "request") return [];
    if (input.type !== "message")
      return view.nodes[0] === self
        ? [...lead(), { type: "set-timer", timer: "tick", min: 40, max: 60 }]
        : [];
    const { from, message } = input;
    if (message.view !== view.number) return [];
    if (message.kind === "collect") return send(from, { kind: "have", ...state });
    if (message.kind === "have") offers.set(from, message);
    if (message.kind === "stored") lengths.set(from, Math.max(message.length, lengths.get(from) ?? 0));
    if (message.kind !== "entries") return [];
    if (state.adoptedIn < view.number) state = { adoptedIn: view.number, log: [] };
    state.log.splice(message.after, message.entries.length, ...message.entries);
    return [{ type: "persist", state }, ...send(from, { kind: "stored", length: state.log.length })];
  };
}
