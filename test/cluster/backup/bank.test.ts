/**
 * Backups of real processes while money moves between shards of all ordered protocols, ranges move, and nodes are
 * killed.
 */
import { expect, onTestFinished, test } from "vitest";
import type { KeyspaceDeclaration } from "../../../src/api/keyspaces.ts";
import { withCluster } from "../../../src/cli/admin/backup/remote.ts";
import { binaryString } from "../../../src/core/bytes.ts";
import { stringValue } from "../../../src/data/engine/records/header.ts";
import { decodeChunk } from "../../../src/server/backup/chunks.ts";
import { digestOf } from "../../../src/server/backup/digest.ts";
import { ChangeFollower } from "../../../src/server/backup/follower.ts";
import { withPoint } from "../../../src/server/backup/point.ts";
import type { Manifest } from "../../../src/server/backup/repository/manifest.ts";
import { Repository, type Sink } from "../../../src/server/backup/repository/repository.ts";
import { Restore } from "../../../src/server/backup/restore.ts";
import { takeBackup } from "../../../src/server/backup/take.ts";
import { extent } from "../../extent.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { sleep, TestCluster, type TestNode } from "../cluster.testkit.ts";

const BANKS: readonly KeyspaceDeclaration[] = [
  { name: "ranged", placement: "range", shards: 2 },
  { name: "primary", replication: "primary", shards: 1 },
  { name: "chain", replication: "chain", shards: 1 },
  { name: "active", replication: "active", shards: 1 },
];
const OTHERS: readonly KeyspaceDeclaration[] = [
  { name: "causes", shards: 4 },
  { name: "gossip", replication: "gossip", shards: 1 },
  { name: "paxos", replication: "paxos", shards: 1 },
];
const ACCOUNTS = BANKS.flatMap(({ name }) => Array.from({ length: 10 }, (_, i) => `${name}:${i}`));
/** Each is incremented only after the one before it. */
const CHAIN = ["causes:a", "causes:b", "causes:c", "causes:d"];
/** Between two steps of a writer. */
const PAUSE_MS = extent({ gate: 40, soak: 2 });

const succeeds = (request: Promise<unknown>): Promise<boolean> =>
  request.then(
    () => true,
    () => false,
  );

async function checkBooks(repository: Repository, manifest: Manifest): Promise<void> {
  const chunks = await Promise.all(
    manifest.keyspaces.flatMap(({ shards }) => shards.flat()).map((hash) => repository.get(hash)),
  );
  const pieces = chunks.flatMap(decodeChunk);
  const valueOf = (name: string): number =>
    Number(binaryString(stringValue(pieces.find(({ key }) => key === name)!.header!)));
  expect(pieces.map(({ key }) => key).sort()).toEqual(
    [...ACCOUNTS, ...CHAIN, "gossip:large", "paxos:a"].sort(),
  );
  expect(ACCOUNTS.map(valueOf).reduce((sum, balance) => sum + balance)).toBe(0);
  expect(CHAIN.map(valueOf)).toEqual(CHAIN.map(valueOf).sort((a, b) => b - a));
}

