/** What Helm makes of the chart. `npm run kubernetes` runs it. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { lacks, pathOf } from "../../requirements.ts";
import { ROOT } from "../scripts/readme.testkit.ts";
import { recipe } from "../scripts/recipes.testkit.ts";

const CHART = "deploy/kubernetes/chart";
const EVERYTHING = [
  "--namespace=prod",
  "--set=replicas=5,holdUpgrade=true,tls.issuerRef.name=ca,hosts={db.example},monitoring.tokenSecret=scrape,nodeSelector.disk=ssd",
  "--set=backup.url=s3://backups/shop,backup.webIdentity.roleArn=arn:aws:iam::1:role/backup",
  "--set-file=monitoring.rules=deploy/monitoring/kvorum.rules.yml",
  "--set-file=monitoring.dashboard=deploy/monitoring/kvorum.dashboard.json",
];

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: Readonly<Record<string, unknown>>;
}

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, {
    cwd: ROOT,
    encoding: "utf8",
    stdio: "pipe",
    env: { ...process.env, KUBECONFIG: devNull },
  });
const helm = (...args: string[]): string => run(pathOf("helm"), ...args, "--kube-version=1.34.0");
const render = (...args: string[]): string => helm("template", "shop", CHART, ...args);
const resourcesOf = (manifest: string): Resource[] =>
  parseAllDocuments(manifest).flatMap((document) => (document.toJS() as Resource | null) ?? []);
const find = (manifest: string, kind: string): Resource =>
  resourcesOf(manifest).find((resource) => resource.kind === kind)!;

/** Makes this chart a dependency of a chart `shop`, and returns a function that renders that. */
function inParent({ hasApplication = false, aliases = ["kvorum"] }) {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-chart-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const parent = join(folder, "shop");
  if (hasApplication) run(pathOf("helm"), "create", parent);
  cpSync(join(ROOT, CHART), join(parent, "charts/kvorum"), { recursive: true });
  const dependencies = aliases.map((alias) => ({ name: "kvorum", version: "*", alias }));
  const chart = { apiVersion: "v2", name: "shop", version: "1.0.0", dependencies };
  writeFileSync(join(parent, "Chart.yaml"), JSON.stringify(chart));
  return (release: string, ...args: string[]): string => helm("template", release, parent, ...args);
}

test("the manifest keeps the fields of 1.4.0 that a StatefulSet cannot change", () => {
  const released = find(
    readFileSync(join(ROOT, "test/release/kubernetes/kvorum-1.4.0.yaml"), "utf8"),
    "StatefulSet",
  );
  const { spec } = find(recipe("kubernetes/kvorum.yaml"), "StatefulSet");
  for (const field of ["selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"])
    expect(spec[field]).toEqual(released.spec[field]);
});

