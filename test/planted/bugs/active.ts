/** Bugs of active replication. */
import type { PlantedBug } from "../bug.ts";

const ACTIVE = "src/protocols/active";
const scenarios = ["active"] as const;

export const ACTIVE_BUGS: readonly PlantedBug[] = [
  {
    name: "executed-before-a-majority",
    breaks: "A uniform write is executed as soon as one disk has it.",
    file: `${ACTIVE}/commit.ts`,
    find: " && !isUniform(r.log.at(index + 1))",
    replace: "",
    scenarios,
  },
  {
    name: "lasting-write-gets-first-answer",
    breaks: "A write that asks for a majority is answered like all others.",
    file: `${ACTIVE}/front-end.ts`,
    find: ' || ack !== "primary"',
    replace: "",
    scenarios,
  },
  {
    name: "member-announces-before-sync",
    breaks: "A member tells the others that it has entries which are not durable yet.",
    file: `${ACTIVE}/commit.ts`,
    find: "const match = r.out.durableIndex;",
    replace: "const match = r.log.lastIndex;",
    scenarios,
  },
  {
    name: "second-answer-counts",
    breaks: "A front end passes on every answer, not only the first.",
    file: `${ACTIVE}/open-requests.ts`,
    find: "open.isAnswered = true;",
    replace: "",
    scenarios,
  },
  {
    name: "open-proposal-is-passed",
    breaks: "A request is delivered although an open one may still get a lower priority.",
    file: `${ACTIVE}/agreed.ts`,
    find: "return first.priority - 1;",
    replace: "return clock;",
    scenarios,
  },
  {
    name: "priority-of-a-minority",
    breaks: "A priority is agreed before a majority has proposed one.",
    file: `${ACTIVE}/agreed.ts`,
    find: "if (poll.length * 2 <= this.#voices.length) return;",
    replace: "",
    scenarios,
  },
  {
    name: "lowest-priority-is-agreed",
    breaks: "The lowest proposal becomes the priority.",
    file: `${ACTIVE}/agreed.ts`,
    find: "Math.max(this.#lastAgreed, ...poll)",
    replace: "Math.max(this.#lastAgreed, Math.min(...poll))",
    scenarios,
  },
  {
    name: "restarted-member-keeps-its-term",
    breaks: "A member that has forgotten what it said goes on in the same multicast.",
    file: `${ACTIVE}/terms.ts`,
    find: "if (term === r.forgottenTerm) {",
    replace: "if (term < 0) {",
    scenarios,
  },
  {
    name: "first-member-skips-takeover",
    breaks: "The first member begins a term with its own log, though others may be ahead.",
    file: `${ACTIVE}/terms.ts`,
    find: "if (view.epoch > r.epoch) r.reign = null;",
    replace: "",
    scenarios,
  },
  {
    name: "read-skips-the-order",
    breaks: "Every member reads as if it were the sequencer.",
    file: `${ACTIVE}/front-end.ts`,
    find: 'if (r.reign !== null && r.options.order === "sequencer")',
    replace: "if (r.isMember)",
    scenarios,
  },
  {
    name: "overtaken-write-is-executed",
    breaks: "A write that its front end has refused at a barrier is executed all the same.",
    file: `${ACTIVE}/delivery.ts`,
    find: "if (barriers < present.barriers &&",
    replace: "if (barriers < 0 &&",
    scenarios,
  },
  {
    name: "fed-entries-are-appended-again",
    breaks: "A member appends from the order what it was fed already.",
    file: `${ACTIVE}/delivery.ts`,
    find: "if (lacking > 0) append(r, backlog.slice(-lacking));",
    replace: "append(r, [...backlog]);",
    scenarios,
  },
];
