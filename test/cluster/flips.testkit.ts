/**
 * A node that is alone, with a full directory in which a random bit flips.
 *
 * `SEED=7 npm run soak -- test/cluster/flips` flips at places of its own, and writes down what came of each.
 */
import { closeSync, cpSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeSync } from "node:fs";
import { join, relative } from "node:path";
import { Redis } from "ioredis";
import { expect, onTestFinished } from "vitest";
import { SeededRandom } from "../../src/core/seeded-random.testkit.ts";
import { createNode } from "../../src/entries/embedded/create-node.ts";
import { extent } from "../extent.ts";
import { TestCluster, type TestNode, until } from "./cluster.testkit.ts";

const SEED = Number(process.env["SEED"] ?? 1);

const KEYSPACES = { default: "raft", named: "raft", gossip: "gossip", quorum: "quorum" } as const;
/** Of each keyspace. Enough bytes for LevelDB to have tables on two levels after some restarts. */
const KEYS = 600;
const VALUE_BYTES = 3500;
const BATCH = 200;
/** For each part that a stop flushes: the first keep their values in tables, and the last in slots. */
const VALUE_FILE_KIB = [1024, 1024, 1024, 1024, 32];
const PARTS = VALUE_FILE_KIB.length + 1;

const nameOf = (keyspace: string, i: number): string =>
  keyspace === "default" ? `key-${i}` : `${keyspace}:key-${i}`;

/** Incompressible, and known without being kept. */
const valueOf = (key: string): string => {
  const seed = [...key].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 2 ** 31, 7);
  return Buffer.from(new SeededRandom(seed).bytes(VALUE_BYTES)).toString("base64");
};

const KEY_NAMES = Object.keys(KEYSPACES).flatMap((keyspace) =>
  Array.from({ length: KEYS }, (_, i) => nameOf(keyspace, i)),
);
const VALUES = new Map(KEY_NAMES.map((key) => [key, valueOf(key)]));

async function writePart(redis: Redis, part: number): Promise<void> {
  const keys = KEY_NAMES.filter((_, i) => i % PARTS === part);
  for (let from = 0; from < keys.length; from += BATCH)
    await Promise.all(keys.slice(from, from + BATCH).map((key) => redis.set(key, VALUES.get(key)!)));
  redis.disconnect();
}

/**
 * Each part is flushed by a stop, and becomes a table at the next start. Only the last part needs a
 * process of its own, whose kill leaves entries in the log.
 */
async function fill(cluster: TestCluster): Promise<void> {
  const node = cluster.nodes[0]!;
  const { resp, http, peer } = node.ports;
  const options = {
    name: node.name,
    dataDir: node.directory,
    respPort: resp,
    httpPort: http,
    peerPort: peer,
  };
  for (const [part, kib] of VALUE_FILE_KIB.entries()) {
    const embedded = await createNode({
      ...options,
      defaultShards: 8,
      storage: { valueFileBytes: kib * 1024 },
    });
    await embedded.ready();
    if (part === 0) await createKeyspaces(node);
    await writePart(new Redis(resp, "127.0.0.1"), part);
    await embedded.close();
  }
  cluster.start();
  await cluster.untilReady();
  await writePart(await node.connected(), PARTS - 1);
  await node.signal("SIGKILL");
}

async function createKeyspaces(node: TestNode): Promise<void> {
  for (const [name, replication] of Object.entries(KEYSPACES)) {
    if (name === "default") continue;
    const spec = { name, replication, shards: 2, replicas: 1 };
    expect(await node.admin({ type: "keyspace-create", spec })).toMatchObject({ ok: true });
  }
}

interface Answers {
  readonly right: number;
  readonly wrong: readonly string[];
}

/** Asks this node for every key, and for as many that were never there. */
async function readEverything(node: TestNode): Promise<Answers> {
  const redis = await node.connected();
  const wrong: string[] = [];
  let right = 0;
  const keys = KEY_NAMES.flatMap((key) => [key, `${key}-never`]);
  for (let from = 0; from < keys.length; from += BATCH) {
    const some = keys.slice(from, from + BATCH);
    const answers = await Promise.allSettled(some.map((key) => redis.get(key)));
    answers.forEach((answer, i) => {
      if (answer.status === "rejected") return;
      if (answer.value === (VALUES.get(some[i]!) ?? null)) right++;
      else wrong.push(`${some[i]}: ${String(answer.value).slice(0, 40)}`);
    });
  }
  redis.disconnect();
  return { right, wrong };
}

/** Without temporary files, which a running node renames at any moment. */
const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.endsWith(".tmp"))
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();

const DAMAGE = /offset \d+|is missing|identity\.json: /;
const REMEDY = /[Rr]estore the directory|start with an empty one/;

