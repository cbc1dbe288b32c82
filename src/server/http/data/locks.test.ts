import { afterEach, beforeEach, expect, test } from "vitest";
import { TestEndpoint } from "./endpoint.testkit.ts";

const LOCK = "/other/locks/report";
const BOB = { owner: "bob", ttl: "1h" };

let endpoint: TestEndpoint;
let token: number;
beforeEach(async () => {
  endpoint = await TestEndpoint.open();
  const granted = await endpoint.ask("POST", `${LOCK}/acquire`, { owner: "ann", ttl: "1h", value: "ä" });
  ({ token } = granted.json() as { token: number });
});
afterEach(() => endpoint.close());

const info = async (query = "") => (await endpoint.ask("GET", LOCK + query)).json() as { state: string };

test("a long poll gets the lock when it is released, and the old token is fenced", async () => {
  const refused = await endpoint.ask("POST", `${LOCK}/acquire?wait=10ms`, BOB);
  expect([refused.status, refused.code(), refused.text.includes("ann")]).toEqual([409, "locked", true]);
  const waiting = endpoint.ask("POST", `${LOCK}/acquire?wait=25s`, BOB);
  await expect
    .poll(() => info())
    .toMatchObject({ holders: [{ owner: "ann", token, value: "ä" }], waiting: 1 });
  expect((await endpoint.ask("GET", `${LOCK}/check?token=${token}`)).status).toBe(204);
  expect((await endpoint.ask("POST", `${LOCK}/release`, { token })).json()).toEqual({ released: true });
  expect((await waiting).json()).toEqual({ key: "other:report", token: expect.any(Number) });
  expect((await endpoint.ask("GET", `${LOCK}/check?token=${token}`)).code()).toBe("fenced");
  expect((await endpoint.ask("POST", `${LOCK}/renew`, { token, ttl: "5s" })).code()).toBe("fenced");
  expect((await endpoint.ask("GET", "/other/keys?type=lock")).json()).toMatchObject({ keys: ["report"] });
});

test("a long poll returns a new value, or the unchanged state at its timeout", async () => {
  const { state } = await info();
  const observing = info(`?after=${state}&wait=25s`);
  expect(await info(`?after=${state}&wait=20ms`)).toMatchObject({ state });
  await endpoint.ask("POST", `${LOCK}/renew`, { token, ttl: "1h", value: "b" });
  expect(await observing).toMatchObject({ holders: [{ value: "b" }] });
});

test("a long poll ends when its caller leaves, and when the server closes", async () => {
  const abort = new AbortController();
  const leaving = fetch(`${endpoint.url}/v1/keyspaces${LOCK}/acquire?wait=25s`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ owner: "eve", ttl: "1h" }),
    signal: abort.signal,
  });
  const staying = endpoint.ask("POST", `${LOCK}/acquire?wait=25s`, BOB);
  await expect.poll(() => info()).toMatchObject({ waiting: 2 });
  abort.abort();
  await expect(leaving).rejects.toThrow("abort");
  await expect.poll(() => info()).toMatchObject({ waiting: 1 });
  await endpoint.close();
  expect((await staying).code()).toBe("closing");
});

test("contradictory requests are refused with the reason", async () => {
  expect((await endpoint.ask("GET", `${LOCK}?wait=1s`)).text).toContain("after and wait go together");
  expect((await endpoint.ask("POST", `${LOCK}/acquire`, { ...BOB, shared: true, permits: 2 })).status).toBe(
    400,
  );
  const keyed = await endpoint.ask("POST", `${LOCK}/acquire?wait=1s`, BOB, { "idempotency-key": "a" });
  expect(keyed.code()).toBe("contradiction");
});

test("locks are listed with their holders, however many other keys there are, until they are released", async () => {
  const operations = Array.from({ length: 100 }, (_, i) => ({ op: "put", key: `a{report}${i}`, value: "" }));
  expect((await endpoint.ask("POST", "/other/batch", { operations })).status).toBe(200);
  const listed = async () => (await endpoint.ask("GET", "/other/locks?limit=2")).json();
  const holder = { owner: "ann", token, permits: 1, ttl: expect.any(Number) };
  expect(await listed()).toEqual({
    locks: [{ key: "report", holder, holders: 1, waiting: 0 }],
    cursor: null,
  });
  await endpoint.ask("POST", `${LOCK}/release`, { token });
  expect(await listed()).toEqual({ locks: [], cursor: null });
});
