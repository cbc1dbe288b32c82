/**
 * An election (docs/course/raft.md), among three or five nodes. The winner of a term says so with the effect
 * `leader`. Messages take 5 ms, but are lost, delayed and duplicated, and nodes crash and start again with what they
 * have persisted.
 *
 * No term may have two leaders, and a minority may elect none. Whenever a majority is up and connected, it must
 * within 5 s have a leader that stays. So one that crashes or is cut off is replaced, in a higher term. A timer fires
 * once, at a random time between its `min` and `max`; setting it again replaces it.
 *
 * Hints beyond the chapter:
 *
 * - Count a vote only in the term for which it was given, and a duplicated vote only once.
 *
 * To test your program:
 *
 *     npm run exercise election
 */
import type { Effect, Setup, Step } from "./runner/contract.ts";

type Message = { term: number };
type Stored = { term: number };

export default function election({ self, peers, stored }: Setup<Stored>): Step<Message, Stored> {
  const state = stored ?? { term: 0 };
  const wait: Effect<Message> = { type: "set-timer", timer: "election", min: 150, max: 300 };
  return (_now, input) => {
    if (input.type === "message") state.term = Math.max(state.term, input.message.term);
    if (input.type !== "timer") return [wait];
    const effects: Effect<Message, Stored>[] = [];
    if (input.timer === "election") {
      state.term++;
      effects.push({ type: "persist", state }, { type: "leader", leader: self, epoch: state.term });
    }
    for (const to of peers) effects.push({ type: "send", to, message: { term: state.term } });
    return [...effects, { type: "set-timer", timer: "heartbeat", min: 50, max: 50 }];
  };
}
