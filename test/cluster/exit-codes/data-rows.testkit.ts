/** The commands that change keys, queues, ledgers, directories and objects. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { connect, PublicError, served, servedContext } from "../../../src/entries/client.ts";
import type { DataAnswers } from "../../../src/server/http/data/routes.ts";
import type { Row } from "./row.testkit.ts";
import type { Stage } from "./stage.testkit.ts";

const NO_END_MARK = { earlyEnd: "Plain input has no mark at its end: a shorter one is as valid." };

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

const KEY_ROWS: readonly Row[] = [
  {
    command: "set",
    spared: NO_END_MARK,
    prepare: ({ redis }, name) => ({
      args: `--stdin ${name}`,
      stdin: "all of the value",
      isWhole: async () => (await redis.get(name)) === "all of the value",
    }),
  },
  {
    command: "del",
    async prepare({ redis }, name) {
      const keys = numbers(6).map((at) => `${name}-${at}`);
      await Promise.all(keys.map((key) => redis.set(key, 1)));
      return { args: keys.join(" "), isWhole: async () => (await redis.exists(keys)) === 0 };
    },
  },
  {
    command: "exec",
    spared: NO_END_MARK,
    prepare: ({ redis }, name) => ({
      args: `--stdin rpush ${name} first`,
      stdin: "second",
      isWhole: async () => (await redis.lrange(name, 0, -1)).join() === "first,second",
    }),
  },
  ...plainAndPacked("shell", ({ redis }, name, pack) => ({
    args: "",
    stdin: pack(`rpush ${name} a\nmulti\nrpush ${name} b\nrpush ${name} c\nexec\nrpush ${name} d\n`),
    isWhole: async () => (await redis.lrange(name, 0, -1)).join("") === "abcd",
  })),
];

/** Unlike plain text, gzip shows where it ends. */
function plainAndPacked(
  command: string,
  prepare: (stage: Stage, name: string, pack: (text: string) => Buffer) => ReturnType<Row["prepare"]>,
): Row[] {
  return [
    {
      command,
      spared: NO_END_MARK,
      prepare: (stage, name) => prepare(stage, name, (text) => Buffer.from(text)),
    },
    { command, variant: "gzip", prepare: (stage, name) => prepare(stage, name, gzipSync) },
  ];
}

/** A request drains or retries a thousand. */
const JOBS = 1001;

async function queueOf(stage: Stage, name: string, jobs: number) {
  await Promise.all(numbers(jobs).map((at) => stage.redis.call("QUEUE.ADD", name, "job", "ID", `j${at}`)));
  stage.afterTrial(() => stage.redis.del(name));
  return () => stage.ask<DataAnswers["GET /queues/{key}"]>(`keyspaces/default/queues/${name}`);
}

const QUEUE_ROWS: readonly Row[] = [
  {
    command: "queue retry",
    async prepare(stage, name) {
      const stats = await queueOf(stage, name, JOBS);
      while ((await stats()).waiting > 0) {
        const { jobs } = await stage.ask<{ jobs: { receipt: string }[] }>(
          `keyspaces/default/queues/${name}/take`,
          { count: 1000 },
        );
        await Promise.all(jobs.map(({ receipt }) => stage.redis.call("QUEUE.FAIL", name, receipt, "DEAD")));
      }
      return { args: `${name} --all`, isWhole: async () => (await stats()).waiting === JOBS };
    },
  },
  {
    command: "queue remove",
    async prepare(stage, name) {
      const stats = await queueOf(stage, name, 2);
      return { args: `${name} j0`, isWhole: async () => (await stats()).waiting === 1 };
    },
  },
  {
    command: "queue drain",
    async prepare(stage, name) {
      const stats = await queueOf(stage, name, JOBS);
      return { args: `${name} --yes`, isWhole: async () => (await stats()).waiting === 0 };
    },
  },
  {
    command: "queue pause",
    async prepare(stage, name) {
      const stats = await queueOf(stage, name, 1);
      return { args: name, isWhole: async () => (await stats()).paused };
    },
  },
  {
    command: "queue resume",
    async prepare(stage, name) {
      const stats = await queueOf(stage, name, 1);
      await stage.redis.call("QUEUE.PAUSE", name);
      return { args: name, isWhole: async () => !(await stats()).paused };
    },
  },
];

/** More than one request appends or reads. */
const ENTRIES = numbers(1001).map((at) => `entry-${at}`);

const headOf = (stage: Stage, name: string) =>
  stage.ask<DataAnswers["GET /ledgers/{key}"]>(`keyspaces/default/ledgers/${name}`);

async function longLedger({ redis }: Stage): Promise<string> {
  await Promise.all(ENTRIES.map((entry) => redis.call("LEDGER.APPEND", "long", entry)));
  return "long";
}

const LEDGER_ROWS: readonly Row[] = [
  ...plainAndPacked("ledger append", (stage, name, pack) => ({
    args: name,
    stdin: pack(`${ENTRIES.join("\n")}\n`),
    isWhole: async () =>
      (await headOf(stage, name)).size === ENTRIES.length &&
      String(await stage.redis.call("LEDGER.GET", name, ENTRIES.length - 1)).endsWith(ENTRIES.at(-1)!),
  })),
  {
    command: "ledger export",
    harms: /ledgers/,
    async prepare(stage, name) {
      const file = join(stage.folder(name), "ledger.jsonl");
      return {
        args: `${await stage.shared(longLedger)} ${file}`,
        writes: file,
        isWhole: () =>
          existsSync(file) &&
          readFileSync(file, "utf8")
            .match(/entry-\d+/g)
            ?.join() === ENTRIES.join(),
      };
    },
  },
  {
    command: "ledger drop",
    async prepare(stage, name) {
      await stage.redis.call("LEDGER.APPEND", name, "entry");
      const { size, root } = await headOf(stage, name);
      return { args: `${name} ${size}:${root}`, isWhole: async () => (await stage.redis.exists(name)) === 0 };
    },
  },
];

