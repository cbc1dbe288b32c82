/** Measures how balanced the placements are, and how much moves when a node joins. */
import { linePlots } from "../src/cli/tools/bench/plot/line-plot.ts";
import { ByteWriter } from "../src/core/bytes.ts";
import { nodeId, type NodeId } from "../src/core/ids.ts";
import { fingersOf, resolve } from "../src/core/placement/fingers.ts";
import { rendezvousOwners } from "../src/core/placement/rendezvous.ts";
import { buildRing, keyPosition, ringOwners, ringShares, type Weighted } from "../src/core/placement/ring.ts";
import type { Rendered, Say } from "./experiment.ts";
import { percent, table } from "./table.ts";

/** Lamping and Veach 2014: the ring of Karger et al. beside their jump hash. */
export const RING_BALANCE = [
  { points: 1, published: 0.998, rings: 200 },
  { points: 10, published: 0.315, rings: 40 },
  { points: 100, published: 0.0997, rings: 10 },
  { points: 1000, published: 0.0316, rings: 6 },
] as const;

const BALANCE_NODES = 500;
const MOVEMENT_NODES = 20;
const MOVEMENT_KEYS = 5000;

type Place = (members: readonly Weighted[], seed: number) => (key: Uint8Array) => NodeId;

/**
 * The standard deviation of the shares of all nodes of several rings, as a part of the mean share; and the
 * extremes.
 */
export function ringBalance(points: number, rings: number, nodes = BALANCE_NODES) {
  let squares = 0;
  let [least, most] = [Number.POSITIVE_INFINITY, 0];
  for (let seed = 1; seed <= rings; seed++) {
    for (const share of ringShares(buildRing(equal(nodes), points, seed)).values()) {
      const relative = share * nodes;
      squares += (relative - 1) ** 2;
      least = Math.min(least, relative);
      most = Math.max(most, relative);
    }
  }
  return { error: Math.sqrt(squares / (rings * nodes)), least, most };
}

/** `scale` reduces the number of runs, for tests. */
export function measure(say: Say, scale = 1) {
  const runs = (full: number) => Math.max(1, Math.round(full * scale));
  const balance = RING_BALANCE.map(({ points, published, rings }) => {
    say(`balance with ${points} points a node`);
    const nodes = Math.max(10, Math.round(BALANCE_NODES * scale));
    return { points, published, ...ringBalance(points, runs(rings), nodes) };
  });
  const schemes: readonly (readonly [string, Place])[] = [
    ...RING_BALANCE.map(({ points }) => [`ring, ${points} a node`, onRing(points)] as const),
    ["rendezvous", (members, seed) => (key) => rendezvousOwners(members, key, 1, seed)[0]!],
    ["hash modulo nodes", (members, seed) => (key) => members[keyPosition(key, seed) % members.length]!.node],
  ];
  const movement = schemes.map(([name, place]) => {
    say(`movement: ${name}`);
    return { name, ...movementOf(place, runs(20), Math.max(100, Math.round(MOVEMENT_KEYS * scale))) };
  });
  const hops = [10, 100, 1000].map((nodes) => {
    say(`hops among ${nodes} nodes`);
    return hopsAmong(nodes, runs(2000));
  });
  return { balance, movement, hops };
}

export function render(results: ReturnType<typeof measure>): Rendered {
  return {
    page: page(results),
    plot: balancePlot(results.balance.map(({ points, error }) => [points, error])),
  };
}

function balancePlot(errors: readonly (readonly [number, number])[]): string {
  return linePlots("How even a ring is, against its points", [
    {
      title: `A ring of ${BALANCE_NODES} nodes: how much their shares of it differ`,
      x: {
        label: "points a node (logarithmic)",
        from: 1,
        to: 1000,
        ticks: [1, 10, 100, 1000],
        logarithmic: true,
      },
      y: {
        label: "standard error of a share (logarithmic)",
        from: 0.01,
        to: 2,
        ticks: [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2],
        logarithmic: true,
      },
      lines: [
        {
          name: "measured",
          points: errors,
          published: RING_BALANCE.map(({ points, published }) => [points, published] as const),
        },
        {
          name: "1 / sqrt(points)",
          points: [1, 1000].map((points) => [points, 1 / Math.sqrt(points)] as const),
          bare: true,
        },
      ],
    },
  ]);
}

function onRing(points: number): Place {
  return (members, seed) => {
    const ring = buildRing(members, points, seed);
    return (key) => ringOwners(ring, keyPosition(key, seed), 1)[0]!;
  };
}

