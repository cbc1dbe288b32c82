/**
 * A lease with a fencing token (docs/course/leases-and-routing.md). Node 1 is the grantor, node 2 is the store, and nodes
 * 3 to 5 are workers, which all want the lease all the time. Messages take 1 to 5 ms, but are lost, delayed and
 * duplicated, and nodes crash and start again with what they have persisted.
 *
 * `now` is a node's own clock, which goes on through a crash. Clocks show different times, and one can run up to 10%
 * slower than another. All but the grantor's can also jump ahead.
 *
 * With each grant or renewal, a worker returns `{ type: "hold", token, until }`. It then holds the lease until it crashes
 * or its own clock reaches `until`, which may be at most 5 s ahead.
 *
 * - No two workers hold the lease at once, and each new holder has a higher token than all before it.
 * - While nothing fails, the holder keeps the lease without a gap. If it is cut off, another worker takes over.
 * - After a request `revoke` at the grantor, the lease goes to another worker next, unless the grantor crashes first.
 * - A request `write` brings a `value` to a worker. Only while it holds the lease may the worker send that to the store,
 *   which returns `{ type: "deliver", value }`. A write may be lost or delivered twice, but only if something fails.
 * - A worker can pause just before it sends, so a write can arrive at any later time. The store never delivers it after
 *   a write of a later holder.
 *
 * No request needs a reply. To write to the disk, return `{ type: "persist", state }`, and find that state as `stored` in
 * the setup.
 *
 * Hints beyond the chapter:
 *
 * - A grant can arrive late, so it names the request that it answers.
 * - The grantor stores each grant before sending it, so that a crash cannot make it forget a lease.
 *
 * To test your program:
 *
 *     npm run exercise lease
 */
import type { NodeId, Setup, Step } from "./runner/contract.ts";

type Message = { kind: "ask" } | { kind: "grant" } | { kind: "write"; value: number };

const GRANTOR = 1 as NodeId;
const STORE = 2 as NodeId;
const LEASE_MS = 500;

export default function lease({ self }: Setup): Step<Message> {
  let holder: NodeId | undefined;
  let until = 0;
  return (now, input) => {
    if (input.type === "request")
      return now < until && self > STORE
        ? [{ type: "send", to: STORE, message: { kind: "write", value: input.value } }]
        : [];
    if (input.type !== "message") {
      if (self <= STORE) return [];
      return [
        { type: "send", to: GRANTOR, message: { kind: "ask" } },
        { type: "set-timer", timer: "ask", min: 100, max: 150 },
      ];
    }
    const { from, message } = input;
    if (message.kind === "write") return [{ type: "deliver", value: message.value }];
    if (message.kind === "ask" && from !== holder && now < until) return [];
    until = now + LEASE_MS;
    if (message.kind === "grant") return [{ type: "hold", token: 1, until }];
    holder = from;
    return [{ type: "send", to: from, message: { kind: "grant" } }];
  };
}
