/** The commands that change nodes, settings and users. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeStatus } from "../../../src/api/status.ts";
import { cleanUp, http } from "../../../src/cli/program.testkit.ts";
import { groupId } from "../../../src/core/ids.ts";
import { lostFilesIn } from "../../../src/server/diagnostics/lost-folder.ts";
import type { NodeRun } from "../../../src/server/http/admin/restart.ts";
import { fakeNode } from "../../../src/server/http/fake-node.testkit.ts";
import type { TestNode } from "../cluster.testkit.ts";
import type { Row } from "./row.testkit.ts";
import type { Stage } from "./stage.testkit.ts";

const SETTING = "placement.movesPerNode";

const settingOf = async (stage: Stage): Promise<unknown> =>
  (await stage.status()).settings!.find(({ name }) => name === SETTING)!.cluster;

const isHeld = async (stage: Stage): Promise<boolean> => (await stage.status()).upgrade!.state !== "none";

/** With a node missing, some commands rightly wait for it. */
const patience = (stage: Stage): string => `--timeout ${stage.node(3).isRunning ? "1min" : "1s"}`;

/** What tells a node's present run from its earlier ones; null while it is not ready. */
const runsOf = (stage: Stage): Promise<(string | null)[]> =>
  Promise.all(
    stage.cluster.nodes.map(async (node) => {
      if ((await node.status())?.ready !== true) return null;
      return ((await (await stage.request("restart", undefined, null, node)).json()) as NodeRun).run;
    }),
  );

/** A cluster that has lost the only copy of two shards, in a keyspace for each trial. */
async function orphanedKeyspaces(stage: Stage) {
  const cluster = await stage.otherCluster(3);
  cluster.start();
  await cluster.untilWhole();
  const [first, second, lost] = cluster.nodes as [TestNode, TestNode, TestNode];
  const url = `--url 127.0.0.1:${first.ports.http}`;
  const unused = ["a", "b", "c", "d", "e"];
  for (const name of unused)
    await stage.ok(`keyspace create ${name} --replication gossip --replicas 1 --shards 6 ${url}`);
  await stage.ok(`settings set placement.replaceAfter 1s ${url}`);
  await lost.signal("SIGKILL");
  async function orphansOf(keyspace: string, node = second): Promise<number | undefined> {
    const answer = await stage.request("status?current=true", undefined, null, node);
    if (!answer.ok) return undefined;
    const { keyspaces } = (await answer.json()) as NodeStatus;
    return keyspaces.find(({ name }) => name === keyspace)!.shardList.filter(({ orphaned }) => orphaned)
      .length;
  }
  await stage.until(async () => (await orphansOf("e", first)) === 2, "n3 to count as lost");
  return { port: first.ports.http, unused, orphansOf };
}

