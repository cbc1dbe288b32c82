/** Objects that copies of release 0.3.0 have written to. */
import { expect, test } from "vitest";
import { keyOfUser } from "../../../../api/objects/served.ts";
import { replicated } from "../../../../entries/client.ts";
import { LATEST, LOG, SNAPSHOT, Tape, told } from "../../scene.testkit.ts";
import { identified } from "../../storage/replies.ts";

const TAPES = replicated(Tape);
const KEY = { idempotencyKey: "k" };

test("an object that release 0.3.0 has deleted and created again has none of its former replies", () =>
  told(async (scene) => {
    const first = await scene.process(TAPES);
    await first.copy.with(KEY).call.add("a");
    await first.copy.close();
    await scene.command("del", LOG, LATEST, SNAPSHOT);
    await scene.append({ sequence: 1, calls: ["add", '["b"]'] });
    await first.db.tapes.upgrade();
    expect(await scene.command("hdel", SNAPSHOT, "x0")).toBe(1);
    const { copy } = await scene.process(TAPES);
    await copy.with(KEY).call.add("a");
    expect(copy.state.items).toEqual(["b", "a"]);
  }));

test("a call that an upgrade has skipped runs when it is repeated after a snapshot of release 0.3.0", () =>
  told(async (scene) => {
    const tapes = replicated(Tape, { version: 2 });
    const first = await scene.process(tapes);
    await first.copy.call.add("b");
    await scene.append({
      sequence: 1,
      calls: ["add", '["a"]'],
      isOld: false,
      tags: [[["key", keyOfUser(null, "k"), 1, 0, 0]]],
    });
    await first.copy.close();
    expect(await scene.command("hdel", SNAPSHOT, "x0")).toBe(1);
    expect(await (await scene.process(tapes)).copy.with(KEY).call.add("a")).toBe(2);
  }));

test("the replies that release 1.4.0 has stored beside a snapshot outlast one of release 0.3.0", () =>
  told(async (scene) => {
    const first = await scene.process(TAPES);
    await first.copy.with(KEY).call.add("a");
    await first.copy.call.add("b");
    await first.copy.close();
    await scene.command("copy", SNAPSHOT, `${SNAPSHOT}/replies`);
    await scene.command("hdel", SNAPSHOT, "x0");
    await scene.command("xtrim", LOG, "maxlen", "2");
    expect(await (await scene.process(TAPES)).copy.with(KEY).call.add("a")).toBe(1);
  }));

test("a receipt makes up for a log that release 0.3.0 has trimmed, until the next snapshot has its reply", () =>
  told(async (scene) => {
    const first = await scene.process(TAPES);
    await first.copy.with(KEY).call.add("a");
    const { id } = (await scene.entries())[0]!;
    await first.copy.call.add("b");
    await first.copy.call.add("c");
    await first.copy.close();
    const { identity, fingerprint } = identified(["key", keyOfUser(null, "k"), 1, 0, 0], "add", '["a"]');
    const receipt = JSON.stringify([[identity], fingerprint, "1"]);
    await scene.command("xadd", `${SNAPSHOT}/receipts`, "*", "previous", id, "value", receipt);
    await scene.command("hdel", SNAPSHOT, "x0");
    await scene.command("xtrim", LOG, "maxlen", "2");
    const { copy } = await scene.process(TAPES);
    expect([await copy.with(KEY).call.add("a"), await copy.call.add("d")]).toEqual([1, 4]);
    await copy.close();
    expect(await scene.command("exists", `${SNAPSHOT}/receipts`)).toBe(0);
    expect(await (await scene.process(TAPES)).copy.with(KEY).call.add("a")).toBe(1);
  }));

test("a checkpoint of release 1.4.0 does not count as a snapshot, and settles no call", () =>
  told(async (scene) => {
    const { copy, errors } = await scene.process(TAPES);
    await copy.call.add("a");
    const entry = { writer: "other", isOld: false } as const;
    await scene.append({ ...entry, sequence: 1, calls: ["add", '["b"]'] });
    await scene.append({ ...entry, kind: "snapshot", isCheckpoint: true, report: { first: 3, digests: [] } });
    expect((await copy.sync()).items).toEqual(["a"]);
    expect([await copy.call.add("c"), errors]).toEqual([3, []]);
  }));

test("shards refuse the calls of release 0.3.0 from a hold until its checkpoint, or until it lapses", () =>
  told(async (scene) => {
    const oldCall = (sequence: number) => scene.append({ sequence, calls: ["add", '["old"]'] });
    await oldCall(1);
    await scene.append({ writer: "new", isOld: false, isHold: true });
    await expect(oldCall(2)).rejects.toThrow("holds the stream");
    await scene.append({});
    await scene.append({ writer: "new", kind: "snapshot", isOld: false, isCheckpoint: true });
    await oldCall(2);
    await scene.append({ writer: "dead", isOld: false, isHold: true });
    await scene.sleep(1600);
    await oldCall(3);
    expect((await scene.process(TAPES)).copy.state.items).toHaveLength(3);
  }));

class Attic {
  items: unknown[] = [Buffer.from("a")];
  counts = new Map([["n", 0]]);

  buffer(): void {
    this.items.push(Buffer.from("b"));
  }
  floats(): void {
    this.items.push(Float32Array.of(1));
  }
  native(): void {
    Map.prototype.set.call(this.counts, "n", this.counts.get("n")! + 1);
  }
  describe(): void {
    this.items = [`${this.items.join(" ")} ${this.counts.get("n")}`];
  }
}

test("calls of release 0.3.0 treat buffers, typed arrays and native writes as that release did", () =>
  told(async (scene) => {
    const calls = ["buffer", "floats", "native", "describe"].flatMap((method) => [method, "[]"]);
    await scene.append({ sequence: 1, calls });
    // The digest that release 0.3.0 computes.
    await scene.append({ report: { first: 4, digests: [0x3d52e243] } });
    const { copy, errors } = await scene.process(replicated(Attic));
    await copy.call.buffer();
    expect(copy.state.items).toStrictEqual(["97 98 1", Buffer.from("b")]);
    await copy.close();
    expect((await scene.process(replicated(Attic))).copy.state.counts.get("n")).toBe(1);
    expect(errors).toEqual([]);
  }));
