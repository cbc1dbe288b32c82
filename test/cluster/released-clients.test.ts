/** The typed clients of the releases, at today's nodes, through resharding. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import * as today from "../../src/client/index.ts";
import { extent } from "../extent.ts";
import { missing } from "../requirements.ts";
import { WAIT_LIMIT_MS } from "../timeout.ts";
import { TestCluster, until } from "./cluster.testkit.ts";
import { buildRelease, hasRelease, RELEASE_IN_HISTORY, RELEASES } from "./released.testkit.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => `key${i}`);

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.create(3, { shards: 1 });
  cluster.start();
  await cluster.untilReady();
});
afterAll(() => cluster.end());

/** The tests use only what has kept its types since. */
async function clientOf(commit: string): Promise<typeof today> {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-release-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  buildRelease(folder, commit);
  return (await import(pathToFileURL(join(folder, "dist/client/index.js")).href)) as typeof today;
}

async function open({ connect, register }: typeof today, name: string) {
  const keyspaces = { [name]: register<number>({ shards: 2 }) };
  const db = await connect(cluster.url, { keyspaces, ensure: true, timeout: WAIT_LIMIT_MS });
  onTestFinished(() => db.close());
  return db[name]!;
}

/** The values of each key, until all have had the last one, which is negative. */
async function valuesIn(changes: AsyncIterable<today.Change<number>>): Promise<number[][]> {
  const values = KEYS.map((): number[] => []);
  for await (const change of changes) {
    if (change.kind === "set") values[KEYS.indexOf(change.key)]!.push(change.value!);
    if (values.every((each) => each.at(-1) === -1)) break;
  }
  return values;
}

test.for([RELEASES[4], RELEASES[1]].slice(0, extent({ gate: 1, soak: 2 })))(
  "the client of %s watches, resumes and reads its writes while shards come and go",
  async (commit, { skip }) => {
    skip(missing(RELEASE_IN_HISTORY, !hasRelease()));
    const name = `of${commit}`;
    const keyspace = await open(await clientOf(commit), name);
    const newer = await open(today, name);
    const [watch, newerWatch] = [keyspace.watch(), newer.watch()];
    const [from] = await Promise.all([watch.started(), newerWatch.started()]);
    const live = Promise.all([valuesIn(watch), valuesIn(newerWatch)]);
    const written: number[] = [];
    const write = async (value: number): Promise<void> => {
      written.push(value);
      await Promise.all(KEYS.map((key) => keyspace.set(key, value)));
      const read = await Promise.all(KEYS.map((key) => keyspace.get(key, { consistency: "sequential" })));
      expect(read).toEqual(KEYS.map(() => value));
    };
    const reshard = async (shards: number): Promise<void> => {
      const node = cluster.nodes[0]!;
      expect(await node.admin({ type: "keyspace-alter", name, limits: {}, shards })).toMatchObject({
        ok: true,
      });
      await until(async () => {
        await write(written.length);
        const found = (await node.status())?.keyspaces.find((each) => each.name === name);
        return found?.shards === shards && found.resharding === undefined;
      }, "resharding to end");
    };

    await write(0);
    await reshard(4);
    const middle = keyspace.watch();
    const fromMiddle = await middle.started();
    const skipped = written.length;
    await middle.return();
    await reshard(1);
    await write(-1);

    const all = KEYS.map(() => written);
    expect(await live).toEqual([all, all]);
    expect(await valuesIn(keyspace.watch({ from }))).toEqual(all);
    const rest = KEYS.map(() => written.slice(skipped));
    expect(await valuesIn(keyspace.watch({ from: fromMiddle }))).toEqual(rest);
    expect(await keyspace.getMany(KEYS)).toEqual(KEYS.map(() => -1));
    expect(await keyspace.count()).toBe(KEYS.length);
    const listed: string[] = [];
    for await (const key of keyspace.keys()) listed.push(key);
    expect(listed.sort()).toEqual(KEYS.toSorted());

    // Once the program is upgraded, it is told to read anew, and where to go on.
    const error: unknown = await valuesIn(newer.watch({ from: fromMiddle })).catch(
      (thrown: unknown) => thrown,
    );
    expect(error).toBeInstanceOf(today.CompactedError);
    await write(-1);
    const resumed = newer.watch({ from: (error as today.CompactedError).revision! });
    expect(await valuesIn(resumed)).toEqual(KEYS.map(() => [-1]));
  },
);
