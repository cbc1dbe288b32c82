/** etcd is killed, loses answers, and wants certificates and passwords. */
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { loneNode, TestAuthority } from "../../../src/cli/admin/certs/certs.testkit.ts";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { KvorumError } from "../../../src/core/errors.ts";
import { assembleView, unjoined } from "../../../src/node/report/cluster-view.ts";
import { diagnose } from "../../../src/node/report/diagnosis.ts";
import { readSettings } from "../../../src/server/embedded/node-settings.ts";
import { EtcdClient } from "../../../src/server/etcd/client.ts";
import { get, only, within } from "../../../src/server/etcd/messages.ts";
import { checkLinearizability } from "../../../src/sim/checkers/consistency/linearizability.ts";
import { MODELS } from "../../../src/sim/checkers/consistency/object-kinds.ts";
import type { HistoryValue, Operation } from "../../../src/sim/history/event.ts";
import { extent } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { Scene, type Site, take } from "./etcd.testkit.ts";

const scene = new Scene();
afterEach(() => scene.end());

function etcdProblems(...sites: readonly Site[]): string {
  const statuses = sites.map(({ node }) => node.status());
  const view = assembleView(
    { url: "", status: statuses[0]! },
    statuses.map((status) => unjoined(status, "")),
  );
  return diagnose(view)
    .problems.flatMap(({ code, text }) => (code.includes("etcd") ? text : []))
    .join();
}

class Recorder {
  readonly operations: Operation[] = [];
  succeeded = 0;
  #line = 0;

  async record(f: string, input: HistoryValue, run: () => Promise<HistoryValue>): Promise<void> {
    const call = ++this.#line;
    const begun = { process: call, session: call, f, key: "k", input, call, invoked: call };
    try {
      const output = await run();
      const end = ++this.#line;
      this.operations.push({ ...begun, output, outcome: "ok", return: end, completed: end });
      this.succeeded++;
    } catch (error) {
      const isDefinite =
        error instanceof KvorumError ? error.definite : String(error).includes("It was not done");
      this.operations.push({
        ...begun,
        output: null,
        outcome: isDefinite ? "fail" : "info",
        return: Infinity,
        completed: Infinity,
      });
      await sleep(100);
    }
  }
}

