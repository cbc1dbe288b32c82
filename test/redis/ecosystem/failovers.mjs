/**
 * What must hold when the leader dies, for each kind of package. One client is connected to the leader, one to a
 * follower.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { log, until } from "./kit.mjs";

const STEPS = 15;

/** Each client repeats `step`, which may fail, until all have succeeded often enough both before and after the kill. */
export async function busyDuring(killLeader, clients, step) {
  const successes = clients.map(() => 0);
  const stop = new AbortController();
  const loops = clients.map(async (client, i) => {
    for (let round = 0; !stop.signal.aborted; round++) {
      await step(client, round).then(() => successes[i]++, log);
      await sleep(successes[i] > 2 * STEPS ? 50 : 1);
    }
  });
  const progress = () => until(() => successes.every((count) => count >= STEPS));
  await progress();
  await killLeader();
  successes.fill(0);
  await progress();
  stop.abort();
  await Promise.all(loops);
}

/** `open(address, handle)` starts a worker, and answers a function that adds a job. */
export const queueFailover = (open) => ({
  async "no job lost, workers go on"(addresses, killLeader) {
    const [accepted, handled, workers] = [[], new Set(), new Set()];
    const producers = await Promise.all(
      addresses.map((address) =>
        open(address, async (id) => {
          handled.add(id);
          workers.add(address);
          await sleep(2);
        }),
      ),
    );
    let next = 0;
    const produce = async (add) => {
      const id = next++;
      await add(id);
      accepted.push(id);
    };
    await busyDuring(killLeader, producers, produce);
    console.log("Waiting for every worker to take another job");
    workers.clear();
    await until(() => Promise.all(producers.map(produce)).then(() => workers.size === addresses.length, log));
    console.log("Waiting for the accepted jobs");
    await until(() => accepted.every((id) => handled.has(id)));
  },
});

/** `open(address)` answers a function that tries a lock once, and answers how to release it, or null. */
export const lockFailover = (open) => ({
  async "no lock lost or held twice"(addresses, killLeader) {
    const contenders = addresses.map(open);
    const held = [];
    await busyDuring(killLeader, contenders, async (tryLock, round) => {
      const name = `contended:${round}`;
      const release = await tryLock(name);
      if (release !== null) held.push({ name, release });
    });
    assert.ok(held.length > 0);
    assert.equal(new Set(held.map(({ name }) => name)).size, held.length);
    await Promise.all(
      held.map(async ({ name, release }, i) => {
        const tryLock = contenders[i % contenders.length];
        assert.equal(await tryLock(name), null);
        await release();
        assert.notEqual(await tryLock(name), null);
      }),
    );
  },
});

/** `open(address, limit)` answers a function that makes a request, and answers how many remain. */
export const limiterFailover = (open) => ({
  async "no request uncounted"(addresses, killLeader) {
    const limit = 1_000_000;
    const limiters = await Promise.all(addresses.map((address) => open(address, limit)));
    const remaining = [];
    await busyDuring(killLeader, limiters, async (request) => remaining.push(await request()));
    assert.equal(new Set(remaining).size, remaining.length);
    assert.ok((await limiters[0]()) < limit - remaining.length);
  },
});
