/** Paxos for one value. A ballot is one number, whose last digit names the proposer: `8.n1` is 81. */
import type { Effect, NodeId, Setup, Step } from "../runner/contract.ts";

type Proposal = { ballot: number; value: number };
type Question = { kind: "prepare"; ballot: number } | { kind: "accept"; ballot: number; value: number };
type Answer = { kind: "promise" | "accepted" | "refuse"; ballot: number; has?: Proposal | undefined };
type Message = Question | Answer;
/** `counter` is the proposer's, and the rest is the acceptor's. */
type Stored = { counter: number; promised: number; accepted?: Proposal };
type Effects = Effect<Message, Stored>[];

interface Attempt {
  readonly ballot: number;
  readonly awaits: "promise" | "accepted";
  readonly answered: Set<NodeId>;
  /** The reported proposal with the highest ballot. Until there is one, a client's value with the ballot 0. */
  best: Proposal;
}

const RETRY: Effect = { type: "set-timer", timer: "retry", min: 150, max: 300 };

export default function paxos({ self, peers, stored }: Setup<Stored>): Step<Message, Stored> {
  const nodes = [self, ...peers];
  const state = stored ?? { counter: 0, promised: 0 };
  const persist: Effect<Message, Stored> = { type: "persist", state };
  const waiting: { id: string; value: number }[] = [];
  let attempt: Attempt | undefined;

  const send = (to: NodeId, message: Message): Effect<Message> => ({ type: "send", to, message });
  const askAll = (question: Question): Effects => nodes.map((to) => send(to, question));

  function prepare(): Effects {
    const [request] = waiting;
    if (request === undefined) return [];
    state.counter++;
    const ballot = 10 * state.counter + self;
    attempt = { ballot, awaits: "promise", answered: new Set(), best: { ballot: 0, value: request.value } };
    return [persist, ...askAll({ kind: "prepare", ballot }), RETRY];
  }

  function answer(question: Question): Answer {
    const { ballot } = question;
    if (ballot < state.promised) return { kind: "refuse", ballot: state.promised };
    state.promised = ballot;
    if (question.kind === "prepare") return { kind: "promise", ballot, has: state.accepted };
    state.accepted = { ballot, value: question.value };
    return { kind: "accepted", ballot };
  }

  function count(from: NodeId, { kind, ballot, has }: Answer): Effects {
    // The next attempt begins above every ballot that an acceptor has named.
    state.counter = Math.max(state.counter, Math.floor(ballot / 10));
    if (ballot !== attempt?.ballot || kind !== attempt.awaits) return [];
    if (has !== undefined && has.ballot > attempt.best.ballot) attempt.best = has;
    if (attempt.answered.add(from).size <= nodes.length / 2) return [];
    const { value } = attempt.best;
    if (kind === "accepted") return waiting.splice(0).map(({ id }) => ({ type: "reply", id, value }));
    attempt = { ...attempt, awaits: "accepted", answered: new Set() };
    return askAll({ kind: "accept", ballot, value });
  }

  return (_now, input) => {
    if (input.type === "request") waiting.push(input);
    if (input.type !== "message") return prepare();
    const { from, message } = input;
    if (message.kind === "prepare" || message.kind === "accept")
      return [persist, send(from, answer(message))];
    return count(from, message);
  };
}
