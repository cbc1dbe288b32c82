/** The commands that change keyspaces, or copy them in and out. */
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { KeyspaceInfo } from "../../../src/api/keyspaces.ts";
import type { DataAnswers } from "../../../src/server/http/data/routes.ts";
import type { Row } from "./row.testkit.ts";
import type { Stage } from "./stage.testkit.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);

async function fill({ redis }: Stage, prefix: string): Promise<void> {
  await Promise.all(KEYS.map((key) => redis.set(prefix + key, `value-of-${key}`)));
}

async function holdsAll({ redis }: Stage, prefix: string): Promise<boolean> {
  const values = await Promise.all(KEYS.map((key) => redis.get(prefix + key)));
  return values.every((value, at) => value === `value-of-${KEYS[at]}`);
}

async function create(stage: Stage, name: string, flags = "--shards 2"): Promise<void> {
  await stage.ok(`keyspace create ${name} ${flags}`);
  await fill(stage, `${name}:`);
}

/** As soon as it has begun: a migration has no --timeout. */
function cancelMigration(stage: Stage, name: string): void {
  const cancelled = stage
    .until(async () => (await stage.keyspace(name))?.migration !== undefined, "the migration")
    .then(() => stage.ask("admin", { type: "migration-cancel", name }));
  stage.afterTrial(() => cancelled);
}

const altering = (
  variant: string,
  from: string,
  to: string,
  isDone: (info: KeyspaceInfo) => boolean,
): Row => ({
  command: "keyspace alter",
  variant,
  async prepare(stage, name) {
    await create(stage, name, from);
    // With a node missing, some changes rightly wait for it.
    const waits = !stage.node(3).isRunning;
    const limit = waits && variant !== "protocol" ? " --timeout 1s" : "";
    if (waits && variant === "protocol") cancelMigration(stage, name);
    // A command whose reply was cut leaves its migration running, and the keyspace cannot be dropped meanwhile.
    const rests = async (): Promise<boolean> =>
      ((await stage.keyspace(name))?.migration?.phase ?? "done") === "done";
    if (!waits) stage.afterTrial(() => stage.until(rests, "the migration's end"));
    return {
      args: `${name} ${to}${limit}`,
      isWhole: async () => isDone((await stage.keyspace(name))!) && holdsAll(stage, `${name}:`),
    };
  },
});

/** Of a keyspace whose ranges begin at the start, in shard 0, and at k3, in shard 1. */
const ranging = (verb: string, args: string, expected: string): Row => ({
  command: `range ${verb}`,
  async prepare(stage, name) {
    await create(stage, name, "--placement range --shards 2");
    if (verb !== "split") await stage.ok(`range split ${name} k3 --shard 1`);
    return {
      args: `${name} ${args}`,
      async isWhole() {
        await stage.status();
        const { ranges } = await stage.ask<DataAnswers["GET /ranges"]>(`keyspaces/${name}/ranges`);
        const seen = ranges.map(({ from, shard, moving }) => [from, shard, moving]);
        return JSON.stringify(seen) === expected && holdsAll(stage, `${name}:`);
      },
    };
  },
});

const KEYSPACE_ROWS: readonly Row[] = [
  {
    command: "keyspace create",
    async prepare(stage, name) {
      // It takes these over from default.
      await fill(stage, `${name}:`);
      return {
        args: name,
        isWhole: async () => (await stage.keyspace(name)) !== undefined && holdsAll(stage, `${name}:`),
      };
    },
  },
  altering("shards", "--shards 1", "--shards 2", ({ shards, resharding }) => shards === 2 && !resharding),
  altering("replicas", "--replicas 1", "--replicas 3", ({ shardList }) =>
    shardList.every(({ replicas }) => replicas.length === 3),
  ),
  altering(
    "protocol",
    "--shards 1",
    "--replication primary",
    ({ replication, migration }) => replication === "primary" && migration?.phase === "done",
  ),
  {
    command: "keyspace spread",
    idle: "The cluster spreads shards by itself.",
    prepare: (stage) => ({
      args: "default",
      isWhole: async () =>
        (await stage.keyspace("default"))!.shardList.every(({ replicas }) => replicas.length === 3),
    }),
  },
  {
    command: "keyspace take-over",
    idle: "Only old releases hid keys: prefixes.test.ts takes theirs over.",
    async prepare(stage, name) {
      await create(stage, name);
      return { args: name, isWhole: () => holdsAll(stage, `${name}:`) };
    },
  },
  {
    command: "keyspace reopen",
    async prepare(stage, name) {
      await create(stage, name);
      const owner = { id: name, command: name, backup: name, time: 0, startedAt: 0 };
      await stage.ask("restore/close", [{ keyspace: name, prefix: "", owner, succeeds: [] }]);
      return { args: name, isWhole: async () => (await stage.status()).restoring?.includes(name) !== true };
    },
  },
  {
    command: "keyspace drop",
    async prepare(stage, name) {
      await create(stage, name);
      return {
        args: `${name} --yes`,
        isWhole: async () =>
          (await stage.keyspace(name)) === undefined && (await stage.redis.exists(`${name}:k0`)) === 0,
      };
    },
  },
  ranging("split", "k3 --shard 1", '[["",0,null],["k3",1,null]]'),
  ranging("merge", "k3", '[["",0,null]]'),
  ranging("move", "k3 --shard 0", '[["",0,null],["k3",0,null]]'),
];

