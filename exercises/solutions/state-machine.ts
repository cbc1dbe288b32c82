/** The sequencer numbers the requests. It keeps no log, so a replica that stays behind gets a snapshot. */
import type { Effect, NodeId, Replica, Setup, Step } from "../runner/contract.ts";

type Snapshot = { executed: number; state: string };
type Message =
  | { kind: "submit" | "result"; id: string; value: number }
  | { kind: "ordered"; number: number; value: number }
  | { kind: "progress"; executed: number }
  | ({ kind: "snapshot" } & Snapshot);
/** Only the sequencer persists. */
type Stored = Snapshot & { results: Map<string, number> };
type Effects = Effect<Message, Stored>[];

const SEQUENCER = 1 as NodeId;
const REPORT: Effect = { type: "set-timer", timer: "report", min: 200, max: 300 };

export default function stateMachine(
  { peers, stored }: Setup<Stored>,
  replica: Replica,
): Step<Message, Stored> {
  const results = stored?.results ?? new Map<string, number>();
  const heldBack = new Map<number, number>();
  let executed = 0;

  const send = (to: NodeId, message: Message): Effect<Message> => ({ type: "send", to, message });
  const snapshot = (): Snapshot => ({ executed, state: replica.snapshot() });

  function install(offered: Snapshot): void {
    if (offered.executed <= executed) return;
    replica.restore(offered.state);
    executed = offered.executed;
  }

  function order(id: string, value: number): Effects {
    if (results.has(id)) return [];
    results.set(id, replica.execute(value));
    const ordered: Message = { kind: "ordered", number: ++executed, value };
    return [{ type: "persist", state: { ...snapshot(), results } }, ...peers.map((to) => send(to, ordered))];
  }

  function receive(from: NodeId, message: Message): Effects {
    switch (message.kind) {
      case "submit": {
        const { id, value } = message;
        return [...order(id, value), send(from, { kind: "result", id, value: results.get(id)! })];
      }
      case "result":
        return [{ type: "reply", id: message.id, value: message.value }];
      case "progress":
        return message.executed < executed ? [send(from, { kind: "snapshot", ...snapshot() })] : [];
      case "snapshot":
        install(message);
        break;
      case "ordered":
        heldBack.set(message.number, message.value);
    }
    while (heldBack.has(executed + 1)) replica.execute(heldBack.get(++executed)!);
    return [];
  }

  if (stored !== undefined) install(stored);
  return (_now, input) => {
    if (input.type === "message") return receive(input.from, input.message);
    if (input.type === "request")
      return [send(SEQUENCER, { kind: "submit", id: input.id, value: input.value })];
    return [send(SEQUENCER, { kind: "progress", executed }), REPORT];
  };
}