const ROOMS = numbers(4).map((at) => `room${at}`);
/** A lease that outlasts the stalls of a busy machine. */
const TTL = 30_000;

/** The servers a and b, of which a owns all keys. */
async function directoryOf(stage: Stage, name: string) {
  const db = await connect(stage.cluster.url);
  stage.afterTrial(() => db.close());
  const serve = (server: string) =>
    db.directory(name).serve({ name: server, url: `http://${server}.invalid`, ttl: TTL, share: true }, {});
  await stage.redis.call("DIRECTORY.CONFIGURE", name, "REBALANCEEVERY", 0);
  await serve("a");
  await stage.redis.call("DIRECTORY.LOOKUP", name, ...ROOMS);
  await serve("b");
  const info = () =>
    stage.ask<DataAnswers["GET /directories/{key}"]>(`keyspaces/default/directories/${name}`);
  const server = async (wanted: string) => (await info()).servers.find((each) => each.name === wanted)!;
  const hasSettledAt = async (keysOfB: number): Promise<boolean> =>
    (await info()).moving === 0 && (await server("b")).keys === keysOfB;
  return { info, server, hasSettledAt };
}

const handingOver = (verb: string, args: string, keysOfB: number): Row => ({
  command: `directory ${verb}`,
  async prepare(stage, name) {
    const { hasSettledAt } = await directoryOf(stage, name);
    return { args: `${name} ${args}`, isWhole: () => hasSettledAt(keysOfB) };
  },
});

const DIRECTORY_ROWS: readonly Row[] = [
  handingOver("move", "room0 b", 1),
  handingOver("share", "room0 2", 1),
  handingOver("drain", "a", ROOMS.length),
  handingOver("rebalance", "--budget 10", ROOMS.length / 2),
  {
    command: "directory resume",
    async prepare(stage, name) {
      const { server } = await directoryOf(stage, name);
      await stage.redis.call("DIRECTORY.DRAIN", name, "b");
      return { args: `${name} b`, isWhole: async () => (await server("b")).status === "up" };
    },
  },
  {
    command: "directory configure",
    async prepare(stage, name) {
      const { info } = await directoryOf(stage, name);
      return { args: `${name} --churn 0.5`, isWhole: async () => (await info()).settings.churn === 0.5 };
    },
  },
];

/** Three objects, each with a timer that has failed and is not repeated by itself. */
async function mailersOf(stage: Stage, name: string) {
  const state = { isMended: false };
  class Mailer {
    sent = 0;
    plan(): void {
      servedContext().timers.set("send", { after: 0 });
    }
    send(): number {
      if (!state.isMended) throw new PublicError("no mail");
      return ++this.sent;
    }
    count(): number {
      return this.sent;
    }
  }
  await stage.ok(`keyspace create ${name}`);
  const db = await connect(stage.cluster.url, { keyspaces: { [name]: served(Mailer) } });
  stage.afterTrial(() => db.close());
  const mailers = db[name]!;
  await mailers.serve({ ttl: TTL, onError: () => undefined });
  const objects = ["a", "b", "c"].map((each) => mailers.get(each).call);
  const waiting = async (): Promise<number> =>
    (await stage.ask<DataAnswers["GET /waiting-work"]>(`keyspaces/${name}/waiting-work`)).objects.length;
  return {
    waiting,
    exist: async () => (await Promise.all(["a", "b", "c"].map((each) => mailers.exists(each)))).join(),
    sent: async () => (await Promise.all(objects.map((each) => each.count()))).join(),
    sendAll: () => Promise.all(objects.map((each) => each.send())),
    mend: () => void (state.isMended = true),
    async fail(): Promise<void> {
      await Promise.all(objects.map((each) => each.plan()));
      await stage.until(async () => (await waiting()) === objects.length, "the timers to fail");
    },
  };
}

const OBJECT_ROWS: readonly Row[] = [
  {
    command: "object call",
    async prepare(stage, name) {
      const { mend, sent } = await mailersOf(stage, name);
      mend();
      return { args: `${name}:a send`, isWhole: async () => (await sent()) === "1,0,0" };
    },
  },
  ...[false, true].map((isMatch): Row => ({
    command: "object delete",
    ...(isMatch && { variant: "--match", harms: /^POST \/v1\/restore\/(close|recall|clear|open)/ }),
    async prepare(stage, name) {
      const { mend, sendAll, exist } = await mailersOf(stage, name);
      mend();
      await sendAll();
      return {
        args: `${isMatch ? `--match ${name}:[ab] --wait 0s` : `${name}:a ${name}:b`} --yes`,
        isWhole: async () => (await exist()) === "false,false,true",
      };
    },
  })),
  {
    command: "object retry",
    isSlow: true,
    async prepare(stage, name) {
      const { fail, mend, waiting } = await mailersOf(stage, name);
      await fail();
      mend();
      return { args: `${name} --all`, isWhole: async () => (await waiting()) === 0 };
    },
  },
  {
    command: "object discard",
    isSlow: true,
    async prepare(stage, name) {
      const { fail, waiting } = await mailersOf(stage, name);
      await fail();
      return { args: `${name} --all --yes`, isWhole: async () => (await waiting()) === 0 };
    },
  },
];

export const DATA_ROWS: readonly Row[] = [
  ...KEY_ROWS,
  ...QUEUE_ROWS,
  ...LEDGER_ROWS,
  ...DIRECTORY_ROWS,
  ...OBJECT_ROWS,
];
