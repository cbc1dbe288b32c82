/** The life of a cluster under real controllers of Kubernetes, with writes throughout. Runs from the root. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ControlPlane, NAMESPACE, until } from "./control-plane.ts";
import { Kubelet } from "./kubelet.ts";
import { Writer } from "./writer.ts";

const KEYSPACES = ["raft", "primary", "paxos"];
/** An outage, as opposed to an election or a request that timed out. */
const MAX_GAP_MS = 8000;

const { values: flags } = parseArgs({
  options: { port: { type: "string", default: "7600" }, from: { type: "string", default: "." } },
});
const folder = mkdtempSync(join(tmpdir(), "kvorum-kubernetes-"));
const plane = new ControlPlane(folder, Number(flags.port));
const kubelet = new Kubelet(plane);
const read = (path: string): string => readFileSync(resolve(folder, path), "utf8");
const kvorum = (line: string): Promise<string> => kubelet.exec("kvorum-1", line);

async function apply(manifest: string, image: string): Promise<void> {
  writeFileSync(
    join(folder, "manifest.yaml"),
    read(resolve(manifest))
      .replace(/registry\.example\S+/, resolve(image))
      .replace(/(HOLD_UPGRADE, value: )"false"/, '$1"true"'),
  );
  await plane.run("kubectl apply -f manifest.yaml");
}

async function untilRolledOut(replicas: number): Promise<void> {
  await until(`${replicas} updated and ready pods`, async () => {
    const path = `/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets/kvorum`;
    const { metadata, status } = await plane.call<Record<"metadata" | "status", Record<string, number>>>(
      "GET",
      path,
    );
    const counts = ["replicas", "readyReplicas", "updatedReplicas"].map((name) => status[name] ?? 0);
    const areSteady = [...kubelet.pods.values()].every((pod) => pod.isReady && !pod.isTerminating);
    return (
      areSteady &&
      status["observedGeneration"] === metadata["generation"] &&
      counts.every((count) => count === replicas)
    );
  });
}

async function scale(replicas: number): Promise<void> {
  await plane.run(`kubectl scale statefulset/kvorum --replicas ${replicas}`);
  await untilRolledOut(replicas);
  if (replicas > 0)
    assert.match(await kvorum("status --wait"), new RegExp(`${replicas} of ${replicas} nodes ready`));
}

async function step(title: string, action: () => Promise<void>, maxGapMs = MAX_GAP_MS): Promise<void> {
  const start = performance.now();
  await action();
  const seconds = Math.round((performance.now() - start) / 1000);
  const { written, failed, longestGapMs } = await writer.check();
  console.log(
    `${title}: ${seconds} s, ${written} writes, ${failed} failed, none lost, longest gap ${longestGapMs} ms`,
  );
  assert.ok(written > 0 && longestGapMs < maxGapMs, "the cluster did not serve throughout");
  assert.deepEqual(kubelet.failures, []);
}

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
console.log(`The logs are in ${folder}, and stay there after a failure.`);
const names = [0, 1, 2, 3, 4].map((ordinal) => `kvorum-${ordinal}.kvorum-nodes.kvorum.svc`);
const issue = [
  "certs",
  "issue",
  `pods=kvorum.kvorum.svc,${names.join()}`,
  "api=kubernetes.default.svc,127.0.0.1",
];
execFileSync(process.execPath, [resolve("dist/cli/main.js"), ...issue], { cwd: folder });
cpSync(join(folder, "kvorum-certs/api"), join(folder, "api"), { recursive: true });
cpSync("deploy/kubernetes/chart", join(folder, "chart"), { recursive: true });
const password = randomUUID();
writeFileSync(join(folder, "kvorum-certs/pods/admin.password"), password);
const writer = new Writer(kubelet, password, read("kvorum-certs/pods/ca.crt"));

