/** `kvorum queue` and the metrics of queues. The tests build on each other. */
import { expect, test } from "vitest";
import { queueProblems } from "../../../src/cli/admin/doctor/queue-checks.ts";
import { failureReply } from "../../../src/data/engine/failures.ts";
import { QUEUES, survey } from "../../../src/server/http/metrics/survey.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { as, served } from "./served.testkit.ts";

const { ask, cli, grant, node } = served();

const json = async (line: string, user?: string): Promise<unknown> =>
  JSON.parse((await cli(`${line} --json`, user)).out);
const failed = (code: number, words: string) => ({ code, err: expect.stringContaining(words) });
const scrape = async (user: string) => (await ask("GET /metrics", undefined, as(user))).text;

test("ls shows the queues that a user may read", async () => {
  expect((await cli("ls")).out).toContain("No queues");
  await ask("POST default/bulk", {
    jobs: Array.from({ length: 2502 }, () => ({ data: `\u001b[2J\n${"x".repeat(200)}` })),
  });
  for (const { receipt } of (await ask("POST default/take", { count: 2, lease: "1h" })).jobs)
    await ask("POST default/fail", { receipt, error: "no such mailbox", dead: true });
  for (const keyspace of ["first", "links"])
    await ask(`POST /v1/keyspaces/${keyspace}/queues/a%22b/jobs`, { data: "" });
  expect((await cli("ls")).out).toMatch(
    /^QUEUE .*\nfirst:a"b .*\njobs:default +2,500 +0 +0 +0 +0 +2 .*\nlinks:a"b /,
  );
  expect(await json("ls", "reader")).toMatchObject([{ name: "jobs:default", dead: 2 }]);
});

test("peek prints jobs as safe text within the line width, and paginates", async () => {
  const { out } = await cli("peek jobs", "reader");
  expect(out).toMatch(/^waiting: 10 of 2,500\n.*\ndead: 2\n.*no such mailbox/s);
  expect(out.split("\n").filter((line) => line.length > 120 || /\p{Cc}/u.test(line))).toEqual([]);
  expect((await cli("peek jobs @1")).out).toMatch(/\\u001b\[2J\n +x{200}\n/);
  expect(await json("peek jobs:default --state Waiting --limit 1200")).toHaveLength(1200);
});

test("metrics cover every ordered protocol, for those who may see the keyspace", async () => {
  await grant("monitor", "read", "_cluster");
  const dead = 'kvorum_queue_jobs{keyspace="jobs",queue="jobs:default",state="dead"} 2\n';
  await expect.poll(() => scrape("reader")).toContain(dead);
  for (const name of ["first", "links"])
    await expect
      .poll(() => scrape("monitor"))
      .toContain(`kvorum_queue_added_total{keyspace="${name}",queue="${name}:a\\"b"} 1\n`);
  expect(await scrape("reader")).not.toContain("links:");
});

test("a survey is bounded, and says what it has left out", async () => {
  for (const key of ["{default}1", "{default}2"]) await ask(`POST ${key}/jobs`, { data: "" });
  await expect
    .poll(() => survey(QUEUES, node(), { keys: 3, milliseconds: WAIT_LIMIT_MS }))
    .toMatchObject({
      keys: [{ keyspace: "jobs" }, { keyspace: "first" }, { keyspace: "links" }],
      incomplete: new Set(["jobs"]),
    });
  const nothing = { keys: [], incomplete: new Set(["default", "jobs", "first", "links"]) };
  expect(await survey(QUEUES, node(), { keys: 3, milliseconds: 0 })).toEqual(nothing);
  expect(
    await survey(QUEUES, {
      status: () => node().status(),
      executeOn: (_group, _call, _options, done) => done(failureReply("timeout"), null),
    }),
  ).toEqual(nothing);
});

test("retry, pause and resume", async () => {
  expect(await cli("retry jobs")).toMatchObject(failed(2, "2 dead letters"));
  expect(await cli("retry jobs @1 @9")).toMatchObject(failed(1, "retried 1 of 2"));
  expect(await json("retry jobs --all")).toMatchObject({ retried: 1, left: 0 });
  expect(await cli("pause jobs:defalt")).toMatchObject(failed(1, "Did you mean jobs:default?"));
  expect((await cli("pause jobs")).out).toBe("ok  jobs:default: paused\n");
  expect((await ask("POST default/take")).jobs).toEqual([]);
  expect(await json("resume jobs")).toMatchObject({ changed: true });
  expect((await ask("POST default/take", { lease: "1h" })).jobs).toHaveLength(1);
});

test("drain needs --yes and the role, and leaves active jobs", async () => {
  expect(await cli("drain jobs")).toMatchObject(failed(2, "would delete 2501 jobs of jobs:default"));
  expect(await cli("drain jobs --state daed --yes")).toMatchObject(failed(2, "Choose one of"));
  expect(await cli("drain jobs --yes", "reader")).toMatchObject(failed(1, "lacks the role"));
  expect(await json("drain jobs --yes")).toMatchObject({ deleted: 2501, left: 0 });
  expect(await ask("GET default")).toMatchObject({ waiting: 0, active: 1 });
});

test("a held group and the longest attempt show, and remove lets the group go on", async () => {
  for (const id of ["paid", "refunded"]) await ask("POST default/jobs", { data: "", id, group: "order" });
  const { receipt } = (await ask("POST default/take", { lease: "1h" })).jobs[0]!;
  await ask("POST default/fail", { receipt, error: "down", dead: true });
  expect((await cli("ls jobs")).out).toMatch(/RUNNING.*\njobs:default .*1 group held/);
  expect((await cli("peek jobs")).out).toMatch(/order \(held\).*hold 1 group.*has been running longest/s);
  expect(await cli("drain jobs --state dead")).toMatchObject({
    err: expect.stringContaining("1 held group"),
  });
  await expect
    .poll(async () => {
      const page = (await scrape("monitor")).replace(
        /(oldest_active_age_seconds\S*"jobs:default"\}) .*/,
        "$1 901",
      );
      return [...queueProblems(page)].map(({ code, text }) => [code, text.includes("jobs:default")]);
    })
    .toEqual([
      ["group-held", true],
      ["job-hangs", true],
    ]);
  expect(await cli("remove jobs nobody")).toMatchObject({ code: 1 });
  expect((await cli("remove jobs paid")).out).toContain("its group goes on");
  expect((await ask("POST default/take")).jobs).toMatchObject([{ id: "refunded" }]);
});

test("a queue named like a keyspace takes precedence over the keyspace shorthand", async () => {
  await ask("POST /v1/keyspaces/default/queues/jobs/jobs", { data: "" });
  expect(await json("drain jobs --yes")).toMatchObject({ name: "jobs", deleted: 1 });
});
