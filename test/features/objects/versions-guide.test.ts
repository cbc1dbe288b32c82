/** The starter's class with the changes of docs/guides/second-deploy.md, on a real node. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { connect, createNode, type ServedOf } from "../../../src/entries/index.ts";
import { type Edit, editsOf } from "../../release/package/project.testkit.ts";
import { blocksOf, ROOT } from "../../release/scripts/readme.testkit.ts";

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
