/**
 * A chain (docs/course/chains.md) of up to four nodes keeps a list of numbers. Messages are lost, delayed and duplicated.
 *
 * An authority issues views. A `view` has a `number`, and lists its `nodes` from the head to the tail. A node starts with
 * a view, and gets later ones as the input `view`, at times late. The authority drops only nodes that have crashed, and
 * you need no disk. A node returns empty, as the tail of a new view, so it starts with a number above 1. Until an append
 * is acknowledged with that node in the chain, no other returns, and one of the older nodes stays up.
 *
 * A request `append` brings a new `value` to the head, which ignores it if it has not heard that it is the head. A
 * request `read` comes to any node, and wants the list as an array. Each is sent only once.
 *
 * - A value is committed when the tail has it. Only then reply to its append, from any node, or show it in a read.
 * - A read shows every value that was acknowledged or read before it came, and all reads show one order.
 * - An append must succeed even if no message can skip a node on its way towards the tail.
 * - Once all appends are committed and the network has worked for 10 s, each node answers reads without asking another.
 * - Around a new view, nodes may drop requests for up to 10 s. They must answer all others, as long as the view lasts.
 *   Lost messages may delay that.
 *
 * To act later, return `{ type: "set-timer", timer: "again", min: 100, max: 100 }`.
 *
 * Hints beyond the chapter:
 *
 * - Entries, acknowledgements and queries to the tail can be lost, so send them again until they are confirmed or
 *   answered.
 * - A new tail answers nothing until it has all that its predecessor had in the new view.
 * - Every message carries the number of its view, so that a node can ignore a late one from an earlier chain.
 *
 * To test your program:
 *
 *     npm run exercise chain
 */
import type { NewView, Setup, Step, View } from "./runner/contract.ts";

type Message = { id: string; value: number };

export default function chain({ self }: Setup, view: View): Step<Message, never, NewView> {
  const log: number[] = [];
  return (_now, input) => {
    if (input.type === "view") view = input.view;
    if (input.type !== "request" && input.type !== "message") return [];
    if (input.type === "request" && input.operation === "read")
      return [{ type: "reply", id: input.id, value: log }];
    const { id, value } = input.type === "request" ? input : input.message;
    log.push(value);
    const successor = view.nodes[view.nodes.indexOf(self) + 1];
    return [
      successor === undefined
        ? { type: "reply", id }
        : { type: "send", to: successor, message: { id, value } },
    ];
  };
}