export const CLUSTER_ROWS: readonly Row[] = [
  {
    command: "settings set",
    prepare(stage) {
      stage.afterTrial(() => stage.ok(`settings reset ${SETTING}`));
      return { args: `${SETTING} 7`, isWhole: async () => (await settingOf(stage)) === 7 };
    },
  },
  {
    command: "settings reset",
    async prepare(stage) {
      await stage.ok(`settings set ${SETTING} 7`);
      return { args: SETTING, isWhole: async () => (await settingOf(stage)) === null };
    },
  },
  {
    command: "upgrade hold",
    prepare(stage) {
      stage.afterTrial(() => stage.ok("upgrade finish"));
      return { args: "", isWhole: () => isHeld(stage) };
    },
  },
  {
    command: "upgrade finish",
    async prepare(stage) {
      await stage.ok("upgrade hold");
      return { args: "", isWhole: async () => !(await isHeld(stage)) };
    },
  },
  {
    command: "quarantine release",
    async prepare(stage, name) {
      const fingerprint = Buffer.from(name).toString("hex").padEnd(20, "0");
      const at = Date.now();
      const incidents = ["1", "2"].map((event) => ({
        victim: "s1",
        event,
        at,
        harm: "death",
        evidence: "proof",
      }));
      const accusation = { fingerprint, service: "rooms", request: name, incidents, until: at + 600_000 };
      await stage.ask("admin", { type: "quarantine-accuse", accusation });
      return {
        args: fingerprint,
        isWhole: async () =>
          !(await stage.status()).quarantine?.cases.some(
            (each) => each.fingerprint === fingerprint && each.state !== "released",
          ),
      };
    },
  },
  {
    command: "quarantine skip",
    spared: {
      missingNode:
        "Real replicas skip by themselves unless one crashes at a certain moment, so this node is a fake.",
    },
    async prepare(stage) {
      const node = fakeNode();
      const address = await http(node);
      stage.afterTrial(cleanUp);
      return {
        args: `${"a".repeat(20)} --url ${address}`,
        otherPort: Number(address.split(":")[1]),
        isWhole: () => node.adminRequests.some(({ type }) => type === "quarantine-skip"),
      };
    },
  },
  {
    command: "keyspace promote",
    isSlow: true,
    spared: { missingNode: "One is missing in each trial." },
    async prepare(stage) {
      const { port, unused, orphansOf } = await stage.shared(orphanedKeyspaces);
      const name = unused.pop()!;
      return {
        args: `${name} --yes --url 127.0.0.1:${port}`,
        otherPort: port,
        isWhole: async () => (await orphansOf(name)) === 0,
      };
    },
  },
  {
    command: "verify",
    idle: "The replicas are equal: damage.test.ts repairs damaged ones.",
    prepare: () => ({ args: "default --repair", isWhole: () => true }),
  },
  {
    command: "lost",
    harms: /lost/,
    async prepare(stage, name) {
      const folders = [1, 2, 3].map((number) => lostFilesIn(stage.node(number).directory));
      const index = Number(name.slice(1, -1));
      const text = `${JSON.stringify({ at: new Date().toISOString(), command: ["set", name, "1"] })}\n`;
      for (const folder of folders) await new Promise((done) => folder.keep(groupId(1), index, text, done));
      return {
        args: "--done",
        isWhole: () =>
          [1, 2, 3].every(
            (number) => readdirSync(join(stage.node(number).directory, "lost")).join() === "done",
          ),
      };
    },
  },
  {
    command: "doctor",
    harms: /metrics/,
    isSlow: true,
    prepare(stage, name) {
      const file = join(stage.folder(name), "report.json");
      return {
        args: `--report ${file}`,
        writes: file,
        isWhole: () => existsSync(file) && JSON.parse(readFileSync(file, "utf8")) !== null,
      };
    },
  },
  {
    command: "node maintenance",
    prepare(stage) {
      stage.afterTrial(() => stage.ok("node maintenance n3 off"));
      return {
        args: "n3 on",
        isWhole: async () => (await stage.status()).nodes.some(({ maintenance }) => maintenance),
      };
    },
  },
  {
    command: "node transfer-leader",
    async prepare(stage) {
      await stage.until(
        async () => (await stage.run("node transfer-leader all --to n1")).code === 0,
        "n1 to lead",
      );
      return {
        args: "all --to n2",
        isWhole: async () => (await stage.status()).replicas.every(({ role }) => role === "leader"),
      };
    },
  },
  {
    command: "node restart",
    isSlow: true,
    async prepare(stage) {
      const before = await runsOf(stage);
      const restarted = async (): Promise<boolean[]> =>
        (await runsOf(stage)).map((run, at) => run !== null && run !== before[at]);
      if (stage.node(3).isRunning) stage.afterTrial(() => stage.cluster.untilWhole());
      return {
        args: `--rolling ${patience(stage)}`,
        isWhole: async () => (await restarted()).every(Boolean),
      };
    },
  },
  {
    command: "node remove",
    isSlow: true,
    async prepare(stage, name) {
      const { cluster } = stage;
      const node = await cluster.join(name);
      const isMember = async (): Promise<boolean> =>
        (await stage.status()).nodes.some((each) => each.name === name);
      await cluster.untilReady();
      stage.afterTrial(async () => {
        if (await isMember()) await stage.run(`node remove ${name} --yes ${patience(stage)}`);
        await node.signal("SIGKILL");
        cluster.nodes.pop();
      });
      return { args: `${name} --yes ${patience(stage)}`, isWhole: async () => !(await isMember()) };
    },
  },
];