function movementOf(place: Place, runs: number, keys: number) {
  let [toNew, between, givers] = [0, 0, 0];
  let [least, most] = [1, 0];
  for (let seed = 1; seed <= runs; seed++) {
    const before = place(equal(MOVEMENT_NODES), seed);
    const after = place(equal(MOVEMENT_NODES + 1), seed);
    const gave = new Set<NodeId>();
    let taken = 0;
    for (let number = 0; number < keys; number++) {
      const key = keyOf(number);
      const [was, is] = [before(key), after(key)];
      if (was === is) continue;
      gave.add(was);
      if (is === MOVEMENT_NODES + 1) taken++;
      else between++;
    }
    toNew += taken;
    givers += gave.size;
    least = Math.min(least, taken / keys);
    most = Math.max(most, taken / keys);
  }
  const all = runs * keys;
  return { toNew: toNew / all, least, most, between: between / all, givers: givers / runs };
}

function hopsAmong(nodes: number, lookups: number) {
  const ring = buildRing(equal(nodes), 1, 1);
  const fingers = equal(nodes).map(({ node }) => fingersOf(ring, node)!);
  let [sum, most] = [0, 0];
  for (let lookup = 0; lookup < lookups; lookup++) {
    const position = keyPosition(keyOf(lookup));
    let hops = 0;
    let hop = resolve(fingers[lookup % nodes]!, position);
    for (; "ask" in hop; hops++) hop = resolve(fingers[hop.ask - 1]!, position);
    sum += hops;
    most = Math.max(most, hops);
  }
  const known = fingers.reduce((total, one) => total + one.known.length, 0) / nodes;
  return { nodes, mean: sum / lookups, most, known };
}

function equal(count: number): readonly Weighted[] {
  return Array.from({ length: count }, (_, at) => ({ node: nodeId(at + 1), weight: 1 }));
}

function keyOf(number: number): Uint8Array {
  const writer = new ByteWriter();
  writer.binary(`key:${number}`);
  return writer.finish();
}

function page(results: ReturnType<typeof measure>): string {
  const balance = results.balance.map(({ points, published, error, least, most }) => [
    points,
    published,
    error.toPrecision(3),
    (error / published).toFixed(2),
    percent(least, 0),
    percent(most, 0),
  ]);
  const movement = results.movement.map(({ name, toNew, least, most, between, givers }) => [
    name,
    percent(toNew),
    `${percent(least)} to ${percent(most)}`,
    percent(between),
    givers.toFixed(1),
  ]);
  const hops = results.hops.map(({ nodes, mean, most, known }) => [
    nodes,
    (Math.log2(nodes) / 2).toFixed(2),
    mean.toFixed(2),
    most,
    known.toFixed(1),
  ]);
  return `# How even a ring is, and what moves

This experiment measures how evenly the hashed placements of \`src/core/placement\` spread keys, how many keys
move when a node joins, and how many hops a lookup takes. \`npm run experiments rings\` regenerates this page.
All hashes come from seeds numbered from 1.

## Balance

Each node has a number of points on the ring, and these determine its share of the keys. The experiment builds
several rings of ${BALANCE_NODES} nodes, each from a different seed. The table gives the standard error of a
node's share, as a fraction of the mean share. "Least" and "most" are the smallest and largest share of any
node in any ring, relative to the mean.

The published values are those of Lamping and Veach ("A Fast, Minimal Memory, Consistent Hash Algorithm",
arXiv:1406.2294, 2014) for the ring of Karger et al. 1997, perhaps with another number of nodes.

![Standard error against points a node](rings.svg)

${table(["points a node", "published", "measured", "ratio", "least", "most"], balance)}

The standard error is close to 1 / sqrt(points). Rendezvous hashing has no imbalance beyond that of the hash
function itself.

## Movement

One node joins ${MOVEMENT_NODES} others that hold ${MOVEMENT_KEYS} keys. Ideally,
${percent(1 / (MOVEMENT_NODES + 1))} of the keys move to the new node, and no other key moves. The table shows
what each placement moves. When the node leaves, the same keys move back.

${table(
  ["placement", "moved to the new node", "least to most", "moved between the others", "nodes that gave keys"],
  movement,
)}

With more points per node, more of the existing nodes hand over keys, and the amount that moves depends less
on chance.

## Hop by hop

In this part each node has one point, and knows only its successor and its *fingers*: the first points at or
after each power-of-two distance along the ring. A lookup passes from node to node until it finds the key's
owner. Chord predicts a mean of half of log2 n hops for n nodes (Stoica, Morris, Karger, Kaashoek and
Balakrishnan, "Chord", SIGCOMM 2001).

The table gives the mean and the largest number of hops, and the mean number of points that a node knows.

${table(["nodes", "expected hops", "measured", "most", "points known"], hops)}
`;
}