test("accounts balance in every backup and restore point, and are restored unchanged", async () => {
  const cluster = await TestCluster.create(3, { shards: 1, optimised: extent({ gate: false, soak: true }) });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const [first, second, third] = cluster.nodes as [TestNode, TestNode, TestNode];
  const clients = await Promise.all(cluster.nodes.map((node) => node.connected()));
  onTestFinished(() => clients.forEach((client) => client.disconnect()));
  for (const spec of [...BANKS, ...OTHERS])
    expect(await third.admin({ type: "keyspace-create", spec })).toMatchObject({ ok: true });
  await cluster.untilWhole();
  await Promise.all([...ACCOUNTS, ...CHAIN, "paxos:a"].map((key) => clients[2]!.incrby(key, 0)));
  await clients[2]!.set("gossip:large", "x".repeat(1_200_000));
  for (const client of clients) await expect.poll(() => client.exists("gossip:large")).toBe(1);

  const load = { isOn: true, transfers: 0 };
  const keepOn = async (step: (turn: number) => Promise<unknown>): Promise<void> => {
    for (let turn = 0; load.isOn; turn++) await sleep((await succeeds(step(turn))) ? PAUSE_MS : 100);
  };
  const account = (number: number): string => ACCOUNTS[number % ACCOUNTS.length]!;
  const writers = [
    ...clients.map((client, i) =>
      keepOn(async (turn) => {
        await client
          .multi()
          .decrby(account(7 * turn + i), turn + 1)
          .incrby(account(11 * turn + 13), turn + 1)
          .exec();
        load.transfers++;
      }),
    ),
    keepOn(async () => {
      for (const key of CHAIN) await clients[2]!.incr(key);
    }),
    keepOn((turn) =>
      third
        .admin({ type: "range-move", name: "ranged", key: "5", shard: turn % 2 })
        .then(() => sleep(extent({ gate: 200, soak: 30 }))),
    ),
  ];
  onTestFinished(() => void (load.isOn = false));
  await expect
    .poll(async () => (await third.status())?.keyspaces.find(({ layout }) => layout)?.layout?.totals.moves)
    .toBeGreaterThan(0);

  const retries: string[] = [];
  const supervision = {
    signal: new AbortController().signal,
    retryForMs: WAIT_LIMIT_MS,
    onRetry: (reason: string) => void retries.push(reason),
    onProgress() {},
  };
  // A backup tries each address for a few seconds. This one is repeated, to outlast the restart of its node.
  const urls = Array.from({ length: 60 }, () => `http://127.0.0.1:${first.ports.http}`);
  await Repository.temporary((repository) =>
    withCluster(urls, async (endpoint) => {
      const take = async (sink: Sink = repository) =>
        (await takeBackup(endpoint, [], sink, supervision)).manifest;
      for (let round = 0; round < extent({ gate: 1, soak: 8 }); round++) {
        await expect.poll(() => load.transfers).toBeGreaterThan(load.transfers + 3);
        let follower: ChangeFollower | undefined;
        const { manifest } = await takeBackup(endpoint, [], repository, supervision, async (cut) => {
          await follower?.stop();
          follower = await ChangeFollower.begin(
            endpoint,
            cut,
            (file) => repository.beginChanges(cut.id, file),
            100,
          );
        });
        const times = new Set([manifest.time]);
        // A stall may end it early, or keep a keyspace out of a moment.
        while (
          times.add(follower!.reached).size < 3 &&
          (await Promise.race([follower!.ended, sleep(20)])) === undefined
        );
        await follower!.stop();
        for (const time of times) await withPoint(repository, { manifest, time }, supervision, checkBooks);
      }

      await cluster.untilWhole();
      const manifest = await take({
        key: null,
        put: (...chunk) => first.signal("SIGKILL").then(() => repository.put(...chunk)),
        commit: (finished) => repository.commit(finished),
      });
      await checkBooks(repository, manifest);
      load.isOn = false;
      first.start();
      await Promise.all(writers);
      await cluster.untilWhole();

      const transfers = manifest.keyspaces
        .filter(({ keys }) => keys > 0)
        .map((saved) => ({ saved, prefix: "", into: { ...saved.spec, name: `${saved.spec.name}2` } }));
      const killing = { ...supervision, onProgress: () => void second.signal("SIGKILL") };
      await new Restore(
        endpoint,
        repository,
        { manifest, transfers, code: false, users: false, merges: false, floor: 1e10 },
        killing,
      ).run();
      expect(retries).not.toEqual([]);
      const copy = await take();
      for (const { saved, into } of transfers)
        expect(
          await digestOf(
            repository,
            copy.keyspaces.find(({ spec }) => spec.name === into.name)!,
            0,
          ),
        ).toEqual(await digestOf(repository, saved, 0));
    }),
  );
});
