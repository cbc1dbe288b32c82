/** Calls that are repeated, made offline or made in a full keyspace. */
import { expect, test } from "vitest";
import { context, replicated } from "../../entries/client.ts";
import { ACCESS } from "../classes/access.ts";
import { RECEIVER } from "../classes/receiver.ts";
import { SNAPSHOT, Tape, told } from "./scene.testkit.ts";

class SignedTape extends Tape {
  sign(): number {
    return this.add(context().caller!.id);
  }

  clear(): void {
    this.items = [];
  }
}

const TAPES = replicated(SignedTape);

test("calls with one idempotency key take effect once, also after a snapshot of release 0.3.0", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.process(TAPES)];
    const add = ({ copy }: typeof ann, item = "a") => copy.with({ idempotencyKey: "k" }).call.add(item);
    expect(await Promise.all([add(ann), add(ann), add(bob)])).toEqual([1, 1, 1]);
    await expect(add(bob, "b")).rejects.toMatchObject({ code: "idempotency-mismatch" });
    await Promise.all([ann.copy.close(), bob.copy.close()]);
    expect(await add(await scene.process(TAPES))).toBe(1);
    expect(await scene.command("hdel", SNAPSHOT, "x0")).toBe(1);
    expect(await add(await scene.process(TAPES))).toBe(1);
  }));

test("a visitor's call has its caller, runs once through any client, and never after a later one", () =>
  told(async (scene) => {
    const [ann, bob] = [await scene.process(TAPES), await scene.process(TAPES)];
    const sign = ({ db }: typeof ann, sequence: number, acknowledged = 0) => {
      const id = { origin: "page", sequence, acknowledged, stamp: 1 };
      return db.tapes[ACCESS]().call({
        name: "a",
        method: "sign",
        args: "[]",
        caller: '{"id":"ada"}',
        id,
        timeout: 5000,
      });
    };
    expect(await Promise.all([sign(ann, 2), sign(bob, 2)])).toMatchObject([{ result: "1" }, { result: "1" }]);
    await expect(sign(bob, 1)).rejects.toMatchObject({ code: "aborted" });
    await sign(bob, 3, 3);
    await expect(sign(bob, 2)).rejects.toMatchObject({ code: "unknown" });
    expect((await ann.copy.sync()).items).toEqual(["ada", "ada"]);
  }));

test("messages run once and without gaps, and not after their channel is released", () =>
  told(async (scene) => {
    const { db, copy } = await scene.process(TAPES);
    const [receiver, channel] = [db.tapes[RECEIVER], { origin: "sender", stamp: 5 }];
    const deliver = (sequence: number, method = "add") =>
      receiver.deliver("a", {
        ...channel,
        sequence,
        acknowledged: 0,
        method,
        args: '["m"]',
        awaitsMethod: true,
      });
    await expect(deliver(2)).rejects.toMatchObject({ code: "conflict" });
    for (let times = 0; times < 2; times++)
      expect(await Promise.all([deliver(1), deliver(2, "addAndFail")])).toMatchObject([
        { kind: "done" },
        { kind: "refused" },
      ]);
    await receiver.release("a", channel);
    expect(await deliver(1)).toEqual({ kind: "too-old", horizon: 5 });
    expect((await copy.sync()).items).toEqual(["m"]);
  }));

test("an offline copy says so, and its optimistic calls wait and take effect once, in order", () =>
  told(async (scene) => {
    const { copy, transport } = await scene.process(TAPES);
    await scene.sleep(100);
    const statuses = [copy.status];
    copy.subscribe(() => statuses.at(-1) === copy.status || statuses.push(copy.status));
    const send = transport.send.bind(transport);
    // The first call reaches the log, and the line breaks before its reply.
    transport.send = (node, request, done) =>
      send(node, request, request.envelope === null ? done : () => undefined);
    const places = [copy.optimistic.stamp().then(() => 1)];
    await scene.sleep(50);
    // Simulated watches start even on a line that is cut.
    const watch = transport.watch.bind(transport);
    transport.watch = () => ({ pause() {}, resume() {}, close() {} });
    transport.cutOff();
    transport.send = send;
    places.push(copy.optimistic.add("b"));
    await expect(copy.call.add("impatient")).rejects.toMatchObject({ definite: true });
    places.push(copy.optimistic.add("c"));
    await scene.sleep(15_000);
    expect(copy.state.items.slice(1)).toEqual(["b", "c"]);
    transport.watch = watch;
    transport.reconnect();
    expect(await Promise.all(places)).toEqual([1, 2, 3]);
    await scene.eventually("the status", () => copy.status === "live");
    await copy.close();
    expect(statuses).toEqual(["live", "offline", "live", "closed"]);
  }));

test("a full keyspace takes a call that shrinks an object, and then has room", () =>
  told(
    async (scene) => {
      const { copy, errors } = await scene.process(TAPES);
      const add = (): Promise<number> => copy.call.add("x".repeat(200_000));
      const fill = async (): Promise<void> => {
        for (let calls = 0; calls < 10; calls++) await add();
      };
      await expect(fill()).rejects.toMatchObject({ code: "too-large" });
      await copy.call.clear();
      expect([await add(), errors]).toEqual([1, []]);
    },
    { limits: { maxBytes: 2 ** 20 } },
  ));