/** Whether a node that was just started serves; otherwise it has ended, and said why and what to do. */
async function serves(node: TestNode): Promise<"served" | "refused" | "ended without a reason"> {
  rmSync(`${node.directory}.log`, { force: true });
  node.start();
  await until(async () => !node.isRunning || (await node.status())?.ready === true, "an outcome");
  if (node.isRunning) return "served";
  const told = readFileSync(`${node.directory}.log`, "utf8");
  return DAMAGE.test(told) && REMEDY.test(told) ? "refused" : "ended without a reason";
}

interface Outcome {
  readonly round: number;
  readonly place: string;
  readonly outcome: string;
  readonly wrong: readonly string[];
}

/** The soak writes down each round. */
function note(outcomes: Outcome[], outcome: Outcome): void {
  outcomes.push(outcome);
  if (extent({ gate: true, soak: false })) return;
  const { round, place, wrong } = outcome;
  const end = wrong.length === 0 ? "" : `  WRONG ${wrong[0]}`;
  process.stdout.write(`${round}  ${place}  ${outcome.outcome}${end}\n`);
}

const failures = (outcomes: readonly Outcome[]): readonly Outcome[] =>
  outcomes.filter(({ outcome, wrong }) => wrong.length > 0 || outcome.includes("without"));

class FilledNode {
  readonly node: TestNode;
  readonly #cluster: TestCluster;
  readonly #whole: string;
  readonly #random = new SeededRandom(SEED);

  private constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.node = cluster.nodes[0]!;
    this.#whole = `${this.node.directory}.whole`;
  }

  /** The node does not run yet. */
  static async create(): Promise<FilledNode> {
    // Each start checksums the whole directory, which takes seconds of processor time without the optimising compiler.
    const filled = new FilledNode(await TestCluster.create(1, { optimised: true }));
    onTestFinished(() => filled.#cluster.end());
    await fill(filled.#cluster);
    cpSync(filled.node.directory, filled.#whole, { recursive: true });
    const tables = filesIn(join(filled.#whole, "state")).filter((file) => file.endsWith(".ldb"));
    expect(tables.length).toBeGreaterThan(3);
    expect(filesIn(join(filled.#whole, "state/values"))).not.toEqual([]);
    return filled;
  }

  restore(): void {
    rmSync(this.node.directory, { recursive: true, force: true });
    cpSync(this.#whole, this.node.directory, { recursive: true });
  }

  /** Every chosen file is as likely; in one that was zeroed in advance, mostly the part that is used. */
  flip(isChosen: (file: string) => boolean): string {
    const chance = (below: number): number => Math.floor(this.#random.next() * below);
    const folder = this.node.directory;
    const files = filesIn(folder).filter(
      (file) => isChosen(relative(folder, file)) && statSync(file).size > 0,
    );
    const file = files[chance(files.length)]!;
    const bytes = readFileSync(file);
    const used = chance(4) === 0 ? bytes.length : bytes.findLastIndex((byte) => byte !== 0) + 1;
    const offset = chance(Math.max(1, used));
    const mask = 1 << chance(8);
    const descriptor = openSync(file, "r+");
    writeSync(descriptor, Buffer.of(bytes[offset]! ^ mask), 0, 1, offset);
    closeSync(descriptor);
    return `${relative(folder, file)} offset ${offset} of ${bytes.length}, bit ${mask}`;
  }
}

/** Returns the rounds that went wrong. */
export async function flipWhileDown(rounds: number): Promise<readonly Outcome[]> {
  const filled = await FilledNode.create();
  const { node } = filled;
  const outcomes: Outcome[] = [];
  for (let round = 0; round < rounds; round++) {
    filled.restore();
    const place = filled.flip(() => true);
    const outcome = await serves(node);
    const wrong = outcome === "served" ? (await readEverything(node)).wrong : [];
    await node.signal("SIGKILL");
    note(outcomes, { round, place, outcome, wrong });
  }
  return failures(outcomes);
}

export const isOfStore = (file: string): boolean => file.startsWith("state/");

/** Flips in one of the chosen files, reads, restarts and reads again. Returns the rounds that went wrong. */
export async function flipWhileRunning(
  rounds: number,
  isChosen: (file: string) => boolean,
): Promise<readonly Outcome[]> {
  const filled = await FilledNode.create();
  const { node } = filled;
  const outcomes: Outcome[] = [];
  for (let round = 0; round < rounds; round++) {
    filled.restore();
    expect(await serves(node)).toBe("served");
    const place = filled.flip(isChosen);
    const { right, wrong } = await readEverything(node);
    await node.signal("SIGKILL");
    const next = await serves(node);
    const later = next === "served" ? (await readEverything(node)).wrong : [];
    await node.signal("SIGKILL");
    note(outcomes, { round, place, outcome: `${right} answers, then ${next}`, wrong: [...wrong, ...later] });
  }
  return failures(outcomes);
}
