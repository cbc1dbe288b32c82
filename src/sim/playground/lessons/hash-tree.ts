// Playground lesson: "One difference in a thousand"
import { ROOT } from "../../../core/merkle/comparison.ts";
import type { MerkleTree } from "../../../core/merkle/tree.ts";
import type { MessageView } from "../frame.ts";
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { request, task } from "./tasks.ts";
import type { TreeFigure } from "./view.ts";
import { counted } from "./words.ts";

export const hashTree: Lesson = {
  id: "hash-tree",
  title: "One difference in a thousand",
  question:
    "Two replicas hold 1,000 keys and differ in one, but neither knows which. How many hashes must they compare to find it?",
  choices: ["1,000, one for each key", "About 500, on average", "Fewer than 100"],
  steps: 4,
  setup: { protocol: "gossip", nodes: 2, seed: 1, keys: 1000, antiEntropy: 2000 },
  script,
};

/** The root, and the children of each node on the way to the first leaf that differs. */
function wayDown(ours: MerkleTree, theirs: MerkleTree): TreeFigure["levels"] {
  const levels: TreeFigure["levels"][number][] = [];
  for (let first = ROOT, length = 1; ; length = ours.shape.fanout) {
    const cells = [];
    for (let node = first; node < first + length; node++) {
      const { high, low } = ours.hashOf(node);
      cells.push({
        hash: high.toString(16).padStart(8, "0").slice(0, 4),
        differs: !theirs.has(node, high, low),
      });
    }
    levels.push(cells);
    const at = cells.findIndex(({ differs }) => differs);
    if (at < 0 || ours.isLeaf(first + at)) return levels;
    first = ours.firstChildOf(first + at);
  }
}

const drawn = (levels: TreeFigure["levels"]): TreeFigure => ({
  kind: "tree",
  caption: "n1's hashes, marked where n2's were found to differ; zero means no keys",
  levels,
});

function* script(scene: Scene): Script {
  const tree = (node: string): MerkleTree => scene.cluster.hashTree(node)!;
  const root = (node: string): string | undefined => scene.replica(node)?.facts["root"];
  const { fanout } = tree("n1").shape;
  yield {
    text: `Each node sorts its keys into buckets and keeps a hash of each. Every ${fanout} hashes are combined into one, and so on up to a single root. Both roots are \`${root("n1")}\`. Change one key behind n2's back: have all rumors lost, and send \`SET k500 changed\` to n1.`,
    task: task(
      "Change one key in secret",
      { type: "intercept", label: "rumors" },
      request("Ada", "n1", "SET k500 changed"),
    ),
    figure: () => drawn(wayDown(tree("n1"), tree("n2")).slice(0, 1)),
    shows: () => !scene.hasConverged,
    outcome: () =>
      `n1's root is now \`${root("n1")}\`. One key changed the hash of its bucket, and every hash above that.`,
  };
  const levels = wayDown(tree("n1"), tree("n2"));
  yield {
    text: "Every few seconds, one node sends the other its root. If the roots match, that one hash vouches for all 1,000 keys. Wait for the next comparison.",
    speed: "fast",
    until: () => scene.sent({ type: "families" }).length > 0,
    outcome: () => "The roots differ. Now the nodes know that something is out of step, but not what.",
  };
  const asker = scene.sent({ type: "families" })[0]!.to;
  const answers = (): readonly MessageView[] =>
    scene.sent({ type: "families", to: asker }).filter(({ arrivesAt }) => arrivesAt <= scene.cluster.time);
  yield {
    text: `${asker} gets the ${fanout} hashes below the root. It can ignore everything under those that match, and asks only about the one that differs. Follow it down the tree.`,
    figure: () => drawn(levels.slice(0, 1 + answers().length)),
    speed: "slow",
    until: () => answers().length >= levels.length - 1 && scene.hasConverged,
    outcome: () =>
      `After ${counted(answers().length, "round trip")}, the search was down to one bucket out of ${tree("n1").leaves.toLocaleString("en")}. The nodes exchanged its contents, and both roots are \`${root("n2")}\`.`,
  };
  const hashes = 1 + fanout * answers().flatMap(({ fields }) => fields["families"]).length;
  const read = request("Bob", "n2", "GET k500");
  yield {
    text: "Did they find the right key? Send `GET k500` to n2.",
    task: task("Read at n2", read),
    figure: () => drawn(levels),
    shows: () => scene.result(read) === "changed",
    outcome: () => `\`${scene.result(read)}\`, although no rumor ever got through.`,
  };
  return {
    answer: 2,
    explanation: `It took ${hashes} hashes: the root, and ${fanout} on each of ${levels.length - 1} levels. Each level ruled out all but one in ${fanout} of the remaining buckets. With a million keys it would be the same ${hashes} hashes, and a fuller bucket at the end. The cost of comparing hash trees, also called Merkle trees, depends on how much differs, and hardly on how much is stored.`,
    inPractice:
      "Comparing is so cheap that `gossip` and `quorum` replicas do it all the time. You have no repair job to schedule, and a node that was away fetches only the buckets that have changed.",
    tryNext:
      "Rumors are still being lost. Change three keys at once: does the search take more round trips, or just larger messages?",
  };
}
