/** Bugs of primary-backup replication. */
import type { PlantedBug } from "../bug.ts";

const scenarios = ["primary"] as const;

export const PRIMARY_BUGS: readonly PlantedBug[] = [
  {
    name: "old-primary-is-heard",
    breaks: "Who has entered a view goes on acknowledging what the primary of an earlier one sends.",
    file: "primary.ts",
    find: `  if (epochOf(m.term) < r.epoch) {`,
    replace: `  if (m.type === "append" && m.term < r.term) {
    r.out.sendAfterLog(from, { type: "have", term: m.term, round: 0, match: m.prevIndex + m.entries.length, last: m.prevIndex + m.entries.length, commit: 0, needsSnapshot: false });
    return;
  }
  if (epochOf(m.term) < r.epoch) {`,
    scenarios,
  },
  {
    name: "backup-acknowledges-before-sync",
    breaks: "A backup acknowledges entries before they are durable.",
    file: "outbox.ts",
    find: `this.#sendAfter(to, message, Math.max(this.#stateWrite, this.#logWrite));`,
    replace: `this.#sendAfter(to, message, this.#stateWrite);`,
    scenarios,
  },
  {
    name: "epoch-not-durable",
    breaks: "A replica speaks in a view before it is durable that it has entered it.",
    file: "outbox.ts",
    find: `this.#sendAfter(to, message, this.#stateWrite);`,
    replace: `this.#sendAfter(to, message, 0);`,
    scenarios,
  },
  {
    name: "learner-counted-too-early",
    breaks: "A learner is reported that still lacks something that is committed.",
    file: "learners.ts",
    find: `if (!learners.counted.has(learner) || match < needed) continue;`,
    replace: `if (!learners.counted.has(learner)) continue;`,
    scenarios,
  },
  {
    name: "reported-learner-not-counted",
    breaks: "After a learner was reported, entries are committed without it.",
    file: "primary-state.ts",
    find: `  for (const learner of primaryState.counted) index = Math.min(index, r.peers.get(learner)!.match);
`,
    replace: "",
    scenarios,
  },
  {
    name: "own-log-taken-for-the-newest",
    breaks: "A new primary begins with its own log, whatever the others have.",
    file: "takeover.ts",
    find: `if (takeover.source === null) takeover.source = r.id;`,
    replace: `if (r.id > 0) takeover.source = r.id;`,
    scenarios,
  },
  {
    name: "takeover-without-everybody",
    breaks: "A new primary does not wait for what all members have to say.",
    file: "takeover.ts",
    find: `if (r.installing || !r.view!.members.every((member) => member === r.id || answers.has(member))) return;`,
    replace: `if (r.installing || (answers.size === 0 && r.view!.members.length > 1)) return;`,
    scenarios,
  },
  {
    name: "acknowledged-entry-truncated",
    breaks: "Where two logs part is found one entry too early.",
    file: "history.ts",
    find: `if (same !== undefined) return Math.min(run.last, same.last);`,
    replace: `if (same !== undefined) return Math.min(run.last, same.last) - 1;`,
    scenarios,
  },
  {
    name: "all-is-a-majority",
    breaks: "What asks for all members is committed with a majority of them.",
    file: "primary-state.ts",
    find: `return { primary, majority, all: matches[matches.length - 1]! };`,
    replace: `return { primary, majority, all: majority };`,
    scenarios,
  },
  {
    name: "own-ack-is-ignored",
    breaks: "A write waits for what its group says, whatever it asks for itself.",
    file: "primary.ts",
    find: `input.ack ?? r.ack`,
    replace: `r.ack`,
    scenarios,
  },
  {
    name: "own-ack-is-not-forwarded",
    breaks: "A node that passes a write on to the primary does not say what it asks for.",
    file: "router.ts",
    find: `      ack: request.ack,`,
    replace: `      ack: null,`,
    scenarios: ["own-acks"],
  },
  {
    name: "backup-does-not-ask",
    breaks: "A backup answers a linearizable read by what it knows to be committed.",
    file: "reads.ts",
    find: `if (r.ready) r.out.emit(`,
    replace: `if (r.ready || r.follows) r.out.emit(`,
    scenarios,
  },
  {
    name: "earlier-view-is-entered",
    breaks: "A replica goes back to a view that it hears of late, and has left behind.",
    file: "view.ts",
    find: `if (view.epoch < r.epoch || (known !== null && view.epoch < known.epoch)) return;`,
    replace: `if (view.epoch < r.epoch - 1) return;`,
    scenarios,
  },
  {
    name: "follows-without-comparing",
    breaks: "A backup takes its log for a part of the new primary's, as it was one of the last one's.",
    file: "shipping-replica.ts",
    find: `    this.term = term;
    this.follows = false;`,
    replace: `    this.term = term;`,
    scenarios,
  },
  {
    name: "commits-before-established",
    breaks: "A primary commits in a view that is not established yet.",
    file: "primary-state.ts",
    find: `if (!r.view!.established || r.commitIndex === r.log.lastIndex) return;`,
    replace: `if (r.commitIndex === r.log.lastIndex) return;`,
    scenarios,
  },
  {
    name: "synchronised-too-early",
    breaks: "A view is reported as ready to be established when a majority of its members has everything.",
    file: "primary-state.ts",
    find: `durableAt(r).all >=`,
    replace: `durableAt(r).majority >=`,
    scenarios,
  },
  {
    name: "one-term-for-two-incarnations",
    breaks:
      "A primary that restarts goes on in the term of its earlier incarnation, of whose entries it has lost some.",
    file: "terms.ts",
    find: `const term = Math.max(seen, firstTermOf(epoch)) + 1;`,
    replace: `const term = Math.max(seen, firstTermOf(epoch) + 1);`,
    scenarios,
  },
  {
    name: "diverged-state-is-kept",
    breaks: "A replica that has applied what the group does not have cuts its log, and keeps its state.",
    file: "shipping-replica.ts",
    find: `    const applied = this.shownIndex > index;`,
    replace: `    const applied = this.log.startIndex > index;
    this.appliedIndex = Math.min(this.appliedIndex, Math.max(index, this.log.startIndex));
    this.commitIndex = this.appliedIndex;`,
    scenarios,
  },
  {
    name: "diverged-learner-of-a-view-that-fails",
    breaks:
      "A learner gives up what it has for a view that is not established, and may be a member of the next one.",
    file: "feeding.ts",
    find: `  if (isTentative && (r.view!.learners.includes(peer) || r.isReader(peer))) return;
`,
    replace: "",
    scenarios,
  },
  {
    name: "restarted-backup-is-not-told",
    breaks: "A backup that restarts in a group without writes never learns what is committed.",
    file: "feeding.ts",
    find: `    progress.sentCommit = m.commit;
    progress.commit = m.commit;
`,
    replace: "",
    scenarios,
  },
];
