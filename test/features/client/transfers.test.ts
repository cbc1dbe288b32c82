/**
 * Transfers by `db.transaction` on real processes, while the busiest node or all nodes are killed with -9.
 * `npm run exactly-once -- 1000000 transfers` does more of it.
 */
import { expect, onTestFinished, test } from "vitest";
import { connect, counter } from "../../../src/entries/client.ts";
import { SimulatedRandom } from "../../../src/sim/simulated-random.ts";
import { pickSeveral } from "../../../src/sim/operations/workload.ts";
import { TestCluster, until } from "../../cluster/cluster.testkit.ts";
import { extent } from "../../extent.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";

const asked = Number(process.env["EXACTLY_ONCE_TRANSFERS"] ?? 0);
const TRANSFERS = asked || extent({ gate: 300, soak: 15_000 });
const KILLS = Math.max(extent({ gate: 2, soak: 5 }), Math.ceil(TRANSFERS / 20_000));
const IS_LONG = asked > 0 || extent({ gate: false, soak: true });
const ACCOUNTS = Array.from({ length: IS_LONG ? 1000 : 100 }, (_, i) => `account ${i}`);
const SHARDS = IS_LONG ? 16 : 4;
const TELLERS = IS_LONG ? 64 : 8;
/** Starting all nodes again may take the whole wait limit. A transaction then needs time for further attempts. */
const THROUGH_OUTAGE = { timeout: 2 * WAIT_LIMIT_MS };
/** A run of a size that was asked for may take any time. */
const OPTIONS = asked > 0 ? { timeout: 0 } : {};

test("the total is conserved and every transfer applies once, whatever is killed", OPTIONS, async () => {
  const cluster = await TestCluster.create(3, { shards: 1, optimised: IS_LONG });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const keyspaces = { accounts: counter({ shards: SHARDS }) };
  const db = await connect(cluster.url, {
    keyspaces,
    ensure: true,
    ...THROUGH_OUTAGE,
  });
  onTestFinished(() => db.close());

  const random = new SimulatedRandom(1);
  const due = new Map(ACCOUNTS.map((account) => [account, 0]));
  let begun = 0;
  let kills = 0;
  // On a quick machine, too, the last kill comes under load.
  const isOver = (): boolean => begun >= TRANSFERS && kills === KILLS;
  const teller = async (): Promise<void> => {
    while (!isOver()) {
      const [from, to] = pickSeveral(random, ACCOUNTS, 2) as [string, string];
      // No two are equal, so one that is lost cannot hide one that is doubled.
      const amount = ++begun;
      await db.transaction(async ({ accounts }) => {
        if (amount % 2 === 0) {
          accounts.decrement(from, amount);
          accounts.increment(to, amount);
        } else {
          const [payer, payee] = await Promise.all([accounts.get(from), accounts.get(to)]);
          accounts.set(from, payer - amount);
          accounts.set(to, payee + amount);
        }
      }, THROUGH_OUTAGE);
      due.set(from, due.get(from)! - amount).set(to, due.get(to)! + amount);
    }
  };
  const audit = (): Promise<number[]> =>
    db.transaction((tx) => Promise.all(ACCOUNTS.map((account) => tx.accounts.get(account))), THROUGH_OUTAGE);
  const killer = async (): Promise<void> => {
    while (kills < KILLS) {
      // The limit is for a standstill: thousands of transfers can take longer than it on a busy machine.
      for (let seen = begun; seen < (TRANSFERS * (kills + 1)) / (KILLS + 1); seen = begun)
        await until(async () => begun > seen, "another transfer");
      const victims = kills % 4 === 1 ? cluster.nodes : [await cluster.busiestLeader()];
      kills++;
      await cluster.killAndRestart(victims);
      expect((await audit()).reduce((sum, balance) => sum + balance)).toBe(0);
    }
  };
  const began = performance.now();
  await Promise.all([killer(), ...Array.from({ length: TELLERS }, teller)]);
  const seconds = (performance.now() - began) / 1000;

  expect(await audit()).toEqual([...due.values()]);
  for (const node of cluster.nodes)
    await until(async () => (await node.metric("transactions_prepared")) === 0, "all keys to be free");
  if (asked > 0) console.log(`${begun} transfers, each once, in ${seconds.toFixed(1)} s with ${KILLS} kills`);
});
