/**
 * A quorum register (docs/course/data-that-merges.md). Any of three or five nodes takes `write` and `read`, also
 * several at once. A read replies with the value, or with null before the first write. Messages are lost, delayed and
 * duplicated, and nodes crash and start again with what they have persisted. A request that meets such a fault may
 * stay unanswered. It is sent only once, and no other has its id.
 *
 * Make the register linearizable: once a request is answered, no later read may show an older value. It must work
 * with any minority of the nodes down. Any two majorities share a node, and a node may send to itself.
 *
 * Hints beyond the chapter:
 *
 * - A replica keeps the value with the highest version, and writes it to disk before it confirms.
 * - Each phase repeats its messages until a majority has answered. An answer counts only for its request and its phase,
 *   and only once for each replica.
 *
 * To test your program:
 *
 *     npm run exercise register
 */
import type { Effect, Setup, Step } from "./runner/contract.ts";

type Message = { value: number };
type Stored = number;

export default function register({ peers, stored }: Setup<Stored>): Step<Message, Stored> {
  let current = stored ?? null;
  return (_now, input) => {
    if (input.type === "message") {
      current = input.message.value;
      return [{ type: "persist", state: current }];
    }
    if (input.type !== "request") return [];
    const { id, operation, value } = input;
    if (operation === "read") return [{ type: "reply", id, value: current }];
    current = value;
    return [
      { type: "persist", state: value },
      ...peers.map((to): Effect<Message> => ({ type: "send", to, message: { value } })),
      { type: "reply", id },
    ];
  };
}
