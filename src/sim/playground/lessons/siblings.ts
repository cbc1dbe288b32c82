// Playground lesson: "Two writes, and both survive"
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";

export const siblings: Lesson = {
  id: "siblings",
  title: "Two writes, and both survive",
  question:
    "A multi-value register gets a write on each side of a partition, Bob's a little later than Ada's. What does it hold once the sides meet?",
  choices: ["Bob's value, which is the later one", "Both values", "The value from before the partition"],
  steps: 5,
  setup: { protocol: "gossip", nodes: 2, seed: 1, conflicts: "siblings" },
  script,
};

function* script(scene: Scene): Script {
  const first = request("Ada", "n1", "SET dinner soup");
  yield {
    text: `Both nodes accept writes. Send \`${first.command}\` to n1.`,
    task: task("Propose soup", first),
    figure: () => scene.values("dinner"),
    until: () => scene.hasEnded(first) && scene.allHold("dinner", "soup"),
    outcome: () =>
      "n1 has told n2. Each value carries a version vector, which says what its writer had seen.",
  };
  const ada = request("Ada", "n1", "SET dinner pizza");
  yield {
    text: `Cut the link between n1 and n2, and send \`${ada.command}\` to n1.`,
    task: task("Cut, and propose pizza", { type: "cut", from: "n1", to: "n2" }, ada),
    shows: () => scene.value("n1", "dinner") === "pizza",
    outcome: () => "n1 had seen the soup, so pizza replaces it there.",
  };
  const bob = request("Bob", "n2", "SET dinner curry");
  yield {
    text: `Send \`${bob.command}\` to n2.`,
    task: task("Propose curry", bob),
    shows: () => scene.value("n2", "dinner") === "curry",
    outcome: () =>
      "Curry replaces the soup at n2, which knows nothing of pizza. The two writes are concurrent.",
  };
  yield {
    text: "Heal the network, and wait for the nodes to exchange their writes.",
    task: task("Heal the network", { type: "heal" }),
    speed: "fast",
    until: () => scene.hasConverged,
    shows: () => scene.value("n1", "dinner")?.includes(" | ") === true,
    outcome: () =>
      `\`${scene.value("n1", "dinner")}\`. Neither write had seen the other, so both stay, as siblings. The soup is gone.`,
  };
  const both = request("Ada", "n1", "SET dinner curry-pizza");
  yield {
    text: `Only the application knows how to merge them. Send \`${both.command}\` to n1.`,
    task: task("Merge the siblings", both),
    until: () => scene.hasEnded(both) && scene.allHold("dinner", "curry-pizza"),
    outcome: () => "This write had seen both siblings, so it replaces both, at every node.",
  };
  return {
    answer: 1,
    explanation:
      "Timestamps would have dropped Ada's write, although Bob never saw it. A version vector tells a write that replaces another from one that only happened beside it. The register keeps exactly the values that no later write has seen.",
    inPractice:
      "Create the keyspace with `--conflicts siblings`. `KVORUM SIBLINGS key` returns all values and a token, and `KVORUM RESOLVE key token value` replaces just those, so a write that arrives meanwhile survives too.",
    tryNext: "Go back to step 3, and heal the network and wait before Bob writes. Are there still siblings?",
  };
}
