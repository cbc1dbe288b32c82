/**
 * Histories in which counters pass the ends of 32 bits. The simulator raises the shards' command numbers. The
 * counters that processes keep in memory are raised in a test build, so that the product needs no option for it.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "rolldown";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { promisesOf, REPLICATIONS } from "../../src/core/replication/replications.ts";
import { commandAtSerial, FIRST_DENSE_SERIAL } from "../../src/data/types/directory/serials.ts";
import type { Disaster } from "../../src/node/lifecycle/recovery/recovery.testkit.ts";
import { raftOptions } from "../../src/sim/seeded/seeded.testkit.ts";
import type { trySimulationWithApplication } from "../../src/sim/simulate-application.ts";
import type { SimulationOptions, trySimulation } from "../../src/sim/simulate.ts";
import { OBJECT_APPLICATION_NAMES } from "../../src/sim/workloads/objects/names.ts";
import { workloadsFor } from "../../src/sim/workloads/workloads.ts";
import { extent } from "../extent.ts";

const raised = new Set<string>();

/** Raises the fields that hand out ids, by the idiom `++this.#lastId`, and the sequences of sessions. */
function withHighCounters(source: string, path: string): string {
  const changed = source
    .replace(/^ {2}(#last\w*|#serial|#spaces)(?:: \w+)? = (?:0|UNCACHED);$/gm, (line, field: string) =>
      source.includes(`++this.${field}`) ? `${field} = FIRST_COUNT;` : line,
    )
    .replace("#next = 1;\n  #acknowledged = 1;", "#next = FIRST_COUNT; #acknowledged = FIRST_COUNT;")
    .replace("{ next: 1, open: []", "{ next: FIRST_COUNT, open: []");
  if (changed !== source) raised.add(path.replaceAll("\\", "/").replace(/.*\/src\//, ""));
  return changed;
}

/** A recovery begins all logs anew, so that is where indexes, terms and the rounds of Paxos are raised. */
function withHighLogs(source: string, path: string): string {
  if (!/lifecycle.recovery/.test(path)) return source;
  // A view has 2^16 terms, and each of the two nodes that join takes two views.
  const epoch = "EDGE / 2 ** 16 - 6";
  return source
    .replace("Math.max(...known) + LEAPS.version", "EDGE - 40")
    .replaceAll("term: 1,", "term: EDGE - 4,")
    .replace("nextTerm(0, 1)", `nextTerm(0, ${epoch})`)
    .replace("...firstView(only, undefined),", `$& epoch: ${epoch},`)
    .replace("most(({ round }) => round)", "EDGE - 20");
}

let folder: string;
let built: {
  Disaster: typeof Disaster;
  trySimulation: typeof trySimulation;
  trySimulationWithApplication: typeof trySimulationWithApplication;
};

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-counters-"));
  await build({
    input: [
      "src/sim/simulate.ts",
      "src/sim/simulate-application.ts",
      "src/node/lifecycle/recovery/recovery.testkit.ts",
    ],
    platform: "node",
    external: ["classic-level"],
    plugins: [
      { name: "high-counters", transform: withHighCounters },
      { name: "high-logs", transform: withHighLogs },
    ],
    logLevel: "silent",
    output: { dir: folder, entryFileNames: "[name].mjs", chunkFileNames: "[name].mjs" },
  });
  const load = (name: string): Promise<typeof built> => import(pathToFileURL(join(folder, name)).href);
  built = {
    ...(await load("simulate.mjs")),
    ...(await load("simulate-application.mjs")),
    ...(await load("recovery.testkit.mjs")),
  };
});

afterAll(() => {
  vi.unstubAllGlobals();
  rmSync(folder, { recursive: true });
});

test("the test build raises the counters of clients, nodes and stores", () => {
  expect([...raised]).toEqual(
    expect.arrayContaining([
      "client/driver.ts",
      "client/machine/session.ts",
      "node/replicas/hosted.ts",
      "node/requests/numbered-writes.ts",
      "io/storage/state/record-cache.ts",
    ]),
  );
});

const HISTORIES: Partial<SimulationOptions>[] = [
  ...extent({
    gate: ["directory" as const],
    soak: workloadsFor("raft").filter((name) => name !== "idle"),
  }).map((workload) => ({ workload })),
  ...extent({ gate: ["served-objects" as const], soak: OBJECT_APPLICATION_NAMES }).map((application) => ({
    application,
  })),
  ...extent({ gate: [], soak: REPLICATIONS }).map((replication) => ({
    replication,
    workload: workloadsFor(replication)[0]!,
  })),
];

describe.each([2 ** 31, 2 ** 32, commandAtSerial(FIRST_DENSE_SERIAL)])(
  "counters pass %i under faults",
  (edge) => {
    test.each(HISTORIES)("%j", async (changes) => {
      vi.stubGlobal("FIRST_COUNT", edge - 5);
      const isOrdered = promisesOf(changes.replication ?? "raft").ordered;
      const options = raftOptions(edge % 97, {
        ...changes,
        duration: 3000,
        ...(isOrdered && { countFrom: edge - 30 }),
      });
      const { problems, acknowledged } = options.application
        ? await built.trySimulationWithApplication(options)
        : built.trySimulation(options);
      expect(problems).toEqual([]);
      expect(acknowledged).toBeGreaterThan(0);
    });
  },
);

const LOG_EDGES = extent({ gate: [2 ** 32], soak: [2 ** 31, 2 ** 32] });

describe.each(LOG_EDGES)("log indexes and terms pass %i", (edge) => {
  test.each(["raft", "primary", "chain", "active", "paxos"] as const)(
    "%s keeps every write through failovers and replays of the log",
    async (replication) => {
      vi.stubGlobal("FIRST_COUNT", 1).stubGlobal("EDGE", edge);
      const story = new built.Disaster();
      story.create({ name: "p", shards: 1, replication });
      await story.recover(["n1"]);
      story.join("r2", "r3");
      const names = ["r1", "r2", "r3"];
      const counters = (): number[] =>
        names.flatMap((name) => {
          const { lastIndex, term, detail } = story
            .statusOf(name)
            .replicas.find(({ keyspace }) => keyspace === "p")!;
          // Each acceptor of Paxos numbers its own log, so that of a new one begins at 0.
          if (replication === "paxos")
            return name === "r1" ? [lastIndex, (detail as { round: number }).round] : [];
          return [lastIndex, term];
        });
      expect(Math.max(...counters())).toBeLessThan(edge);

      let count = 0;
      for (let round = 0; round < 4; round++) {
        const down = story.findLeader("p:n") ?? story.host(names[round % 3]!);
        const others = names.filter((name) => name !== down.name);
        down.crash();
        story.pass(5000);
        for (let i = 0; i < 24; i++) expect(story.do(others[i % 2]!, "incr p:n")).toBe(++count);
        story.crash(...others);
        for (const name of names) story.host(name).start();
        story.ready();
        story.pass(3000);
      }
      expect(Math.min(...counters())).toBeGreaterThan(edge);
      for (const name of names) expect(story.do(name, "get p:n")).toBe(String(count));
    },
  );
});
