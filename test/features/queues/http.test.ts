/** Producers and workers over HTTP. */
import { expect, test } from "vitest";
import { z } from "zod";
import { jobOut, STATS } from "../../../src/server/http/data/queues/schemas.ts";
import { as, served } from "./served.testkit.ts";

const { ask, grant } = served();

const take = async (queue: string) => ({
  receipt: (await ask(`POST ${queue}/take`, { lease: "1h" })).jobs[0]!.receipt,
});
const refused = (status: number, code: string, words = "") => ({
  status,
  error: { code, message: expect.stringContaining(words) },
});

test("a job goes from a producer through a waiting worker to whoever waits for its result", async () => {
  const polled = ask("POST life/take?wait=25s", { lease: "1h" });
  expect((await ask("POST life/take?wait=20ms")).jobs).toEqual([]);
  const job = { id: "é/1", data: { base64: "/wA=" } };
  expect(await ask("POST life/jobs", job)).toMatchObject({ outcome: "added" });
  expect(await ask("POST life/jobs", job)).toMatchObject({ outcome: "duplicate" });
  expect((await polled).jobs).toMatchObject([job]);
  const { receipt } = (await polled).jobs[0]!;
  expect(await ask("POST life/renew", { receipts: [receipt, "1-99"] })).toMatchObject({
    renewed: [true, false],
  });
  await ask("POST life/progress", { receipt, progress: "50" });
  expect(await ask("GET life/jobs/é%2F1?wait=20ms")).toMatchObject({ state: "active", progress: "50" });
  const result = ask("GET life/jobs/é%2F1?wait=25s");
  await ask("POST life/release", { receipt });
  expect(await ask("POST life/ack", { receipt })).toMatchObject(refused(409, "fenced"));
  expect(await ask("POST life/fail", { ...(await take("life")), error: "oh", delay: "0s" })).toMatchObject({
    state: "waiting",
  });
  const ack = { ...(await take("life")), result: "sent" };
  for (let i = 0; i < 2; i++)
    expect((await ask("POST life/ack", ack, { ...as("root"), "idempotency-key": "k" })).status).toBe(204);
  expect(jobOut.parse(JSON.parse((await result).text))).toMatchObject({
    state: "completed",
    result: "sent",
    attempt: 2,
  });
  expect(z.strictObject(STATS).parse(JSON.parse((await ask("GET life")).text))).toMatchObject({
    completed: 1,
  });
  expect(await ask("DELETE life/jobs/é%2F1")).toMatchObject({ deleted: true });
  expect(await ask("GET life/jobs/é%2F1")).toMatchObject(refused(404, "unknown-job"));
});

test("enqueue and ack commit or roll back with their transaction", async () => {
  const transact = (...operations: object[]) => ask("POST /v1/transactions", { operations });
  const queue = { keyspace: "jobs", key: "outbox" };
  const [enqueue, effect] = [
    { op: "enqueue", ...queue, data: "x" },
    { op: "increment", key: "effects" },
  ];
  expect(await transact(enqueue, effect)).toMatchObject({ results: [{ id: "@1" }, { value: 1 }] });
  const ack = { op: "ack", ...queue, ...(await take("outbox")) };
  expect(await transact(effect, ack)).toMatchObject({ results: [{ value: 2 }, {}] });
  expect(await transact(effect, enqueue, ack)).toMatchObject(refused(409, "fenced"));
  expect(await transact(enqueue, effect)).toMatchObject({ results: [{ id: "@2" }, { value: 3 }] });
});

test("times, children and limits", async () => {
  await ask("POST tree/jobs", {
    id: "p",
    data: "",
    at: "2100-01-01T02:00:00+02:00",
    children: [{ data: "a" }, { data: "b" }],
  });
  expect(await ask("GET tree/jobs/p")).toMatchObject({ state: "blocked", dueAt: Date.UTC(2100, 0) });
  await ask("POST tree/limit", { concurrency: 1 });
  const first = await take("tree");
  expect((await ask("POST tree/take")).jobs).toEqual([]);
  await ask("POST tree/ack", { ...first, result: "A" });
  expect((await ask("GET tree/jobs/p/children")).jobs).toMatchObject([{ result: "A" }, { state: "pending" }]);
});

test("one page finds the queues behind thousands of other keys", async () => {
  const operations = Array.from({ length: 3000 }, (_, i) => ({ op: "increment", key: `a${i}` }));
  expect((await ask("POST /v1/transactions", { operations })).status).toBe(200);
  await ask("POST /v1/keyspaces/default/queues/z/jobs", { data: "" });
  expect(await ask("GET /v1/keyspaces/default/queues?limit=2")).toMatchObject({
    queues: [{ key: "z", waiting: 1 }],
    cursor: null,
  });
});

test.each([
  ["jobs", { data: { to: "ada" } }, "expected text"],
  ["jobs", { data: "", delay: "soon" }, "such as 1500ms"],
  ["jobs", { data: "", at: "2030-01-01T08:00:00" }, "with its zone"],
  ["jobs", { data: "", id: "\ud800" }, "surrogate"],
  ["jobs", { data: "", group: "g".repeat(257) }, "256 bytes"],
  ["take", { lease: 30 }, "30s or 30ms"],
  ["limit", { rate: { max: 5, per: 60 } }, "60s or 60ms"],
  ["ack", { receipt: "@1" }, "not a receipt"],
  ["fail", { receipt: "1-1", dead: true, delay: "5s" }, "exclude"],
  ["retry", { ids: [] }, "ids"],
  ["drain", { states: [] }, "states"],
  ["drain", { state: "dead" }, "state"],
  ["limit", {}, "concurrency or rate"],
])("a wrong body for %s is refused with its cause (%#)", async (verb, body, words) => {
  expect(await ask(`POST wrong/${verb}`, body)).toMatchObject(refused(400, "bad-request", words));
});

test("a reader may inspect jobs, but not take them", async () => {
  expect((await ask("GET roles/jobs", undefined, as("reader"))).jobs).toEqual([]);
  for (const route of ["POST roles/take", "POST roles/drain", "GET /v1/keyspaces/default/queues"])
    expect(await ask(route, undefined, as("reader"))).toMatchObject(refused(403, "forbidden"));
});

test("a worker that loses its role while it waits is cut off, and gets no job", async () => {
  await grant("worker", "write", "jobs");
  await ask("GET revoked", undefined, as("worker"));
  const polled = ask("POST revoked/take?wait=25s", {}, as("worker")).then(
    ({ status }) => status,
    () => "cut off",
  );
  await grant("worker", "read", "jobs");
  expect(["cut off", 401, 403]).toContain(await polled);
  await ask("POST revoked/jobs", { data: "secret" });
  await expect.poll(() => ask("GET revoked")).toMatchObject({ waiting: 1 });
});