/** The keyspace `source`, as an export, and as a folder with two backups. */
async function copies(stage: Stage) {
  const folder = stage.folder("copies");
  const [lines, backups] = [join(folder, "keys.jsonl"), join(folder, "backups")];
  await create(stage, "source");
  await stage.ok(`export ${lines} --keyspace source`);
  for (const _ of [1, 2]) await stage.ok(`backup ${backups} --keyspace source`);
  return { lines: readFileSync(lines), backups, stream: await stage.bytesOf("backup - --keyspace source") };
}

async function ownBackups(stage: Stage, name: string): Promise<string> {
  const folder = stage.folder(name);
  cpSync((await stage.shared(copies)).backups, folder, { recursive: true });
  return folder;
}

const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((file) => join(folder, file))
    .filter((file) => statSync(file).isFile())
    .sort();

const manifestsIn = (folder: string): string[] => filesIn(folder).filter((file) => /manifest/.test(file));

const isRestored = async (stage: Stage, name: string): Promise<boolean> =>
  (await stage.status()).restoring?.includes(name) !== true && holdsAll(stage, `${name}:`);

const restores = async (stage: Stage, folder: string, name: string): Promise<boolean> =>
  (await stage.run(`restore ${folder} --keyspace source --as ${name}`)).code === 0 && isRestored(stage, name);

const COPY_ROWS: readonly Row[] = [
  {
    command: "backup",
    harms: /backup\/(cut|chunk)/,
    isSlow: true,
    async prepare(stage, name) {
      await stage.shared(copies);
      const folder = stage.folder(name);
      return { args: `${folder} --keyspace source`, isWhole: () => restores(stage, folder, name) };
    },
  },
  {
    command: "backup prune",
    spared: { missingNode: "It asks no node.", refusal: "It asks no node, and only removes files." },
    async prepare(stage, name) {
      const folder = await ownBackups(stage, name);
      return {
        args: `${folder} --keep 1`,
        reads: manifestsIn(folder).at(-1)!,
        isWhole: async () => manifestsIn(folder).length === 1 && restores(stage, folder, name),
      };
    },
  },
  {
    command: "restore",
    variant: "from a folder",
    harms: /restore\/(keys|finish)/,
    async prepare(stage, name) {
      const folder = await ownBackups(stage, name);
      return {
        args: `${folder} --keyspace source --as ${name}`,
        reads: filesIn(folder).find((file) => /chunk/.test(file))!,
        isWhole: () => isRestored(stage, name),
      };
    },
  },
  {
    command: "restore",
    variant: "from a stream",
    isSlow: true,
    prepare: async (stage, name) => ({
      args: `- --keyspace source --as ${name}`,
      stdin: (await stage.shared(copies)).stream,
      isWhole: () => isRestored(stage, name),
    }),
  },
  {
    command: "import",
    harms: /^SET$/,
    prepare: async (stage, name) => ({
      args: `- --prefix ${name}-`,
      stdin: (await stage.shared(copies)).lines,
      isWhole: () => holdsAll(stage, `${name}-source:`),
    }),
  },
  {
    command: "export",
    harms: /^[A-Z]+$/,
    async prepare(stage, name) {
      await stage.shared(copies);
      const file = join(stage.folder(name), "keys.jsonl");
      return {
        args: `${file} --keyspace source`,
        writes: file,
        isWhole: () =>
          existsSync(file) && KEYS.every((key) => readFileSync(file, "utf8").includes(`"value-of-${key}"`)),
      };
    },
  },
];

export const KEYSPACE_AND_COPY_ROWS: readonly Row[] = [...KEYSPACE_ROWS, ...COPY_ROWS];
