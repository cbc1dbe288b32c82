/** Bugs of the RESP endpoint. */
import type { PlantedBug } from "../bug.ts";

export const RESP_BUGS: readonly PlantedBug[] = [
  {
    name: "reply-to-wrong-request",
    breaks: "Replies are sent as they become ready: a pipelined request gets the reply of another one.",
    file: "slot-queue.ts",
    find: `return this.#first;`,
    replace: `const { last } = this.#before((each) => each.answered);
    const ready = last?.nextSlot;
    if (last !== undefined && ready !== undefined) {
      last.nextSlot = ready.nextSlot;
      if (this.#last === ready) this.#last = last;
      ready.nextSlot = this.#first;
      this.#first = ready;
    }
    return this.#first;`,
    scenarios: ["pipelines"],
  },
  {
    name: "command-passes-other-shard",
    breaks: "A command starts while an earlier one of its connection is under way in another shard.",
    file: "resp/order.ts",
    find: `operation.route!.isClusterAware && isShard(lane)`,
    replace: `isShard(lane)`,
    scenarios: ["pipeline-order"],
  },
  {
    name: "pipelined-reads-go-back",
    breaks: "A pipelined read shows an older state of its shard than the read before it.",
    file: "resp/operations.ts",
    find: `answer(reply, hasMoved ? ELSEWHERE : seen);`,
    replace: `answer(reply, null);`,
    scenarios: ["pipeline-order"],
  },
  {
    name: "second-reading-is-ignored",
    breaks: "Reads of several shards count as one point in time, though their keys have changed in between.",
    file: "read-twice.ts",
    find: `done(replies, unchanged);`,
    replace: `done(replies, calls.length);`,
    scenarios: ["pipeline-order"],
  },
];
