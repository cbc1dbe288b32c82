/** The code of docs/guides/second-deploy.md: the starter's changes on a real node, and the recipes in simulations. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { type Database, served, table } from "../../../src/entries/client.ts";
import { connect, createNode, type ServedOf } from "../../../src/entries/index.ts";
import { extent } from "../../extent.ts";
import { type Edit, editsOf } from "../../release/package/project.testkit.ts";
import { blocksOf, ROOT } from "../../release/scripts/readme.testkit.ts";
import { simulateOperations } from "./operations.testkit.ts";

const GUIDE = readFileSync(join(ROOT, "docs/guides/second-deploy.md"), "utf8");

interface Poll {
  vote(option: string): void;
  withdraw(): void;
  counts(): object;
}

function edited(source: string, heading: string): string {
  const section = GUIDE.split("\n## ").find((each) => each.startsWith(heading))!;
  const apply = (text: string, { file, before, after }: Edit): string =>
    file === "server/poll.ts" ? text.replace(before, after) : text;
  return editsOf(section).reduce(apply, source);
}

/** Lets the class run without its project and its gateway, and show the fields that the guide adds. */
const standalone = (source: string): string =>
  source
    .replace(/import \{ RELEASE.*/, 'const RELEASE = "1";')
    .replaceAll("context().caller!.id", '"ada"')
    .replace("class Poll {", "$& counts() { const { options, votes, ...added } = this; return added; }");

test("polls keep their count through three versions and a restore", async () => {
  // Within the clone, so that the class finds its imports.
  mkdirSync(join(ROOT, "test-results"), { recursive: true });
  const root = mkdtempSync(join(ROOT, "test-results", "versions-"));
  const node = await createNode({ dataDir: join(root, "node"), respPort: 0, httpPort: 0, defaultShards: 1 });
  await node.ready();
  let [builds, stop] = [0, (): Promise<void> => Promise.resolve()];
  onTestFinished(async () => {
    await stop();
    await node.close();
    rmSync(root, { recursive: true });
  });
  const cli = async (...words: string[]): Promise<void> => {
    const { run, err } = fakeProcess({ env: { KVORUM_URL: node.addresses.http! } });
    if ((await run(...words)) !== 0) throw new Error(err());
  };
  const errors: string[] = [];
  const deploy = async (source: string) => {
    await stop();
    const file = join(root, `poll-${++builds}.ts`);
    writeFileSync(file, standalone(source));
    const { polls } = (await import(file)) as { polls: ServedOf<Poll> };
    const db = await connect(`kvorum://${node.addresses.resp}`, { keyspaces: { polls }, ensure: true });
    const server = await db.polls.serve({ onError: (error) => errors.push(String(error)) });
    stop = () => server.drain().then(() => db.close());
    return db.polls;
  };
  const first = edited(readFileSync(join(ROOT, "starter/server/poll.ts"), "utf8"), "Add a feature");
  const second = edited(first, "Rename a stored field");
  const third = edited(second, "Raise the version again");

  let polls = await deploy(first);
  const withdraw = async (name: string): Promise<object> => {
    const { call } = polls.get(name);
    await call.vote("Pizza");
    await call.withdraw();
    return call.counts();
  };
  for (const name of ["lunch", "dinner"]) expect(await withdraw(name)).toEqual({ withdrawals: 1 });
  await cli("backup", join(root, "backups"));
  polls = await deploy(second);
  expect(await withdraw("lunch")).toEqual({ retractions: 2 });
  polls = await deploy(third);
  expect(await withdraw("lunch")).toEqual({ totals: { retractions: 3 } });
  expect(await polls.upgrade()).toEqual({ upgraded: 1, current: 1, failed: [] });
  expect(await withdraw("dinner")).toEqual({ totals: { retractions: 2 } });
  expect(errors).toEqual([]);

  polls = await deploy(third.replace(/^ *2: .*/m, ""));
  await cli("restore", join(root, "backups"), "--object", "polls:lunch", "--replace");
  await expect(withdraw("lunch")).rejects.toMatchObject({
    code: "bad-request",
    message: expect.stringContaining(blocksOf(GUIDE).at(-1)!.code.trim()),
  });
  expect(await withdraw("dinner")).toEqual({ totals: { retractions: 3 } });
  polls = await deploy(third);
  expect(await withdraw("lunch")).toEqual({ totals: { retractions: 2 } });
});

test("every TypeScript block of the guide is in this file", () => {
  const plain = (code: string): string => code.replace(/\s+/g, " ").trim();
  const here = plain(readFileSync(import.meta.filename, "utf8"));
  const blocks = blocksOf(GUIDE).filter(({ language }) => language === "ts");
  expect(blocks).toHaveLength(4);
  for (const { code } of blocks) expect(here).toContain(plain(code));
});

const seeds = extent({ gate: 1, soak: 10 });
const onError = (): void => {};

test.each([false, true])(
  "the reverse release converts only what a lossy canary has migrated (faults: %s)",
  (hasFaults) => {
    class First {
      withdrawals = 0;
      sessions = table<{ wh: number }>();

      add({ wh }: { wh: number }): void {
        this.withdrawals++;
        this.sessions.add({ wh });
      }
      ping(): void {}
      async read(): Promise<object> {
        const { sessions, ...fields } = this;
        return { ...fields, rows: (await sessions.first(9)).map(({ value }) => value) };
      }
    }
    class Lossy {
      retractions = 0;
      sessions = table<{ kwh: number }>({ migrations: { 2: ({ wh }) => ({ kwh: Math.round(wh / 1000) }) } });

      ping(): void {}
      async touch(): Promise<void> {
        this.retractions += 10;
        await this.sessions.first(1);
      }
    }
    class Reverse extends First {
      override sessions = table<{ wh: number }>({
        migrations: { 2: null, 3: ({ kwh = 0, ...others }) => ({ wh: kwh * 1000, ...others }) },
      });
    }
    const first = { polls: served(First) };
    const canary = {
      polls: served(Lossy, {
        version: 2,
        migrations: {
          2: ({ withdrawals, ...others }) => ({ ...others, retractions: Math.min(withdrawals, 1) }),
        },
      }),
    };
    const reverse = {
      polls: served(Reverse, {
        version: 3,
        migrations: {
          2: null,
          3: ({ retractions = 0, ...others }) => ({ withdrawals: retractions, ...others }),
        },
        schemas: { add: z.tuple([z.object({ wh: z.number() })]) },
      }),
    };
    const options = { keyspaces: first, seeds, ...(!hasFaults && { faults: [] }) };
    return simulateOperations(options, async ({ db, connect: client, deploy, sleep }) => {
      await deploy(first, async (own) => [await own.polls.serve({ onError })]);
      for (const name of ["touched", "untouched"])
        for (const wh of [1234, 5678]) await db.polls.get(name).call.add({ wh });
      await deploy(canary, async (own) => [await own.polls.serve({ onError })]);
      await (await client({ keyspaces: canary })).polls.get("touched").call.touch();
      const deployed = new AbortController();
      const keepCalling = async (): Promise<void> => {
        for (; !deployed.signal.aborted; await sleep(100)) await db.polls.get("touched").call.ping();
      };
      await Promise.all([
        // Faults can kill all servers of version 3, and calls then fail as the guide says.
        hasFaults || keepCalling(),
        deploy(reverse, async (own) => [await own.polls.serve({ onError })]).then(() => deployed.abort()),
      ]);

      // A caller of version 1.
      await db.polls.get("untouched").call.add({ wh: 9 });
      const { polls } = await client({ keyspaces: reverse });
      expect((await polls.upgrade()).failed).toEqual([]);
      expect([await polls.get("touched").call.read(), await polls.get("untouched").call.read()]).toEqual([
        { withdrawals: 11, rows: [{ wh: 1000 }, { wh: 6000 }] },
        { withdrawals: 3, rows: [{ wh: 1234 }, { wh: 5678 }, { wh: 9 }] },
      ]);
    });
  },
);

class Charger {
  wh = 0;
  kwh: number | null = null;

  trial(on: boolean): void {
    this.kwh = on ? this.wh / 1000 : null;
  }

  add(wh: number): void {
    this.wh += wh;
    if (this.kwh !== null) this.kwh += wh / 1000;
  }

  total(): number {
    return this.kwh ?? this.wh / 1000;
  }
}

async function setTrial(db: Db, tenant: string, on: boolean) {
  for await (const name of db.chargers.list({ prefix: `${tenant}/` }))
    await db.chargers.get(name).call.trial(on);
}

class ShownCharger extends Charger {
  shape(): [number, number | null] {
    return [this.wh, this.kwh];
  }
}
const trying = { chargers: served(ShownCharger) };
type Db = Database<typeof trying>;

test("a shape is tried on one tenant, withdrawn, tried again and adopted, and no reading is lost", () => {
  class Before {
    wh = 0;
    add(wh: number): void {
      this.wh += wh;
    }
  }
  class After {
    kwh = 0;
    total(): number {
      return this.kwh;
    }
  }
  const before = { chargers: served(Before) };
  const after = {
    chargers: served(After, { version: 2, migrations: { 2: ({ wh }) => ({ kwh: wh / 1000 }) } }),
  };
  return simulateOperations({ keyspaces: trying, seeds }, async ({ db, connect: client, deploy }) => {
    const old = await client({ keyspaces: before });
    const names = ["acme/1", "acme2/1"];
    const add = () => Promise.all(names.map((name) => old.chargers.get(name).call.add(500)));
    const all = (method: "shape" | "total") =>
      Promise.all(names.map(async (name) => db.chargers.get(name).call[method]()));
    const deployBefore = () => deploy(before, async (own) => [await own.chargers.serve({ onError })]);
    const deployTrial = () => deploy(trying, async (own) => [await own.chargers.serve({ onError })]);

    await deployBefore();
    await add();
    await deployTrial();
    await Promise.all([setTrial(db, "acme", true), add()]);
    await add();
    expect(await all("shape")).toEqual([
      [1500, 1.5],
      [1500, null],
    ]);

    await setTrial(db, "acme", false);
    await deployBefore();
    await add();
    await deployTrial();
    expect(await all("total")).toEqual([2, 2]);

    await setTrial(db, "acme", true);
    await add();
    await deploy(after, async (own) => [await own.chargers.serve({ onError })]);
    expect(await all("total")).toEqual([2.5, 2.5]);
  });
});
