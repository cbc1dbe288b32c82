/**
 * A set that merges (docs/course/data-that-merges.md). Each of three nodes answers `add`, `remove` and `read` at
 * once, without asking the others. A read replies with an array that has each element once. Messages are lost,
 * delayed and duplicated for any length of time. You need no disk: a node crashes only when all agree, and stays
 * down while the others go on.
 *
 * Once the network works, all nodes must have the same elements within 10 s. A remove takes away the adds that its
 * node has seen, and no others: an element can be added again, and an add wins against a remove that did not see it.
 *
 * Hints beyond the chapter:
 *
 * - A replica stores new tags and marks on disk before it answers the client, and keeps sending its state to the
 *   others.
 *
 * To test your program:
 *
 *     npm run exercise set
 */
import type { Effect, Setup, Step } from "./runner/contract.ts";

type Message = { elements: number[] };

export default function set({ peers }: Setup): Step<Message> {
  const elements = new Set<number>();
  return (_now, input) => {
    if (input.type === "request") {
      if (input.operation === "add") elements.add(input.value);
      if (input.operation === "remove") elements.delete(input.value);
      return [{ type: "reply", id: input.id, value: input.operation === "read" ? [...elements] : null }];
    }
    if (input.type === "message") {
      for (const element of input.message.elements) elements.add(element);
      return [];
    }
    return [
      { type: "set-timer", timer: "gossip", min: 100, max: 200 },
      ...peers.map((to): Effect<Message> => ({ type: "send", to, message: { elements: [...elements] } })),
    ];
  };
}
