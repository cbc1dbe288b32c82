// Playground lesson: "A write that was acknowledged, and lost"
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";

export const lostWrite: Lesson = {
  id: "lost-write",
  title: "A write that was acknowledged, and lost",
  question:
    "A primary answers `OK` without waiting for its backups. No disk fails, and no node crashes. Can the write still be lost?",
  choices: ["No, it is on the primary's disk", "Yes, if a backup takes over without it"],
  steps: 5,
  setup: { protocol: "primary", nodes: 3, seed: 1, ack: "primary" },
  script,
};

function* script(scene: Scene): Script {
  const primary = scene.leader() ?? "n1";
  const backups = scene.names.filter((name) => name !== primary);
  const successor = (): string | undefined => backups.find((name) => scene.replica(name)?.leads === true);
  const first = request("Ada", primary, "SET mail draft");
  yield {
    text: `This keyspace has \`ack primary\`: ${primary} answers once its own disk has a write. Send \`${first.command}\` to ${primary}.`,
    task: task("Write a draft", first),
    figure: () => scene.values("mail"),
    speed: "slow",
    until: () => scene.hasEnded(first) && scene.allHold("mail", "draft"),
    outcome: () => "Ada did not wait for the backups. They have the write now, a moment after the primary.",
  };
  const second = request("Ada", primary, "SET mail sent");
  yield {
    text: `Isolate ${primary} from the other nodes, and send \`${second.command}\` to it at once.`,
    task: task(`Isolate ${primary}, and write`, { type: "isolate", node: primary }, second),
    speed: "slow",
    shows: () => scene.succeeded(second),
    outcome: () =>
      `\`${scene.result(second)}\`. ${primary} does not know yet that it is alone, and its lease as the primary still runs.`,
  };
  yield {
    text: `The others hear nothing from ${primary}. Watch them wait until its lease has run out.`,
    speed: "fast",
    until: () => successor() !== undefined,
    outcome: () =>
      `${successor()} is the primary of a new view. It had to wait for the lease, or there would be two primaries.`,
  };
  const read = request("Ada", successor()!, "GET mail");
  yield {
    text: `Send \`GET mail\` to ${read.node}.`,
    task: task("Read at the new primary", read),
    shows: () => scene.result(read) === "draft",
    outcome: () => `\`${scene.result(read)}\`. Ada's acknowledged write is only on the disk of ${primary}.`,
  };
  yield {
    text: `Heal the network. Will ${primary} bring the write back?`,
    task: task("Heal the network", { type: "heal" }),
    speed: "fast",
    until: () => scene.allHold("mail", "draft"),
    outcome: () =>
      `No. ${primary} returns as a learner, and copies the log of the new primary to become a backup.`,
  };
  return {
    answer: 1,
    explanation:
      "The new primary went on from the log that it had, and clients have acted on what it told them. Putting the missing write back in would change that past, so the old primary has to give it up. Asynchronous replication saves a round trip on every write, and pays for it in a failover.",
    inPractice:
      "Use `--ack primary` for data that you can afford to lose, such as a feed or a cache. The default, `--ack majority`, would have given Ada no `OK`. `kvorum lost` prints the writes that a returning primary gave up.",
    tryNext:
      "In free play, choose `primary` and wait for `all`. Isolate a backup: how long does the next write take?",
  };
}
