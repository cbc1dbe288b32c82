/**
 * The sequencer persists a log, and executes it like any replica, from messages to itself. It announces the log's length,
 * and replicas ask for what they lack. Snapshots include the results, so that each node answers its own clients.
 */
import type { Effect, NodeId, Replica, Request, Setup, Step } from "../../runner/contract.ts";

type Message =
  | Request
  | { type: "entries"; after: number; entries: Request[] }
  | { type: "fetch"; after: number }
  | { type: "snapshot"; state: string; results: Map<string, number> };
type Effects = Effect<Message, Request[]>[];

const BATCH = 10;

export default function stateMachine(
  { self, peers, stored: log = [] }: Setup<Request[]>,
  replica: Replica,
): Step<Message, Request[]> {
  let results = new Map(log.map(({ id, value }) => [id, replica.execute(value)]));

  const send = (to: number, message: Message): Effects => [{ type: "send", to: to as NodeId, message }];
  const tail = (after: number): Message => ({ type: "entries", after, entries: log.slice(after) });
  const multicast = (after: number): Effects => [self, ...peers].flatMap((to) => send(to, tail(after)));

  return (_now, input) => {
    if (input.type === "request") {
      const value = results.get(input.id);
      return value === undefined ? send(1, input) : [{ type: "reply", id: input.id, value }];
    }
    if (input.type !== "message")
      return self === 1
        ? [...multicast(log.length), { type: "set-timer", timer: "beat", min: 500, max: 500 }]
        : [];
    const { from, message } = input;
    switch (message.type) {
      case "request":
        if (log.some(({ id }) => id === message.id)) return [];
        return [{ type: "persist", state: log }, ...multicast(log.push(message) - 1)];
      case "entries":
        if (message.after > results.size) return send(1, { type: "fetch", after: results.size });
        for (const { id, value } of message.entries)
          if (!results.has(id)) results.set(id, replica.execute(value));
        return [];
      case "fetch":
        if (results.size - message.after < BATCH) return send(from, tail(message.after));
        return send(from, { type: "snapshot", state: replica.snapshot(), results });
      case "snapshot":
        if (message.results.size <= results.size) return [];
        replica.restore(message.state);
        results = message.results;
        return [];
    }
  };
}
