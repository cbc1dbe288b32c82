/** What Kvorum does to the real process that it runs in: to its unhandled errors, and to its end. */
import { execFile } from "node:child_process";
import { expect, test } from "vitest";
import { ROOT } from "../../runner/imports.ts";
import { PASSWORD, served as realNode } from "../queues/served.testkit.ts";

const cluster = realNode("guest");
let keyspaces = 0;

function run(node: string, program: string, flags: readonly string[] = []) {
  const source = `
    import { setTimeout as sleep } from "node:timers/promises";
    import { connect, served } from "kvorum/client";
    class Cart {
      items = 0;
      add() { return ++this.items; }
      float() { new Promise((_, reject) => (globalThis.reject = reject)); }
      rejectOther() { reject(new Error("own")); }
      writeLate() { setTimeout(() => this.items++); }
    }
    const name = "carts${++keyspaces}";
    const open = (more) => connect("kvorum://${cluster.addresses().resp}",
      { keyspaces: { [name]: served(Cart, { shards: 1 }), ...more }, ensure: true, user: "root", password: "${PASSWORD}" });
    ${program}`;
  return new Promise<{ code: unknown; lines: string[]; stderr: string }>((resolve) =>
    execFile(node, [...flags, "--input-type=module", "-e", source], { cwd: ROOT }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, lines: stdout.trim().split("\n"), stderr }),
    ),
  );
}

const REJECTIONS = `
  const { emit } = process;
  const db = await open();
  await db[name].serve({ onError: ({ cause, code }) => console.log("onError", cause?.message ?? code) });
  process.emit = emit; // as signal-exit does
  process.removeAllListeners("unhandledRejection");
  const { call } = db[name].get("a");
  const float = async (text) => { await call.float(); reject(new Error(text)); await sleep(5); };
  await float("first");
  await call.writeLate();
  await sleep(5);
  const tracker = ({ message }) => console.log("tracker", message);
  process.on("unhandledRejection", tracker);
  Promise.reject(new Error("tracked"));
  await float("second");
  process.off("unhandledRejection", tracker);
  process.on("uncaughtExceptionMonitor", ({ message }, origin) => console.log(origin, message));
  new Promise((_, reject) => (globalThis.reject = reject));
  await call.rejectOther();
  await float("third");
  db.close();`;
const SURVIVED = [
  "onError first",
  "onError bad-request",
  "tracker tracked",
  "tracker second",
  "onError second",
];

test("a server survives the rejections of methods, and no others", async () => {
  const { stderr, ...ended } = await run(process.execPath, REJECTIONS);
  expect(ended, `stderr: ${stderr}`).toEqual({ code: 1, lines: [...SURVIVED, "unhandledRejection own"] });
});

test("the program's own rejections follow --unhandled-rejections", async () => {
  const { stderr, ...ended } = await run(process.execPath, REJECTIONS, [
    "--unhandled-rejections=warn-with-error-code",
  ]);
  expect(ended, `stderr: ${stderr}`).toEqual({ code: 1, lines: [...SURVIVED, "onError third"] });
});

test("nextGateway exits after the requests, their after() callbacks and all gateways", async () => {
  const program = `
    import { createServer } from "node:http";
    import { gateway, nextGateway } from "kvorum/gateway";
    process.env.NEXT_MANUAL_SIG_HANDLE = "true";
    const [kvorum, slow] = [0, 200].map((delay) => nextGateway({
      name: String(delay),
      connect: open,
      start: async (db) => ({
        app: gateway(db, { authenticate: () => null, objects: { [name]: { expose: ["add"], allow: () => true } } }),
        servers: [delay ? { drain: () => sleep(delay).then(() => console.log("drained")) } : await db[name].serve()],
      }),
      onStopped: () => delay || console.log("stopped"),
    }));
    await Promise.all([kvorum.register(), slow.register()]);
    const add = () => sleep(200).then(kvorum.app).then((app) => app.as({ id: "ada" })[name].get("a").call.add());
    const server = createServer(async (_, response) => {
      process.kill(process.pid, "SIGTERM");
      response.end("request " + await add());
      const after = answered.then(add).then((items) => console.log("after", String(items)));
      globalThis[Symbol.for("@next/request-context")].get().waitUntil(after);
    });
    await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
    const answered = fetch("http://127.0.0.1:" + server.address().port).then((r) => r.text()).then(console.log);`;
  const { stderr, ...ended } = await run(process.execPath, program);
  expect(ended, `stderr: ${stderr}`).toEqual({
    code: 0,
    lines: ["request 1", "after 2", "drained", "stopped"],
  });
});

/** To its process, a breakpoint is a stall. This one outlasts the timeouts of the method and the call, and both leases. */
const BREAKPOINT = `
  const { context, lock } = await import("kvorum/client");
  let runs = 0;
  Cart.prototype.lag = () => Date.now() - context().now;
  Cart.prototype.stop = async () => {
    if (++runs === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000);
    console.log("held", !held.signal.aborted);
    await sleep(300);
    return runs;
  };
  const db = await open({ locks: lock({ shards: 1, ttl: 3000 }) });
  await db[name].serve({ methodTimeout: 3000, ttl: 3000, onError: ({ code }) => console.log("onError", code) });
  const held = await db.locks.acquire(name);
  const { call } = db[name].get("a", { timeout: 3000 });
  console.log("runs", await call.stop().catch(({ code }) => code));
  console.log("on time", (await call.lag().catch(() => NaN)) < 3000);
  db.close();`;

test("a breakpoint fails no call, except in production, and prolongs no lock", async () => {
  const [debugged, production] = await Promise.all(
    ["", "production"].map((mode) =>
      run(process.execPath, `process.env.NODE_ENV = "${mode}"; ${BREAKPOINT}`, ["--inspect=127.0.0.1:0"]),
    ),
  );
  expect(debugged!.lines).toEqual(["held false", "runs 1", "on time true"]);
  expect(production!.lines).toContain("runs timeout");
});