describe.skipIf(lacks("etcd"))("etcd", () => {
  test("while its members are killed, a register is linearizable, a counter exact, and a watch complete", async () => {
    const members = await scene.etcd(3);
    const open = () => scene.site({ endpoints: members.map(({ url }) => url) });
    const sites = [await open(), await open()];
    const watch = sites[0]!.db.ids.watch();
    await watch.started();
    const history = new Recorder();
    const counts: number[] = [];
    const run = { on: true, value: 0 };
    const steps = sites.flatMap(({ db, redis }) => [
      async () => void counts.push(await db.ids.increment("n")),
      () => history.record("read", null, async () => (await db.flags.get("k")) ?? null),
      () => {
        const value = String(++run.value);
        return history.record("write", value, () => redis.set("flags:k", `"${value}"`).then(() => null));
      },
      async () => {
        const [entry, next] = [await db.flags.getEntry("k"), String(++run.value)];
        const swap = async () => (await db.flags.compareAndSet("k", entry?.version ?? null, next)).swapped;
        await history.record("cas", [entry?.value ?? null, next], swap);
      },
    ]);
    const clients = steps.map(async (step) => {
      while (run.on) await step().then(() => sleep(20));
    });
    const progress = async (): Promise<void> => {
      await expect
        .poll(() => history.succeeded)
        .toBeGreaterThan(history.succeeded + extent({ gate: 30, soak: 200 }));
    };
    for (const victims of [...members.map((member) => [member]), members]) {
      await progress();
      await Promise.all(victims.map((member) => member.kill()));
      if (victims.length === 1) await progress();
      for (const member of victims) member.start();
    }
    await progress();
    run.on = false;
    await Promise.all(clients);

    const operations = history.operations.sort((a, b) => a.call - b.call);
    expect(checkLinearizability(operations, MODELS.register)).toMatchObject({ ok: true });
    const expected = counts.map((_, at) => at + 1);
    expect(counts.sort((a, b) => a - b)).toEqual(expected);
    expect(await take(watch, counts.length)).toEqual(
      expected.map((value) => ({ kind: "set", key: "n", value })),
    );
  });

  test("a drop deletes the keyspace's data and no other, or fails", async () => {
    const [etcd] = await scene.etcd();
    const { db, http } = await scene.site({ endpoints: [etcd.url] });
    const neighbour = await scene.site({ endpoints: [etcd.url], prefix: "/kvorum/flags/other/" });
    await Promise.all([
      db.flags.set("k", "secret"),
      db.ids.increment("n"),
      neighbour.db.flags.set("k", "kept"),
    ]);
    const drop = async (...words: string[]) => {
      const { run, out, err } = fakeProcess();
      return [await run("keyspace", "drop", ...words, "--yes", "--url", http), out() + err()];
    };
    const count = async (folder: string) => Number((await etcd.call("kv/range", within(folder))).count ?? 0);

    expect(await drop("flags")).toEqual([0, expect.stringMatching(/^ok/)]);
    expect(await count("/kvorum/flags/")).toBe(await count("/kvorum/flags/other/"));
    expect([await db.ids.get("n"), await neighbour.db.flags.get("k")]).toEqual([1, "kept"]);

    await etcd.kill();
    expect(await drop("ids")).toEqual([1, expect.stringContaining("was not dropped")]);
    expect(await drop("ids", "--force")).toEqual([0, expect.stringContaining("etcd may still have keys")]);
  });

  test("lost answers and late writes apply nothing twice, and tokens never decrease", async () => {
    const [etcd] = await scene.etcd();
    const proxy = await scene.proxy(etcd);
    const { db, redis } = await scene.site({ endpoints: [proxy.url] });
    const other = await scene.site({ endpoints: [etcd.url] });
    await db.ids.increment("n");
    const loseAnswer = (send: () => Promise<void>) => send().then(() => false);

    proxy.onWrite = loseAnswer;
    expect(await db.ids.increment("n")).toBe(2);

    proxy.onWrite = loseAnswer;
    await expect(redis.incr("ids:n")).rejects.toThrow(/^UNKNOWN etcd may have done/);

    const late: (() => Promise<void>)[] = [];
    proxy.onWrite = async (send) => {
      late.push(send);
      return false;
    };
    expect(await db.ids.increment("n")).toBe(4);
    await late[0]!();
    expect(await db.ids.get("n")).toBe(4);

    // The lock is free when it is read and when it is written, and was held in between.
    await (await db.locks.acquire("l")).release();
    let between = Infinity;
    proxy.onWrite = async (send) => {
      const held = await other.db.locks.acquire("l");
      between = held.token;
      await held.release();
      await send();
      return true;
    };
    expect((await db.locks.acquire("l")).token).toBeGreaterThan(between);
  });

  test("being down, differing between nodes or losing data is reported; other keyspaces go on", async () => {
    const [etcd] = await scene.etcd();
    const site = await scene.site({ endpoints: [etcd.url] });
    const stray = await scene.site({ endpoints: [etcd.url], prefix: "/other/" });
    await site.db.ids.increment("n");
    await expect.poll(() => etcdProblems(site, stray)).toMatch(/see different data/);
    await etcd.kill();
    await expect.poll(() => etcdProblems(site)).toMatch(/cannot use etcd, which stores .*ECONNREFUSED/);
    await expect(site.redis.incr("ids:n")).rejects.toThrow(/etcd cannot be used.*It was not done/);
    expect(await site.redis.incr("local:n")).toBe(1);
    expect(await (await fetch(`${site.http}/metrics`)).text()).toContain("kvorum_etcd_failing 1\n");
    etcd.start();
    expect(await site.db.ids.increment("n")).toBe(2);
    await expect.poll(() => etcdProblems(site)).toBe("");

    await etcd.kill();
    rmSync(etcd.directory, { recursive: true });
    etcd.start();
    await expect.poll(() => etcdProblems(site)).toMatch(/went back from revision/);
  });

  test("a user who may only use the prefix logs in, and again after a restart", async () => {
    const [etcd] = await scene.etcd(1, ["--bcrypt-cost=4"]);
    for (const name of ["root", "kvorum"]) {
      await etcd.call("auth/user/add", { name, password: "s3cret word" });
      await etcd.call("auth/role/add", { name });
      await etcd.call("auth/user/grant", { user: name, role: name });
    }
    await etcd.call("auth/role/grant", {
      name: "kvorum",
      perm: { permType: "READWRITE", ...within("/kvorum/") },
    });
    await etcd.call("auth/enable", {});
    const open = (password: string) =>
      scene.site({ endpoints: [etcd.url], user: "kvorum", passwordFile: scene.file(password) });
    const [{ db, node }, wrong] = [await open("s3cret word\r\n"), await open("guess")];
    const watch = db.ids.watch();
    await watch.started();
    await db.ids.increment("n");
    await etcd.kill();
    etcd.start();
    await db.ids.increment("n");
    expect(await take(watch, 2)).toMatchObject([{ value: 1 }, { value: 2 }]);
    await expect.poll(() => etcdProblems(wrong)).toMatch(/authentication failed/);
    expect(JSON.stringify(node.status())).not.toContain("s3cret");
  });

  test("authentication is switched on and off while a node with a login writes and watches", async () => {
    const [etcd] = await scene.etcd(1, ["--bcrypt-cost=4"]);
    const root = { name: "root", password: "s3cret" };
    await etcd.call("auth/user/add", root);
    await etcd.call("auth/role/add", { name: "root" });
    await etcd.call("auth/user/grant", { user: "root", role: "root" });
    const site = await scene.site({
      endpoints: [etcd.url],
      user: "root",
      passwordFile: scene.file("s3cret"),
    });
    const watch = site.db.ids.watch();
    await watch.started();
    const settings = { endpoints: [etcd.url], prefix: "/kvorum/", timeout: WAIT_LIMIT_MS };
    const etcdClient = new EtcdClient({ ...settings, secureContext: createSecureContext(), login: root });
    onTestFinished(() => etcdClient.close());
    // Straight at etcd, since clients and nodes would hide a failure by trying again.
    const write = async (): Promise<void> => {
      const before = (await site.redis.incr("ids:n")) - 1;
      expect(await etcdClient.write({ success: [get(only("/kvorum/"))] })).toMatchObject({ succeeded: true });
      expect(await watch.next()).toMatchObject({ value: { value: before + 1 } });
    };
    await write();
    await etcd.call("auth/enable", {});
    await write();
    const { token } = (await etcd.call("auth/authenticate", root)) as { token?: string };
    const off = { method: "POST", body: "{}", headers: { authorization: token! } };
    expect((await fetch(`${etcd.url}/v3/auth/disable`, off)).status).toBe(200);
    await write();
    expect([await site.redis.get("ids:n"), etcdProblems(site)]).toEqual(["3", ""]);
  });

  test("with TLS both sides show a certificate", async () => {
    const pem = await loneNode();
    const files = { ca: scene.file(pem.ca), cert: scene.file(pem.cert), key: scene.file(pem.key) };
    const flags = [`--cert-file=${files.cert}`, `--key-file=${files.key}`, `--trusted-ca-file=${files.ca}`];
    const [{ url }] = await scene.etcd(1, [...flags, "--client-cert-auth"], "https");
    const { db } = await scene.site({ endpoints: [url], ...files });
    expect(await db.ids.increment("n")).toBe(1);
    const wary = await scene.site({
      endpoints: [url],
      ...files,
      ca: scene.file((await TestAuthority.create("Other")).ca),
    });
    await expect.poll(() => etcdProblems(wary)).toMatch(/certificate/);
  });
});

test.each([
  [{ endpoints: ["etcd.example:2379"] }, /begins with http/],
  [{ endpoints: ["https://ada:s3cret@etcd.example"] }, /^(?!.*s3cret).*no path or login/],
  [{ endpoints: ["http://etcd.example:2379"] }, /unencrypted/],
  [{ user: "ada" }, /only one of etcd.user and etcd.passwordFile/],
  [{ prefix: "/kvorum" }, /the last one a slash/],
])("the options %j are refused", (etcd, problem) => {
  expect(() => readSettings({ dataDir: "unused", etcd })).toThrow(problem);
});
