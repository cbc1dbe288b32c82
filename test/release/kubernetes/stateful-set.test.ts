import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { loneNode, TestAuthority } from "../../../src/cli/admin/certs/certs.testkit.ts";
import type { Logger } from "../../../src/core/world.ts";
import { readScale } from "../../../src/server/kubernetes/termination.ts";
import { findZone } from "../../../src/server/kubernetes/zone.ts";

const material = await loneNode();
const FIVE = { metadata: {}, spec: { replicas: 5 } };

type Answer = readonly [status: number, body: object];

/** Starts a mock of the API. Returns the address of a StatefulSet there, and a folder with credentials. */
async function serve(answer: (path: string) => Answer, ca = material.ca) {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-account-"));
  writeFileSync(join(folder, "ca.crt"), ca);
  writeFileSync(join(folder, "token"), "secret\n");
  const server = createServer(material, ({ headers, url }, response) => {
    const [status, body] = headers.authorization === "Bearer secret" ? answer(url!) : [401, {}];
    response.writeHead(status).end(JSON.stringify(body));
  });
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `https://127.0.0.1:${port}/apis/apps/v1/namespaces/prod/statefulsets/db`, folder };
}

test.each([
  ["the replicas", 200, FIVE, material.ca, { replicas: 5 }],
  [
    "0 during a deletion",
    200,
    { ...FIVE, metadata: { deletionTimestamp: "now" } },
    material.ca,
    { replicas: 0 },
  ],
  ["0 after a deletion", 404, {}, material.ca, { replicas: 0 }],
  ["a denial", 403, {}, material.ca, { type: "denied" }],
  ["no scale for a server's error", 500, {}, material.ca, { type: "unknown" }],
  ["no scale for another object", 200, {}, material.ca, { type: "unknown" }],
  [
    "no scale for an untrusted server",
    200,
    FIVE,
    (await TestAuthority.create("Other")).ca,
    { type: "unknown" },
  ],
])("readScale reports %s", async (_, status, body, ca, expected) => {
  const { url, folder } = await serve(() => [status, body], ca);
  expect(await readScale(url, folder)).toMatchObject(expected);
});

const endpointOf = (name: string, zone?: string, terminating = false) => ({
  targetRef: { name },
  conditions: { terminating },
  zone,
});
const listing = (...endpoints: object[]): Answer => [200, { items: [{ endpoints: null }, { endpoints }] }];
const OTHERS = [endpointOf("db-0", "a"), endpointOf("db-1", "b", true)];

test.each<[string, Answer[], string | null, string[]]>([
  [
    "the pod's zone once it is listed",
    [[500, {}], listing(...OTHERS), listing(...OTHERS, endpointOf("db-1", "c"))],
    "c",
    [],
  ],
  ["no zone for a machine without one", [listing(endpointOf("db-1"))], null, []],
  ["no zone, with a warning, at the first denial", [[403, {}]], null, ["HTTP 403"]],
  [
    "no zone, with a warning, if the API stays down",
    [
      [500, {}],
      [500, {}],
      [500, {}],
      [503, {}],
    ],
    null,
    ["HTTP 503"],
  ],
])("findZone returns %s", async (_, answers, zone, problems) => {
  const slices =
    "/apis/discovery.k8s.io/v1/namespaces/prod/endpointslices?labelSelector=kubernetes.io/service-name=db-nodes";
  const { url, folder } = await serve((path) =>
    path === slices ? answers.shift()! : [200, { spec: { serviceName: "db-nodes" } }],
  );
  let now = 0;
  const clock = {
    now: () => now,
    setTimer(_delay: number, callback: () => void) {
      now += 5000;
      callback();
      return { cancel: () => undefined };
    },
  };
  const warn = vi.fn<Logger["warn"]>();
  expect(await findZone(url, folder, "db-1", { clock, log: { warn } })).toBe(zone);
  expect(warn.mock.calls.map(([fields]) => fields)).toEqual(problems.map((problem) => ({ problem })));
  expect(answers).toEqual([]);
});
