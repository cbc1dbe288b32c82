import { describe, expect, test, vi } from "vitest";
import { OK, type Reply } from "../../../core/reply.ts";
import { WORKLOADS, type WorkloadName } from "../../../sim/workloads/workloads.ts";
import { ChaosClients, type Endpoint } from "./clients.ts";
import { exitCodeOf, judgeChaos, longestGap } from "./verdict.ts";

/** A register store of three endpoints, right in all it says unless `lose` says that a write is only acknowledged. */
function store(lose: (write: number) => boolean, breakAfter = Infinity) {
  const values = new Map<string, Uint8Array>();
  let writes = 0;
  const answer = (name: string, key: string, value: Uint8Array | undefined): Reply => {
    if (name === "GET") return values.get(key) ?? null;
    if (name === "DEL") return values.delete(key) ? 1 : 0;
    if (name === "SETNX" && values.has(key)) return 0;
    if (name === "SET" || name === "SETNX") {
      if (!lose(++writes)) values.set(key, value!);
      return name === "SET" ? OK : 1;
    }
    if (name === "INCR") {
      const count = Number(new TextDecoder().decode(values.get(key))) + 1;
      values.set(key, new TextEncoder().encode(String(count)));
      return count;
    }
    return OK;
  };
  const connect = async () => {
    const connection = {
      open: true,
      calls: 0,
      queue: null as Reply[] | null,
      close: () => void (connection.open = false),
      async call([name, key, value]: readonly Uint8Array[]): Promise<Reply> {
        const command = new TextDecoder().decode(name).toUpperCase();
        // Clients see each other's transactions as a whole: nothing here takes a turn in between.
        if (connection.calls++ >= breakAfter) {
          connection.open = false;
          throw new Error("connection lost");
        }
        if (command === "MULTI") connection.queue = [];
        if (command === "EXEC") return connection.queue!;
        const reply = answer(command, new TextDecoder().decode(key), value);
        if (command !== "MULTI") connection.queue?.push(reply);
        return reply;
      },
    };
    return connection;
  };
  return ["n1", "n2", "n3"].map((name): Endpoint => ({ name, connect }));
}

/** Runs a client until its history has `events` events, however long that takes on this machine. */
async function observe(endpoints: readonly Endpoint[], name: WorkloadName = "many-keys", events = 300) {
  const workload = { ...WORKLOADS[name].make("t:"), pause: 0 };
  const started = performance.now();
  const now = (): number => performance.now() - started;
  const clients = new ChaosClients({ seed: 1, clients: 1, workload, endpoints, now });
  clients.start();
  await expect.poll(() => clients.events.length, { interval: 5 }).toBeGreaterThanOrEqual(events);
  await clients.stop();
  const recoveredAt = now();
  for (const endpoint of endpoints) await clients.inTurn(endpoint, workload.keys.map(workload.lastRead));
  return { workload, events: clients.events, recoveredAt, problems: [] };
}

const exitCode = (observation: Parameters<typeof judgeChaos>[0]): number =>
  exitCodeOf(judgeChaos(observation).map(({ verdict }) => verdict));

describe("clients and verdict together", () => {
  test("a correct store passes every check", async () => {
    expect(exitCode(await observe(store(() => false)))).toBe(0);
  });

  test("a store that loses an acknowledged write is reported as a violation", async () => {
    const observation = await observe(store((write) => write % 10 === 0));
    expect(exitCode(observation)).toBe(1);
  });

  test("a broken connection records the operation as info and ends only that process", async () => {
    const { events } = await observe(store(() => false, 5));
    const unclear = events.filter(({ type }) => type === "info");
    expect(unclear.length).toBeGreaterThan(0);
    for (const { process } of unclear)
      expect(events.findLast((event) => event.process === process)?.type).toBe("info");
    expect(new Set(events.map(({ node }) => node)).size).toBe(3);
  });

  test("a workload with versions records them, and session guarantees are checked", async () => {
    const observation = await observe(
      store(() => false),
      "sessions",
    );
    const acknowledged = observation.events.filter(({ type }) => type === "ok");
    expect(acknowledged.every(({ version }) => typeof version === "number")).toBe(true);
    expect(exitCode(observation)).toBe(0);
  });

  test("unreachable nodes mean that nothing was checked, which is not a pass", async () => {
    const connect = vi.fn<Endpoint["connect"]>().mockRejectedValue(new Error("refused"));
    expect(exitCode(await observe([{ name: "n1", connect }], "many-keys", 0))).toBe(3);
    expect(connect).toHaveBeenCalled();
  });

  test("a problem outside the history, such as a crashed node, fails the run", async () => {
    const observation = await observe(store(() => false));
    expect(exitCode({ ...observation, problems: ["n2 ended by itself"] })).toBe(1);
  });

  test("a cluster that never healed fails the run, even with a correct history", async () => {
    const observation = await observe(store(() => false));
    expect(exitCode({ ...observation, recoveredAt: null, problems: ["n2: does not answer"] })).toBe(1);
  });
});

test("the longest time without an acknowledged operation counts the beginning and the end", () => {
  const ok = (time: number) => ({ process: 0, type: "ok", f: "read", key: "k", value: null, time }) as const;
  expect(longestGap([ok(300), ok(400)], 500)).toEqual({ milliseconds: 300, at: 0 });
  expect(longestGap([ok(100), ok(400)], 500)).toEqual({ milliseconds: 300, at: 100 });
  expect(longestGap([ok(100)], 900)).toEqual({ milliseconds: 800, at: 100 });
});
