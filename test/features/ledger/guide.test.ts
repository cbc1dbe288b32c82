/** What docs/guides/ledgers.md says of the typed client, Redis clients, HTTP and the command line, on a whole node. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import {
  connect,
  counter,
  ledger,
  type Receipt,
  verifyConsistency,
  verifyReceipt,
} from "../../../src/entries/client.ts";
import { as, PASSWORD, served } from "../queues/served.testkit.ts";

interface Payment {
  readonly from: string;
  readonly amount: number;
}

const page = readFileSync("docs/guides/ledgers.md", "utf8");
const block = (language: string): string => page.split(`\`\`\`${language}\n`)[1]!.split("```")[0]!;
const { ask, cli, addresses, path } = served("ledger");
const urlOf = (scheme: string): string =>
  `${scheme}://root:${encodeURIComponent(PASSWORD)}@${addresses().resp}`;

test("the typed client", async () => {
  const url = urlOf("kvorum");
  const db = await connect(url, { keyspaces: { audit: ledger<Payment>(), paid: counter() }, ensure: true });

  const receipt = await db.audit.append("payments", { from: "alice", amount: 5 });
  await db.transaction((tx) => {
    tx.paid.increment("bob", 7);
    tx.audit.append("payments", { from: "bob", amount: 7 });
  });
  const entries = await db.audit.range("payments");
  const { head, proof } = await db.audit.proveConsistency("payments", receipt.head);

  // Without a server, for anybody who trusts `head`:
  const isProven = verifyReceipt(receipt, receipt.head) && verifyConsistency(receipt.head, head, proof);

  onTestFinished(() => db.close());
  const plain = (code: string): string => code.replace(/\s+/g, " ");
  expect(plain(readFileSync(new URL(import.meta.url), "utf8"))).toContain(plain(block("ts")));
  expect([isProven, entries.map(({ value }) => value.amount)]).toEqual([true, [5, 7]]);

  const payments = Array.from({ length: 1000 }, (_, amount) => ({ from: "carol", amount }));
  const followed = db.audit.follow("payments", { from: 3 }).next();
  const receipts = await Promise.all(payments.slice(0, 30).map((each) => db.audit.append("payments", each)));
  expect(new Set(receipts.map(({ index }) => index)).size).toBe(30);
  expect((await followed).value).toMatchObject({ index: 3 });
  const once = () => db.audit.appendMany("payments", payments, { idempotencyKey: "once", ifSize: 32 });
  expect(await once()).toEqual(await once());
  await expect(db.audit.drop("payments", head)).rejects.toMatchObject({ code: "conflict" });
  expect(await db.audit.drop("payments", await db.audit.verify("payments"))).toBe(true);
  expect(await db.audit.get("payments", 0)).toBeUndefined();
});

test.each(["jobs", "first", "links"])("the table of commands, in the keyspace %s", async (keyspace) => {
  const redis = new Redis(urlOf("redis"));
  onTestFinished(() => redis.disconnect());
  const key = `${keyspace}:log`;
  const replies: string[] = [];
  for (const [, name, rest] of page.matchAll(/^\| `(LEDGER\.\w+) log(.*?)`/gm))
    replies.push(
      JSON.stringify(await redis.call(name!, key, ...rest!.split(" ").slice(1))).replace(
        /"\w{64}"|\d{13}/g,
        "#",
      ),
    );
  expect(replies).toEqual([
    "[0,#]",
    "[3,#]",
    '[3,#,#,#,"d"]',
    expect.stringMatching(/a.*b.*c.*d/),
    "[4,#]",
    '[4,#,[#,#],[[2,#,#,#,"c"]]]',
    "[4,#,[#,#,#]]",
    expect.stringMatching(/"state"."ok"/),
  ]);

  // Commands over several shards take other paths.
  await redis.sadd("set", 1);
  for (const line of [
    "rename set K",
    "rename K other",
    "copy set K replace",
    "mset other 1 K 1",
    "sinterstore K set",
    "zunionstore K 1 set",
    "sort set store K",
    "bitop not K none",
  ]) {
    const [name, ...args] = line.replace("K", key).split(" ");
    await expect(redis.call(name!, args)).rejects.toThrow("append-only");
  }
  await expect(redis.eval("return redis.call('del', KEYS[1])", 1, key)).rejects.toThrow("append-only");
  expect(await redis.copy(key, `copy-${keyspace}`)).toBe(1);
  expect(await redis.call("ledger.head", `copy-${keyspace}`)).toEqual(await redis.call("ledger.head", key));
  await expect(redis.call("ledger.append", "likes:log", "a")).rejects.toThrow("at the same index");
});

test("HTTP", async () => {
  expect(await ask("POST web/append", { data: ["a", { base64: "/w==" }], ifSize: 0 })).toMatchObject({
    index: 1,
  });
  await ask("POST ../batch", { operations: [{ op: "appendToLedger", key: "web", data: "c" }] });
  const read = async (route: string) =>
    JSON.parse((await ask(route, undefined, as("reader"))).text) as Receipt;
  const receipt = await read("GET web/entries/1?size=2");
  const { head, proof } = await read("GET web/consistency?from=2");
  expect([
    head.size,
    verifyReceipt(receipt, receipt.head),
    verifyConsistency(receipt.head, head, proof),
  ]).toEqual([3, true, true]);
  const refusals = await Promise.all([
    ask("GET web/entries/3"),
    ask("GET web/entries/x"),
    ask("POST web/append", { data: [] }),
    ask("POST web/append", { data: "d", ifSize: 2 }),
    ask("DELETE ../keys/web"),
    ask("POST web/append", { data: "d" }, as("reader")),
    ask("POST web/drop", { root: head.root }, as("reader")),
    ask("GET ../../first/ledgers/log", undefined, as("reader")),
  ]);
  expect(refusals.map(({ status }) => status)).toEqual([404, 400, 400, 409, 409, 403, 403, 403]);
  await ask("POST ../../first/ledgers/hidden/append", { data: "" });
  const metrics = async () => (await ask("GET /metrics", undefined, as("reader"))).text;
  await expect.poll(metrics).toContain('kvorum_ledger_entries{keyspace="jobs",ledger="jobs:web"} 3');
  expect(await metrics()).not.toContain("first:hidden");
});

test("the command line", async () => {
  const said = async (line: string): Promise<string> => Object.values(await cli(line)).join(" ");
  const [lines, saved, receipt] = ["lines.txt", "saved.jsonl.gz", "receipt.json"].map(path) as [
    string,
    string,
    string,
  ];
  writeFileSync(lines, `${"Zoe\n".repeat(30_000)}Zoë`, "latin1");
  expect(await said(`append jobs:cli --file ${lines}`)).toMatch(/lines\.txt: line 30001: .*save it as UTF-8/);
  writeFileSync(lines, `\ufeff${"Zoë\r\n\r\n".repeat(1200)}`);
  expect(await said(`append jobs:cli --file ${lines} --if-size 0`)).toContain("appended 1,200 entries");
  expect(await said("list jobs")).toMatch(/jobs:cli +1200/);
  const head = (await cli("head jobs:cli")).out.trim();
  const { out: input } = await cli("export jobs:cli");
  expect(input).toContain(String.raw`"data":"Zo\u00eb"}`);
  expect(String(execFileSync(process.execPath, ["-e", block("js")], { input })).trim()).toBe(head);
  expect(await said(`export jobs:cli ${saved}`)).toContain(head);
  expect(await said(`export jobs:cli ${saved}`)).toContain("it exists");
  writeFileSync(receipt, (await cli("prove jobs:cli 1")).out);
  expect(await said(`verify ${receipt} --head ${head}`)).toContain("0 ok  entry 1 is in the head");
  await cli("append jobs:cli more");
  expect(await cli(`verify jobs:cli --file ${saved} --head ${head}`, "reader")).toMatchObject({ code: 0 });

  expect(await said(`drop jobs:cli ${head}`)).toContain("another root");
  await cli(`drop jobs:cli ${(await cli("head jobs:cli")).out.trim()}`);
  expect(await said("verify jobs:cli")).toContain("there is no ledger");
  expect(await said(`verify jobs:cli --file ${saved}`)).toMatch(/^1 [^]*entry 0 does not fit: it is missing/);
  await cli("append jobs:cli another history");
  expect(await said(`verify jobs:cli --file ${receipt}`)).toMatch(
    /^1 [^]*entry 1 does not fit: the file has another/,
  );
});
