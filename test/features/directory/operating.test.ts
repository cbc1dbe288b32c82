/** A service that takes part over HTTP alone, `kvorum directory`, and the metrics. The tests build on each other. */
import { expect, test } from "vitest";
import type { Changes, Lease, Orders, Placements } from "../../../src/api/types/directory/replies.ts";
import { DATA_ROUTES } from "../../../src/server/http/data/routes.ts";
import { as, served } from "../queues/served.testkit.ts";

const { ask, cli } = served("directory");

const ROOMS = "/v1/keyspaces/jobs/directories/rooms";
const directoryRoutes = DATA_ROUTES.filter(({ group }) => group === "Directories");
const leases = { a: 0, b: 0 };

/** Checks the answer against the schema that the route publishes. */
async function call<R>(verb: string, body?: object): Promise<R> {
  const { status, text } = await ask(`${body === undefined ? "GET" : "POST"} ${ROOMS}/${verb}`, body);
  if (status !== 200) throw new Error(text);
  const { schema } = directoryRoutes.find(({ path }) => path.endsWith(`/${verb.split("?")[0]}`))!
    .answers[200]!;
  return (schema as Exclude<typeof schema, string | null>).parse(JSON.parse(text)) as R;
}

const orders = (lease: number, cursor: number): Promise<Orders> =>
  call(`orders?lease=${lease}&cursor=${cursor}&wait=25s`);

const fenced = async (token: number): Promise<number> =>
  (
    await ask("PUT /v1/keyspaces/first/keys/topic", "x", {
      ...as("root"),
      "kvorum-fence": `jobs:rooms=${token}`,
    })
  ).status;

test("a key moves with its state, and its fence with it", async () => {
  const join = async (name: string): Promise<number> =>
    (
      await call<Lease>("join", {
        name,
        url: `http://${name}/\u001b[2J`,
        weight: 1.5,
        ttl: "1h",
        handover: "1h",
      })
    ).lease;
  leases.a = await join("a");
  const waiting = orders(leases.a, 0);
  const { version, keys } = await call<Placements>("lookup", { keys: ["Raum ü/1"] });
  const { token } = keys[0]!.owners[0]!;
  const first = await waiting;
  expect(first.orders).toEqual([{ action: "acquire", key: "Raum ü/1", token, owners: 1, state: null }]);
  await call("renew", { lease: leases.a, seen: first.cursor, load: 0.5, hot: [{ token, fraction: 1 }] });
  leases.b = await join("b");
  expect(await call("move", { key: "Raum ü/1" })).toMatchObject({ moving: true });
  expect((await orders(leases.a, first.cursor)).orders).toMatchObject([{ action: "release", token }]);
  expect(await fenced(token)).toBeLessThan(300);
  const release = { lease: leases.a, keys: [{ token, state: { base64: "/wA=" } }] };
  expect([await call("release", release), await call("release", release)]).toMatchObject([
    { released: 1 },
    { released: 0 },
  ]);
  expect((await orders(leases.b, 0)).orders).toMatchObject([{ state: { base64: "/wA=" } }]);
  expect(await fenced(token)).toBe(409);
  expect((await call<Changes>(`changes?cursor=${version}`)).keys).toMatchObject([
    { owners: [{ name: "b" }] },
  ]);
  expect(await call("report", { server: "b", reporter: "me" })).toMatchObject({ server: { suspicion: 1 } });
});

test("the command line shows, configures, and waits for a drain", async () => {
  expect((await cli("ls")).out).toMatch(/\njobs:rooms +2 +2 +1 +0\n/);
  expect((await cli("show jobs:rooms", "reader")).out).toMatch(
    /\nb +http:\/\/b\/\\u001b\[2J +- +up +1.5 +1 /,
  );
  expect((await cli("show jobs:roms")).err).toContain("Did you mean jobs:rooms?");
  expect((await cli("drain jobs:rooms c")).err).toContain("no server named 'c'");
  expect((await cli("configure jobs:rooms --churn 5% --shun-for 2m")).out).toMatch(/up to 5% .*for 2 min/s);
  const before = await orders(leases.b, 0);
  const draining = cli("drain jobs:rooms b");
  expect(await orders(leases.b, before.cursor)).toMatchObject({ status: "draining" });
  await call("release", { lease: leases.b, keys: [{ token: before.orders[0]!.token }] });
  expect(await draining).toMatchObject({ code: 0, out: "ok  b has handed over 1 key\n" });
  expect((await cli("keys jobs:rooms --server a")).out).toMatch(/\nRaum ü\/1 +a /);
  expect((await cli("resume jobs:rooms b")).code).toBe(0);
  expect((await cli("rebalance jobs:rooms")).out).toContain("nothing to move");
  expect((await cli("move jobs:rooms new b")).out).toMatch(/\nnew +b /);
  expect((await cli("share jobs:rooms new 2")).err).toContain("does not allow shared keys");
  expect(await call("leave", { lease: leases.b })).toEqual({ left: true });
  expect((await cli("lookup jobs:rooms new")).out).toMatch(/\nnew +a /);
  await expect(orders(leases.b, 0)).rejects.toThrow("fenced");
});

test("roles apply to routes and metrics, and merging keyspaces have no directories", async () => {
  const join = async (keyspace: string, user = "root"): Promise<number> =>
    (await ask(`POST /v1/keyspaces/${keyspace}/directories/other/join`, { url: "u" }, as(user))).status;
  expect([await join("links"), await join("jobs", "reader"), await join("likes")]).toEqual([200, 403, 409]);
  const scrape = async (user: string): Promise<string> =>
    (await ask("GET /metrics", undefined, as(user))).text;
  await expect
    .poll(() => scrape("root"))
    .toContain('kvorum_directory_keys{keyspace="links",directory="links:other"} 0');
  await expect
    .poll(() => scrape("reader"))
    .toContain('kvorum_directory_server_keys{keyspace="jobs",directory="jobs:rooms",server="a"} 2');
  expect(await scrape("reader")).not.toContain("links:other");
});
