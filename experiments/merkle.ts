/** Measures the cost of comparing two replicas, against their size and their difference. */
import {
  readAscending,
  readFamilies,
  readHash,
  readShape,
  writeAscending,
  writeFamilies,
  writeHash,
  writeShape,
} from "../src/core/merkle/codec.ts";
import { familiesOf, MerkleWalk, ROOT } from "../src/core/merkle/comparison.ts";
import { depthFor, MerkleTree } from "../src/core/merkle/tree.ts";
import { ByteReader, ByteWriter } from "../src/core/bytes.ts";
import type { Rendered, Say } from "./experiment.ts";
import { merklePlot } from "./merkle-plot.ts";
import { table } from "./table.ts";

/** A key and a version, as short as they come. */
const OLD = Uint8Array.of(1);
const NEW = Uint8Array.of(2);
const KEYS_PER_LEAF = 16;

export interface MerkleCost {
  /** The number of sequential one-way messages. */
  readonly messages: number;
  readonly bytes: number;
  readonly leaves: readonly number[];
}

/** Compares two trees as anti-entropy does: one request at a time, with every message encoded. */
export function costOfComparison(asking: MerkleTree, answering: MerkleTree): MerkleCost {
  const leaves: number[] = [];
  let [messages, bytes] = [0, 0];
  const writer = new ByteWriter();
  const say = (write: () => void): ByteReader => {
    write();
    const encoded = writer.finish();
    messages++;
    bytes += encoded.length;
    return new ByteReader(encoded);
  };
  const opening = say(() => {
    writeShape(writer, asking.shape);
    writeHash(writer, asking.root);
  });
  readShape(opening);
  const { high, low } = readHash(opening);
  if (answering.has(ROOT, high, low)) {
    say(() => writeHash(writer, answering.root));
    return { messages, bytes, leaves };
  }
  const walk = new MerkleWalk(asking);
  for (let parents: readonly number[] = [ROOT]; parents.length > 0; parents = walk.ask()) {
    // The root's children are the answer to the opening.
    const asked = parents[0] === ROOT ? parents : readAscending(say(() => writeAscending(writer, parents)));
    const answer = say(() => writeFamilies(writer, familiesOf(answering, asked)));
    for (const { leaf } of walk.take(readFamilies(answer))) leaves.push(leaf);
  }
  return { messages, bytes, leaves };
}

/** Two replicas with the same keys. */
class Replicas {
  readonly left: MerkleTree;
  readonly right: MerkleTree;
  readonly #perLeaf: Uint32Array;
  readonly #keys: number;

  constructor(keys: number, fanout: number, keysPerLeaf: number) {
    const shape = { fanout, depth: depthFor(keys, fanout, keysPerLeaf), seed: 1 };
    this.left = new MerkleTree(shape);
    this.right = new MerkleTree(shape);
    this.#keys = keys;
    this.#perLeaf = new Uint32Array(this.left.leaves);
    for (let key = 0; key < keys; key++) {
      this.left.update(keyOf(key), null, OLD);
      this.right.update(keyOf(key), null, OLD);
      this.#perLeaf[this.left.leafOf(keyOf(key))]!++;
    }
  }

  /**
   * Measures a comparison with `count` differing keys, spread over the set. Leaves the replicas equal again.
   */
  differingIn(count: number): MerkleCost & { readonly found: number } {
    const changed = Array.from({ length: count }, (_, at) => keyOf(Math.floor((at * this.#keys) / count)));
    for (const key of changed) this.right.update(key, OLD, NEW);
    const cost = costOfComparison(this.left, this.right);
    for (const key of changed) this.right.update(key, NEW, OLD);
    return { ...cost, found: cost.leaves.reduce((sum, leaf) => sum + this.#perLeaf[leaf]!, 0) };
  }
}

/** `scale` makes the sets smaller, for tests. */
export function measure(say: Say, scale = 1) {
  const compare = (full: number, fanout: number, counts: readonly number[]) => {
    const keys = Math.max(100, Math.round(full * scale));
    say(`${keys} keys, a fanout of ${fanout}`);
    const replicas = new Replicas(keys, fanout, KEYS_PER_LEAF);
    const { shape, nodes } = replicas.left;
    return counts
      .filter((count) => count <= keys / 10)
      .map((count) => {
        const { messages, bytes, found } = replicas.differingIn(count);
        return { keys, fanout, depth: shape.depth, nodes, count, messages, bytes, found };
      });
  };
  return {
    sizes: [1000, 10_000, 100_000, 1_000_000].flatMap((keys) => compare(keys, 16, [0, 1, 10, 100, 1000])),
    fanouts: [2, 4, 8, 16, 32, 64].flatMap((fanout) => compare(100_000, fanout, [Math.round(100 * scale)])),
  };
}

export function render(results: ReturnType<typeof measure>): Rendered {
  return { page: page(results), plot: merklePlot(results.sizes) };
}

function keyOf(key: number): Uint8Array {
  const writer = new ByteWriter();
  writer.binary(`key:${key}`);
  return writer.finish();
}

function page({ sizes, fanouts }: ReturnType<typeof measure>): string {
  const bySize = sizes.map(({ keys, depth, count, messages, bytes, found }) => {
    const each = count === 0 ? "" : Math.round(bytes / count);
    return [keys, depth, count, messages, bytes, each, found, 8 * keys];
  });
  const byFanout = fanouts.map((row) => [
    row.fanout,
    row.depth,
    8 * row.nodes,
    row.messages,
    row.bytes,
    row.found,
  ]);
  const { keys, count } = fanouts[0]!;
  return `# What it costs to find where two replicas differ

This experiment measures how many messages and bytes two replicas exchange to find the buckets of keys in
which they differ. The replicas compare their Merkle trees (\`src/core/merkle/tree.ts\`, \`comparison.ts\`),
and their messages are encoded as bytes (\`codec.ts\`). Nothing is random.
\`npm run experiments merkle\` regenerates this page.

One replica asks and the other answers. A request names up to 64 tree nodes, and the answer contains the
hashes below them. The asking replica waits for each answer, so the messages cross the network one after
another.

## By size and by difference

The trees have a fanout of 16. Each has enough levels to keep the average bucket at ${KEYS_PER_LEAF} keys or
fewer, up to a limit of 2^22 buckets.

![Bytes and messages of a comparison](merkle.svg)

"Differ in" is the number of keys that differ. "Keys in found buckets" counts the keys whose versions the
replicas must exchange after the comparison. "Bytes without a tree" is the cost of sending one 64-bit hash per
key, without the keys themselves.

${table(
  [
    "keys",
    "depth",
    "differ in",
    "messages",
    "bytes",
    "bytes a difference",
    "keys in found buckets",
    "bytes without a tree",
  ],
  bySize,
)}

The cost depends mainly on the number of differences, and each costs less when there are many. With few
differences, each further level of the tree takes two more messages.

## By fanout

The replicas hold ${keys} keys, of which ${count} differ. The table shows how the tree's
fanout changes the cost.

${table(["fanout", "depth", "bytes of memory", "messages", "bytes", "keys in found buckets"], byFanout)}

A narrow tree sends fewer hashes but needs more messages. A wide one may have much smaller buckets than requested,
which take more memory and leave fewer keys to exchange.
`;
}
