/** Metrics and traces of served methods, in virtual time. */
import { AsyncLocalStorage } from "node:async_hooks";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClientDriver } from "../../../client/driver.ts";
import { codeOf, events, play, refuseNextCommit } from "../room.testkit.ts";

const span = (id: string, flags = "01"): string => `00-${"a".repeat(32)}-${id.repeat(16)}-${flags}`;

/** Returns a function that lists the trace contexts of the commits since. */
function watchCommits(): () => unknown[] {
  const submit = vi.spyOn(ClientDriver.prototype, "submit");
  onTestFinished(() => submit.mockRestore());
  return () =>
    submit.mock.calls
      .filter(([{ operation }]) => JSON.stringify(operation).includes(".hcommit"))
      .map(([{ traceparent }]) => traceparent);
}

test(
  "metrics count calls, reads, streams, messages and timers by method and outcome",
  play(async ({ db, serve, sleep }) => {
    const server = await serve();
    const { call } = db.rooms.get("room");
    await call.saySlowly("a", 700);
    await codeOf(call.say("rude"));
    refuseNextCommit();
    await codeOf(call.say("refused"));
    await call.texts();
    for await (const at of call.count()) if (at === 1) break;
    await sleep(1000);
    const text = server.value!.metrics().replaceAll('keyspace="rooms",class="Room"', "…");
    for (const line of [
      "kvorum_objects_live{…} 2",
      'kvorum_object_calls_total{…,method="say",outcome="ok"} 2',
      'kvorum_object_calls_total{…,method="say",outcome="error"} 2',
      'kvorum_object_calls_total{…,method="texts",outcome="ok"} 1',
      'kvorum_object_calls_total{…,method="count",outcome="ok"} 1',
      'kvorum_object_call_seconds_bucket{…,method="saySlowly",le="0.5"} 0',
      'kvorum_object_call_seconds_bucket{…,method="saySlowly",le="1"} 1',
      'kvorum_object_call_seconds_count{…,method="say"} 4',
    ])
      expect(text).toContain(`\n${line}\n`);
  }),
);

test(
  "a trace runs from the caller through the method's span to its commit",
  play(async ({ connect }) => {
    const active = new AsyncLocalStorage<string>();
    onTestFinished(() => active.disable());
    const { rooms } = await connect({ traceparent: () => active.getStore() });
    const spans: unknown[] = [];
    await rooms.serve({
      trace: (call, run) => active.run(span("2"), async () => spans.push({ ...call, ...(await run()) })),
    });
    const commits = watchCommits();
    await active.run(span("1"), () => rooms.get("room").call.saySlowly("a", 10));
    expect(commits()).toEqual([span("2")]);
    await active.run("malformed", () => codeOf(rooms.get("room").call.say("rude")));
    expect(spans).toMatchObject([
      { className: "Room", object: "room", method: "saySlowly", traceparent: span("1"), outcome: "ok" },
      { traceparent: undefined, outcome: "error", error: { message: "not here" } },
    ]);
  }),
);

test(
  "a shared commit continues the sampled trace among its callers'",
  play(async ({ connect, serve }) => {
    await serve();
    const parents: string[] = [];
    const { rooms } = await connect({ traceparent: () => parents.shift() });
    const sayInAll = () => Promise.all(["a", "b", "c"].map((name) => rooms.get(name).call.say("hi")));
    await sayInAll();
    const commits = watchCommits();
    parents.push(span("1", "00"), span("2"), span("3", "00"));
    await sayInAll();
    expect(commits()).toEqual([span("2")]);
  }),
);

test(
  "a method runs once if the trace hook throws, or calls run twice or late",
  play(async ({ db, serve }) => {
    const errors: unknown[] = [];
    await serve({
      onError: (error) => errors.push(error),
      trace({ object }, run) {
        if (object === "throws") throw new Error("no tracer");
        return object === "twice" ? [run(), run()] : Promise.resolve().then(run);
      },
    });
    const names = ["throws", "twice", "late"];
    for (const name of names) expect(await db.rooms.get(name).call.say(name)).toBe(1);
    expect(events).toEqual(names);
    expect(errors).toMatchObject([{ cause: { message: "no tracer" } }]);
  }),
);