describe.skipIf(lacks("helm"))("the chart", () => {
  test("is the source of the plain manifest: run scripts/manifest.sh after a change", () => {
    expect(recipe("kubernetes/kvorum.yaml")).toBe(run("scripts/manifest.sh"));
  });

  test("passes Helm's lint with everything turned on", () => {
    expect(helm("lint", "--strict", CHART, ...EVERYTHING)).toContain("0 chart(s) failed");
  });

  test("has one probe, also with the stored values of 1.4.0", () => {
    expect(render()).toContain('"/health/ready?caughtUp=true"');
    expect(render("--set=readyDespiteFullDisks=false")).toBe(render());
  });

  test("replaces no pod when only replicas changes", () => {
    const [three, five] = [3, 5].map((count) => find(render(`--set=replicas=${count}`), "StatefulSet").spec);
    expect(five).toEqual({ ...three, replicas: 5 });
  });

  test("connects certificates, backups and monitoring by the release's names", () => {
    const manifest = render(...EVERYTHING);
    const textOf = (kind: string): string => JSON.stringify(find(manifest, kind));
    expect(find(manifest, "Certificate").spec).toMatchObject({
      secretName: "shop-tls",
      dnsNames: [
        "node.kvorum",
        "localhost",
        "*.shop-nodes.prod.svc",
        "shop",
        "shop.prod",
        "shop.prod.svc",
        "shop.prod.svc.cluster.local",
        "db.example",
      ],
    });
    for (const kind of ["StatefulSet", "Deployment", "PodMonitor"])
      expect(textOf(kind)).toContain('"shop-tls"');
    expect(textOf("StatefulSet")).toContain('"KVORUM_HOLD_UPGRADE","value":"true"');
    expect(textOf("Deployment")).toMatch(
      /"serviceAccountName":"shop-backup".*"s3:\/\/backups\/shop".*role\/backup.*sts\.amazonaws\.com/,
    );
    expect(find(manifest, "PrometheusRule").spec).toEqual(parse(recipe("monitoring/kvorum.rules.yml")));
    expect(find(manifest, "ConfigMap")).toMatchObject({
      data: { "kvorum.json": recipe("monitoring/kvorum.dashboard.json") },
    });
  });

  test.each([
    ["image.repository=example/kvorum,image.tag=20261230", "image=example/kvorum:20261230"],
    ["image.registry=r.example,image.repository=k,image.digest=sha256:0f", "image=r.example/k@sha256:0f"],
    ["replicaCount=5", "replicas=5"],
    ["replicas=null,replicaCount=5", "replicas=5,replicaCount=null"],
    ["global.imagePullSecrets=login", "imagePullSecrets[0].name=login"],
    ["persistence.size=1Ti,persistence.storageClass=ssd", "storage.size=1Ti,storage.className=ssd"],
    ["extraEnv[0].name=A,extraEnv[0].value=b", "env[0].name=A,env[0].value=b"],
    ["imagePullSecrets={login}", "imagePullSecrets[0].name=login"],
  ])("takes %s for %s", (usual, own) => {
    expect(render(`--set=${usual}`)).toBe(render(`--set=${own}`));
    expect(render(`--set=${own}`)).not.toBe(render());
  });

  test.each([
    '{"resources":{"limits":null}}',
    '{"resources":{"requests":{"cpu":".5"}}}',
    '{"tolerations":{},"env":{},"imagePullSecrets":{},"nodeSelector":[],"podAnnotations":""}',
    '{"antiAffinityKey":false,"service":{"type":""},"tls":{"issuerRef":""}}',
  ])("takes %s, as the chart of 0.4.0 did", (values) => {
    expect(find(render(`--set-json=${values}`), "StatefulSet").metadata.name).toBe("shop");
  });

  test("gives a node its zone and its memory request, unless they are set otherwise", () => {
    const count = (values: string): number[] =>
      ["KVORUM_ZONE", "KVORUM_LIMITS_MEMORY_BYTES"].map((name) => render(values).split(name).length - 1);
    expect(count("--set=replicas=3")).toEqual([1, 1]);
    expect(count("--set=resources.limits.memory=8Gi,env[0].name=KVORUM_ZONE,env[0].value=a")).toEqual([1, 0]);
  });

  test("as a dependency, keeps the release's name, which the volumes of 0.4.0 have", () => {
    const nameOf = (manifest: string): string => find(manifest, "StatefulSet").metadata.name;
    expect(nameOf(inParent({})("shop"))).toBe("shop");
    expect(nameOf(inParent({ aliases: ["cache"] })("shop"))).toBe("shop");
    expect(nameOf(inParent({ hasApplication: true })("prod"))).toBe("prod");
  });

  test("as a dependency, refuses the name of the application or of a second copy, and takes another", () => {
    const beside = inParent({ hasApplication: true });
    for (const release of ["shop", "shop-prod"])
      expect(() => beside(release)).toThrow(`the chart shop names its objects ${release} too`);
    expect(() => inParent({ aliases: ["cache", "kvorum"] })("prod")).toThrow("names its objects prod too");

    const manifest = inParent({ hasApplication: true, aliases: ["cache", "kvorum"] })(
      "shop",
      "--set=cache.nameOverride=cache,kvorum.fullnameOverride=db,global.team=a,kvorum.enabled=true",
      "--set=kvorum.backup.claim=b,kvorum.tls.issuerRef.name=ca",
    );
    const names = resourcesOf(manifest).map(({ kind, metadata }) => `${kind} ${metadata.name}`);
    expect(names).toEqual([...new Set(names)]);
    expect(names).toEqual(expect.arrayContaining(["StatefulSet db", "StatefulSet shop-cache"]));
    const own = manifest.split(/^# Source: /m).filter((part) => part.startsWith("shop/charts/"));
    expect(own.join("")).not.toMatch(/shop(?!-cache|\/charts)/);
  });

  test.each([
    ["replicas=2", "at least 3"],
    ["replicas=three", "/replicas"],
    ["replicaCount=1", "at least 3"],
    ["replicas=4,replicaCount=5", "only one of"],
    ["replica=5", "'replica' not allowed"],
    ["backup.ulr=s3://a", "'ulr' not allowed"],
    ["image.tag=1", "repository"],
    ["storage.size=20GB", "/storage/size"],
    ["persistence.enabled=false", "/persistence/enabled"],
    [`fullnameOverride=${"k".repeat(53)}`, "52 characters"],
    ["backup.url=/tmp/backups", "must begin with s3://"],
    ["backup.url=s3://a,backup.claim=b", "only one of"],
  ])("refuses %s", (values, message) => {
    expect(() => render(`--set=${values}`)).toThrow(message);
  });
});
