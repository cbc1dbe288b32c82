/**
 * A replicated state machine (docs/course/state-machines.md). Each of three nodes has a `replica` of a program, with
 * the methods `execute(value)`, `snapshot()` and `restore(snapshot)`. Messages are lost, delayed and duplicated. Any node
 * can crash, and starts again with what it has persisted and with a replica that has executed nothing.
 *
 * A request `execute` brings a new `value` to any node. Reply with the result that `replica.execute(value)` has
 * returned, at whichever node. The client repeats its request, with the same `id`, until it has the reply.
 *
 * - All replicas execute the values in one order, each once. A running replica never returns to an earlier state.
 * - Node 1 is the sequencer, for good. Requests may wait while it is away, but not for another replica.
 * - While nothing fails, every replica executes every value itself.
 * - A replica that has missed values catches up, even if no further request comes. If it has missed 100, it may execute
 *   at most 50 of them.
 *
 * To act later, return `{ type: "set-timer", timer: "again", min: 200, max: 200 }`. To write to the disk, return
 * `{ type: "persist", state }`, and find that state as `stored` in the setup.
 *
 * Hints beyond the chapter:
 *
 * - Before the sequencer sends a number or a result, it writes the number and the request's id to its disk, with the
 *   request or with the state after it. A repeated request gets the result of its first execution.
 * - A snapshot travels with the number of its last request. Ignore one that is not ahead of the replica, since a
 *   delayed one would undo requests.
 * - A replica never computes the results of the requests that a snapshot skips. If its clients wait for those, it needs
 *   them from another replica.
 * - No gap tells a replica that it has missed the last request. So it reports its count to the sequencer at intervals,
 *   and gets the missing requests or a snapshot in return.
 *
 * To test your program:
 *
 *     npm run exercise state-machine
 */
import type { Effect, Replica, Setup, Step } from "./runner/contract.ts";

type Message = { value: number };

export default function stateMachine({ peers }: Setup, replica: Replica): Step<Message> {
  return (_now, input) => {
    if (input.type === "message") replica.execute(input.message.value);
    if (input.type !== "request") return [];
    const { id, value } = input;
    return [
      ...peers.map((to): Effect<Message> => ({ type: "send", to, message: { value } })),
      { type: "reply", id, value: replica.execute(value) },
    ];
  };
}