await plane.start();
const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
await plane.call("POST", "/api/v1/namespaces", { metadata: { name: NAMESPACE, labels } });
for (const name of ["first", "second"])
  await plane.call("POST", "/api/v1/nodes", {
    metadata: { name, labels: { "topology.kubernetes.io/zone": `${name}-zone` } },
  });
await plane.run("kubectl create secret generic kvorum --from-file kvorum-certs/pods");
void kubelet.run();
await apply("test/release/kubernetes/kvorum-1.4.0.yaml", flags.from);
await untilRolledOut(3);
for (const name of KEYSPACES) await kvorum(`keyspace create ${name} --replication ${name} --shards 3`);
void writer.run(KEYSPACES);

await step("the manifest applied over that of 1.4.0", async () => {
  await apply("deploy/kubernetes/kvorum.yaml", ".");
  await untilRolledOut(3);
  if (flags.from === ".") return;
  assert.match(await kvorum("upgrade status"), /held/);
  await kvorum("upgrade finish");
});

await step("a rolling update by Helm while a pod is down", async () => {
  const files = [
    "tls.crt=kvorum-certs/pods/node.crt",
    "tls.key=kvorum-certs/pods/node.key",
    "kvorum-certs/pods/ca.crt",
  ];
  await plane.run(`kubectl create secret generic certs --from-file ${files.join()}`);
  kubelet.broken.add("kvorum-0");
  await until("kvorum-0 to be down", () => !kubelet.pods.get("kvorum-0")!.isReady);
  writeFileSync(
    join(folder, "values.json"),
    JSON.stringify({ image: resolve("."), tls: { secret: "certs" } }),
  );
  await plane.run("helm install kvorum ./chart -f values.json --take-ownership --force-conflicts");
  await until("kvorum-2 to delay its stop", () =>
    read("kvorum-2.log").includes("needs kvorum-2 while kvorum-0"),
  );
  assert.match(await kvorum("set while-down served"), /OK/);
  assert.equal(kubelet.pods.get("kvorum-2")!.isTerminating, true);
  kubelet.broken.clear();
  await untilRolledOut(3);
});

await step("a drain of all three pods", async () => {
  kubelet.machine = "second";
  const drain = /`(kubectl drain) MACHINE(.*?)`/.exec(read(resolve("docs/operating/deploying.md")))!;
  assert.match(await plane.run(`${drain[1]} first${drain[2]}`), /disruption budget/);
  await untilRolledOut(3);
  assert.equal((await kvorum("node list")).match(/second-zone/g)?.length, 3);
});

await step("a restart that the node is asked for", async () => {
  assert.match(await kvorum("node restart kvorum-2"), /restarted and caught up/);
  await untilRolledOut(3);
});

await step("3 to 5", () => scale(5));
await step("5 to 3", () => scale(3));
await step("3 to 5 over the old volumes", () => scale(5));

await step(
  "5 to 0 to 5",
  async () => {
    await scale(0);
    await scale(5);
  },
  Infinity,
);

await step("an upgrade by Helm that keeps the 5, with backups", async () => {
  const upgrade = "helm upgrade kvorum ./chart -f values.json --set backup.claim=backups";
  await assert.rejects(plane.run(`${upgrade},fullnameOverride=other`), /cannot be renamed/);
  assert.match(await plane.run(upgrade), /keeps the 5 nodes/);
  await untilRolledOut(5);
  await until("a valid backup", () =>
    kvorum("backup verify backups/kvorum").then(
      () => true,
      () => false,
    ),
  );
});

await step("5 to 4 by Helm", async () => {
  await plane.run("helm upgrade kvorum ./chart --reuse-values --set replicas=4 --force-conflicts");
  await untilRolledOut(4);
  assert.match(await kvorum("status"), /4 of 4 nodes ready/);
});

await plane.run("helm uninstall kvorum");
await until("all pods to end", () => kubelet.pods.size === 0);
console.log(`uninstalled, after ${Math.round(process.uptime())} s in all`);
process.once("exit", () => rmSync(folder, { recursive: true, maxRetries: 5 }));
process.exit(0);
