/** The client against a server that lies: a shard in memory, which the test replaces, and whose replies it edits. */
import { beforeEach, expect, test } from "vitest";
import type { ClientCommand } from "../../api/transport.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import { bytes, call, Shard } from "../../data/data.testkit.ts";
import {
  type HeadStore,
  ledger,
  type LedgerKeyspace,
  type Receipt,
  text,
  verifyReceipt,
} from "../../entries/client.ts";
import type { Caller } from "../calls/caller.ts";
import { accepted } from "../calls/replies.ts";
import { Names } from "../schema/names.ts";

const TAMPERED = { code: "tampered", definite: true };

let shard: Shard;
let edit: (reply: Reply[], name: string) => Reply;
let client: LedgerKeyspace<string>;

function history(letters: string): void {
  shard = new Shard();
  for (const letter of letters) shard.run("ledger.append", "l", letter);
}

function open(heads?: HeadStore): LedgerKeyspace<string> {
  const ask = async (_target: unknown, { name, args }: ClientCommand): Promise<Reply> =>
    edit(accepted(shard.write(call(name, ...args))[0]!) as Reply[], name);
  return ledger({ codec: text(), ...(heads && { heads }) }).open(
    { read: ask, write: ask, writeOnce: ask, driver: { transport: {} } } as unknown as Caller,
    new Names("default"),
  );
}

beforeEach(async () => {
  edit = (reply) => reply;
  history("abc");
  client = open();
  await client.head("l");
});

test.each(["aXc", "aXcde", "ab", ""])(
  "a ledger abc rewritten to '%s' with valid hashes fails every call, and the trusted head stays",
  async (letters) => {
    const trusted = client.trusted("l")!;
    history(letters);
    const fresh = open();
    const calls = [
      client.head("l"),
      client.get("l", 0),
      client.range("l"),
      client.prove("l", 0),
      client.verify("l"),
      fresh.proveConsistency("l", trusted),
    ];
    expect(await Promise.allSettled(calls)).toMatchObject(calls.map(() => ({ reason: TAMPERED })));
    await expect(client.append("l", "z")).rejects.toMatchObject({ ...TAMPERED, definite: false });
    expect([client.trusted("l"), fresh.trusted("l")]).toEqual([trusted, undefined]);
    client.forget("l");
    expect((await client.verify("l")).size).toBe(letters.length + 1);
  },
);

test("a changed entry is named", async () => {
  edit = (reply) => {
    (reply[3] as Reply[][])[1]![4] = bytes("X");
    return reply;
  };
  await expect(client.range("l", { limit: 3 })).rejects.toMatchObject({ ...TAMPERED, index: 1 });
});

test.each<[Reply]>([[null], [7], [[]], [[3, bytes("x"), [1], [[]]]]])(
  "the reply %j hides nothing",
  async (reply) => {
    edit = () => reply;
    await expect(client.get("l", 1)).rejects.toMatchObject(TAMPERED);
    await expect(client.head("l")).rejects.toMatchObject(TAMPERED);
  },
);

test.each([
  ["is not there", "abc", 3],
  ["not what was appended", "abcX", 3],
  ["cannot have this index", "abc", 2],
])("an append that is only acknowledged: %s", async (why, letters, index) => {
  edit = (reply, name) => {
    history(letters);
    return name === "ledger.append" ? reply.with(0, index) : reply;
  };
  await expect(client.append("l", "c")).rejects.toThrow(why);
});

test("an append whose proof cannot be fetched has an unknown outcome", async () => {
  edit = (reply, name) => {
    if (name === "ledger.prove") throw new KvorumError("no-leader");
    return reply;
  };
  await expect(client.append("l", "d")).rejects.toMatchObject({ code: "unknown" });
});

test("two concurrent calls cannot accept two different forks", async () => {
  history("abcd");
  const first = client.head("l");
  history("abcXY");
  expect(await Promise.allSettled([first, client.head("l")])).toMatchObject([
    { value: { size: 4 } },
    { reason: TAMPERED },
  ]);
});

test("stored heads outlive a client, and a corrupt one is not silently replaced", async () => {
  const kept = new Map<string, string>();
  const heads = {
    getItem: kept.get.bind(kept),
    setItem: kept.set.bind(kept),
    removeItem: kept.delete.bind(kept),
  };
  await open(heads).head("l");
  history("aXc");
  await expect(open(heads).head("l")).rejects.toMatchObject(TAMPERED);
  kept.set("kvorum-ledger:default:l", "3:");
  await expect(open(heads).head("l")).rejects.toThrow("is not a head");
});

test("a receipt survives JSON but not tampering; an undecodable entry blocks no others", async () => {
  shard.run("ledger.append", "l", "\xff", "more", "e");
  const receipt = JSON.parse(JSON.stringify(await client.prove("l", 3))) as Receipt;
  expect([receipt.data, verifyReceipt(receipt, receipt.head)]).toEqual([{ base64: "/w==" }, true]);
  for (const field of Object.keys(receipt))
    for (const other of [undefined, null, 2, "3", [], {}])
      expect(verifyReceipt({ ...receipt, [field]: other }, receipt.head)).toBe(false);
  const [foreign, next] = await client.range("l", { from: 3 });
  expect(() => foreign!.value).toThrow("cannot be decoded");
  expect(next!.value).toBe("e");
});
