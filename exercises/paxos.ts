/**
 * Paxos (docs/course/paxos.md), among three or five nodes, which choose one value once and for all. Each node is both
 * a proposer and an acceptor, and may send to itself. Messages take about 5 ms, but are lost, delayed and duplicated,
 * and nodes crash and start again with what they have persisted.
 *
 * A request `propose` brings a new `value`, and is sent only once. Any node can get requests, several at once, and also
 * after a value was chosen. Reply to each with the chosen value: all replies must be equal, and a value that a client
 * has proposed.
 *
 * A node that reaches a majority must reply in the end, unless it has crashed since the request. So try again when an
 * attempt fails. The effect `{ type: "set-timer", timer: "retry", min: 150, max: 300 }` brings the input
 * `{ type: "timer", timer: "retry" }` once, after 150 to 300 ms. Setting a timer again replaces it.
 *
 * Hints beyond the chapter:
 *
 * - A proposer stores its counter on disk before it sends a ballot, and begins again above all ballots that it has
 *   seen.
 * - In both phases, an answer names its ballot. The proposer counts only the answers for its current ballot, and each
 *   acceptor once.
 * - A ballot has only one value, so promises that arrive after the proposer has sent it change nothing.
 * - If accepting did not count as promising, a delayed accept with a lower ballot could replace the value.
 *
 * To test your program:
 *
 *     npm run exercise paxos
 */
import type { Effect, NodeId, Setup, Step } from "./runner/contract.ts";

type Message = { kind: "accept" | "accepted"; value: number };
type Stored = { accepted: number };
type Effects = Effect<Message, Stored>[];

export default function paxos({ self, peers, stored }: Setup<Stored>): Step<Message, Stored> {
  const nodes = [self, ...peers];
  const waiting: string[] = [];
  const votes = new Set<NodeId>();
  let state = stored;

  function receive(from: NodeId, { kind, value }: Message): Effects {
    if (kind === "accept") {
      state ??= { accepted: value };
      return [
        { type: "persist", state },
        { type: "send", to: from, message: { kind: "accepted", value: state.accepted } },
      ];
    }
    if (votes.add(from).size <= nodes.length / 2) return [];
    return waiting.splice(0).map((id) => ({ type: "reply", id, value }));
  }

  return (_now, input) => {
    if (input.type === "message") return receive(input.from, input.message);
    if (input.type !== "request") return [];
    waiting.push(input.id);
    return nodes.map((to) => ({ type: "send", to, message: { kind: "accept", value: input.value } }));
  };
}
