/** Bugs of chain replication. */
import type { PlantedBug } from "../bug.ts";

const scenarios = ["chain"] as const;

export const CHAIN_BUGS: readonly PlantedBug[] = [
  {
    name: "tail-commits-alone",
    breaks: "The tail commits what it has durably itself, whatever those before it have.",
    file: "commit.ts",
    find: `(r.view!.established ? r.held : r.commitIndex)`,
    replace: `(r.view!.established ? r.out.durableIndex : r.commitIndex)`,
    scenarios,
  },
  {
    name: "chain-commits-before-established",
    breaks: "A chain commits in a view that is not established yet.",
    file: "commit.ts",
    find: `(r.view!.established ? r.held : r.commitIndex)`,
    replace: `r.held`,
    scenarios,
  },
  {
    name: "own-disk-passed-over",
    breaks: "A member passes on what those before it have durably, and does not wait for its own disk.",
    file: "replica.ts",
    find: `return Math.min(this.heldBefore, index);`,
    replace: `return Math.min(this.heldBefore, this.log.lastIndex);`,
    scenarios,
  },
  {
    name: "dirty-read-served-as-clean",
    breaks: "A member with unfinished writes answers a read from its state, and does not ask the tail.",
    file: "reads.ts",
    find: `r.commitIndex === r.log.lastIndex ||`,
    replace: `r.commitIndex > 0 ||`,
    scenarios,
  },
  {
    name: "clean-read-before-linked",
    breaks: "A member whose log may lack something answers reads of keys that nothing in it changes.",
    file: "reads.ts",
    find: `clean === r.log.lastIndex && r.isMember && r.isLinked && r.view!.established`,
    replace: `clean === r.log.lastIndex && r.view !== null`,
    scenarios,
  },
  {
    name: "unfinished-write-overlooked",
    breaks: "A member reads a key from its state though an unfinished write changes it.",
    file: "unapplied-writes.ts",
    find: `(this.#changes.get(key) ?? 0) <= applied`,
    replace: `(this.#changes.get(key) ?? 0) >= 0`,
    scenarios: ["chains"],
  },
  {
    name: "restarted-tail-knows-too-little",
    breaks: "A tail that has restarted says what is committed before it has learnt it again.",
    file: "commit.ts",
    find: `r.joinedAt !== null && r.commitIndex >= r.joinedAt`,
    replace: `r.joinedAt !== null`,
    scenarios,
  },
  {
    name: "chain-learner-not-counted",
    breaks: "After a learner was reported, entries are committed without it.",
    file: "replica.ts",
    find: `    for (const learner of this.trackedLearners.counted) index = Math.min(index, this.peers.get(learner)?.match ?? 0);
`,
    replace: "",
    scenarios,
  },
  {
    name: "chain-enters-earlier-view",
    breaks: "A member goes back to a view that it hears of late, and has left behind.",
    file: "view.ts",
    find: `if (view.epoch < r.epoch) return;`,
    replace: `if (view.epoch < r.epoch - 1) return;`,
    scenarios,
  },
  {
    name: "earlier-head-is-heard",
    breaks: "A member goes on with what it was sent before the head restarted.",
    file: "chain.ts",
    find: `  if (m.term < r.term) return;
`,
    replace: "",
    scenarios,
  },
  {
    name: "restarted-member-is-not-told",
    breaks: "A member that restarts is not told again what those before it have durably.",
    file: "commit.ts",
    find: `  if (m.round > 0) r.repeats = true;
`,
    replace: "",
    scenarios,
  },
];
