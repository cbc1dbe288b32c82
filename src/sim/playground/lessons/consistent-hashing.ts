// Playground lesson: "A server joins the ring"
import { nodeId } from "../../../core/ids.ts";
import { ringOf, ringPositionOf } from "../../../node/catalog/planner/hashing.ts";
import { firstAtOrAfter } from "../../../core/placement/ring.ts";
import type { Lesson, Script } from "./lesson.ts";
import type { Scene } from "./scene.ts";
import { task } from "./tasks.ts";
import type { RingFigure } from "./view.ts";
import { listed } from "./words.ts";

/** With so few, chance matters: at this number, the newcomer's share is nearest to the expected quarter. */
const SHARDS = Array.from({ length: 15 }, (_, shard) => shard);

/** In the figure, the last point after a shard lies this far on the way to the next shard. */
const GAP_SHARE = 0.7;

export const consistentHashing: Lesson = {
  id: "consistent-hashing",
  title: "A server joins the ring",
  question:
    "Three servers share the data by consistent hashing, and a fourth joins. Roughly how much of the data has to move?",
  choices: ["None", "A quarter", "Three quarters"],
  steps: 2,
  setup: { protocol: "raft", nodes: 3, replicas: 1, shards: SHARDS.length, placement: "ring", seed: 1 },
  script,
};

const positionOf = (scene: Scene, shard: number): number => ringPositionOf(scene.cluster.groupOf(shard));

/** The points of the ring that the catalog places by. */
function pointsOf(scene: Scene): RingFigure["points"] {
  const names = new Map(
    scene.cluster.frame.nodes.flatMap(({ id, name, state }) =>
      id === null || state === "removed" ? [] : [[nodeId(id), name] as const],
    ),
  );
  const { points } = ringOf([...names.keys()].map((node) => ({ node, weight: 1 })));
  return points.map(({ position, node }) => ({ position, node: names.get(node)! }));
}

/**
 * The real ring has hundreds of points, each within a degree or so of the next. So the figure has only those that
 * decide: the next after each shard, and that of the shard's former owner. It keeps their order, and spaces them evenly.
 */
function ring(scene: Scene, before: readonly string[]): RingFigure {
  const all = pointsOf(scene);
  const positions = SHARDS.map((shard) => positionOf(scene, shard));
  const deciding = positions.flatMap((position, shard) =>
    [all, all.filter(({ node }) => node === before[shard])].map(
      (points) => points[firstAtOrAfter(points, position)],
    ),
  );
  // Begins at the last shard, so that the gap which spans position 0 is in clockwise order too.
  const start = firstAtOrAfter(all, Math.max(...positions));
  const shown = [...all.slice(start), ...all.slice(0, start)].filter((point) => deciding.includes(point));
  // Shards have fixed places, so that none seems to move when points come and go.
  const gapOf = (position: number): number =>
    positions.filter((each) => each <= position).length % SHARDS.length;
  return {
    kind: "ring",
    caption: "A shard belongs to the node with the next point clockwise",
    points: shown.map((point) => {
      const gap = gapOf(point.position);
      const inGap = shown.filter((other) => gapOf(other.position) === gap);
      const offset = (GAP_SHARE * (inGap.indexOf(point) + 1)) / inGap.length;
      return { node: point.node, position: (gap + offset) / SHARDS.length };
    }),
    shards: before.map((was, shard) => {
      const node = scene.leader(shard) ?? was;
      return {
        position: gapOf(positions[shard]!) / SHARDS.length,
        label: `shard ${shard}`,
        node,
        movedFrom: node === was ? null : was,
      };
    }),
  };
}

function* script(scene: Scene): Script {
  const owners = (): readonly string[] => SHARDS.map((shard) => scene.leader(shard) ?? "");
  const atFirst = owners();
  let before = atFirst;
  const moved = (): readonly number[] => SHARDS.filter((shard) => scene.leader(shard) !== before[shard]);
  const tally = (nodes: readonly string[], word: string): string =>
    listed(
      [...new Set(nodes)]
        .sort()
        .map((node) => `${nodes.filter((each) => each === node).length} ${word} ${node}`),
    );
  const hasSettled = (): boolean => {
    const points = pointsOf(scene);
    return SHARDS.every(
      (shard) => scene.leader(shard) === points[firstAtOrAfter(points, positionOf(scene, shard))]!.node,
    );
  };
  yield {
    text:
      `The keys are divided into ${SHARDS.length} shards, and a hash gives each shard a place on a circle. ` +
      `Each node is hashed to many points on the same circle, and owns what lies just before them. ` +
      `Chance puts ${tally(before, "on")}: the nodes own similar parts of the circle, ` +
      `but so few shards fall unevenly. Add a node, and watch which shards move.`,
    task: task("Add a node", { type: "add" }),
    // The first step's moves stay marked until the second has some.
    figure: () => ring(scene, moved().length > 0 ? before : atFirst),
    speed: "brisk",
    until: () => scene.node("n4").state === "up" && hasSettled(),
    shows: () => moved().every((shard) => scene.leader(shard) === "n4"),
    outcome: () =>
      `${moved().length} of ${SHARDS.length} shards moved, all to n4: ${tally(
        moved().map((shard) => before[shard]!),
        "from",
      )}. Nothing moved between the old nodes, whose points stayed where they were.`,
  };
  const joined = moved().length;
  const byRemainder = SHARDS.filter(
    (shard) => positionOf(scene, shard) % 3 !== positionOf(scene, shard) % 4,
  ).length;
  before = owners();
  yield {
    text: "Now the reverse. If each node had a single point, a node that left would dump all its data on one neighbour. Remove n2 from the cluster, and see who inherits.",
    task: task("Remove n2", { type: "remove", node: "n2" }),
    speed: "brisk",
    until: () => scene.node("n2").state === "removed" && hasSettled(),
    shows: () => moved().every((shard) => before[shard] === "n2"),
    outcome: () =>
      `Only n2's shards moved: ${tally(
        moved().map((shard) => scene.leader(shard)!),
        "to",
      )}. A node with many points has many neighbours to share its load.`,
  };
  return {
    answer: 1,
    explanation: `The fourth node's points claim about a quarter of the circle, which here held ${joined} of ${SHARDS.length} shards. Compare the obvious scheme, the hash modulo the number of nodes: going from three to four changes the remainder for ${byRemainder} of these same hashes. On a ring, the only data that moves is the newcomer's share.`,
    inPractice:
      "Create a keyspace with `--placement ring`, and its shards follow the nodes by themselves, while they keep serving. Kvorum moves whole shards, and chance evens out only over many, so give such a keyspace plenty.",
    tryNext:
      "Crash a node instead of removing it. Do its shards move? This lesson keeps only one replica of each.",
  };
}
