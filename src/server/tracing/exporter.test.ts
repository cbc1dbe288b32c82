import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { WAIT_LIMIT_MS } from "../../../test/timeout.ts";
import { loneNode } from "../../cli/admin/certs/certs.testkit.ts";
import { connect, counter } from "../../entries/client.ts";
import { defaultOptions } from "../options/table.ts";
import { memoryLog } from "../resp/client.testkit.ts";
import { startServer } from "../start-server.ts";
import { Exporter, type ExportSettings } from "./exporter.ts";
import { PROTOCOLS } from "./otlp.ts";
import { tracingSettings } from "./settings.ts";
import type { Span } from "./span.ts";

const SPAN: Span = {
  traceId: "12".repeat(16),
  spanId: "34".repeat(8),
  parentSpanId: "56".repeat(8),
  name: "SET",
  kind: "server",
  start: 1_700_000_000_000.25,
  end: 1_700_000_000_002,
  attributes: { "kvorum.shard": 300, "error.type": "timeout" },
};

const settingsOf = (env: NodeJS.ProcessEnv) => tracingSettings(defaultOptions(), "test", env);

/** Does with each request what `script` says, and accepts those after it. */
async function collector(script: (number | "hang" | "reset")[] = [], tls?: https.ServerOptions) {
  const received: { path: string | undefined; headers: http.IncomingHttpHeaders; body: Buffer }[] = [];
  const server = tls === undefined ? http.createServer() : https.createServer(tls);
  server.on("request", (request: http.IncomingMessage, response: http.ServerResponse) => {
    const chunks: Buffer[] = [];
    request.on("data", (chunk: Buffer) => chunks.push(chunk));
    request.on("end", () => {
      received.push({ path: request.url, headers: request.headers, body: Buffer.concat(chunks) });
      const step = script.shift() ?? 200;
      if (step === "reset") response.destroy();
      else if (step !== "hang") response.writeHead(step).end();
    });
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `${tls === undefined ? "http" : "https"}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const warn = vi.fn();
  const exporter = (changes: Partial<ExportSettings>): Exporter =>
    new Exporter(
      {
        ...settingsOf({ OTEL_EXPORTER_OTLP_ENDPOINT: url })!,
        timeout: WAIT_LIMIT_MS,
        delay: WAIT_LIMIT_MS,
        ...changes,
      },
      { ...memoryLog().log, warn },
    );
  return { url, received, warn, exporter };
}

test("both encodings match bytes that the official opentelemetry-proto package has decoded", () => {
  const encoded = (protocol: keyof typeof PROTOCOLS): Buffer =>
    Buffer.from(PROTOCOLS[protocol].encode({ "service.name": "é" }, [SPAN]));
  expect(encoded("http/protobuf").toString("base64")).toMatchInlineSnapshot(
    `"CpcBChYKFAoMc2VydmljZS5uYW1lEgQKAsOpEn0KCAoGa3ZvcnVtEnEKEBISEhISEhISEhISEhISEhISCDQ0NDQ0NDQ0IghWVlZWVlZWVioDU0VUMAI5kNAtNv6clxdBgIRINv6clxdKEwoMa3ZvcnVtLnNoYXJkEgMYrAJKFwoKZXJyb3IudHlwZRIJCgd0aW1lb3V0egIYAg=="`,
  );
  expect(encoded("http/json").toString()).toMatchInlineSnapshot(
    `"{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"é"}}]},"scopeSpans":[{"scope":{"name":"kvorum"},"spans":[{"traceId":"12121212121212121212121212121212","spanId":"3434343434343434","parentSpanId":"5656565656565656","name":"SET","kind":2,"startTimeUnixNano":"1700000000000250000","endTimeUnixNano":"1700000000002000000","attributes":[{"key":"kvorum.shard","value":{"intValue":"300"}},{"key":"error.type","value":{"stringValue":"timeout"}}],"status":{"code":2}}]}]}]}"`,
  );
});

test("batches go out over mutual TLS, with headers and compressed; the rest at the close", async () => {
  const { ca, cert, key } = await loneNode();
  const stage = await collector([], { ca, cert, key, requestCert: true });
  const tls = { ca, cert, key };
  const exporter = stage.exporter({ tls, gzip: true, batchSize: 2, headers: { token: "t" }, resource: {} });
  for (let i = 0; i < 5; i++) exporter.add(SPAN);
  await exporter.close(WAIT_LIMIT_MS);
  expect(exporter.counters).toEqual({ exported: 5, dropped: 0 });
  const last = stage.received[2]!;
  expect(last).toMatchObject({
    path: "/v1/traces",
    headers: { token: "t", "content-encoding": "gzip", "content-type": "application/x-protobuf" },
  });
  expect(gunzipSync(last.body)).toEqual(Buffer.from(PROTOCOLS["http/protobuf"].encode({}, [SPAN])));
});

test("transient failures are retried; refusals are not, and are logged once", async () => {
  const stage = await collector([503, 200, "reset", 200, 401, 401]);
  const exporter = stage.exporter({ batchSize: 1 });
  for (let i = 0; i < 4; i++) exporter.add(SPAN);
  await exporter.close(WAIT_LIMIT_MS);
  expect(exporter.counters).toEqual({ exported: 2, dropped: 2 });
  expect(stage.warn.mock.calls).toEqual([[{ collector: stage.url, problem: "HTTP 401" }, "dropping spans"]]);
});

test("a collector that hangs costs a bounded queue, and does not keep the node from stopping", async () => {
  const stage = await collector(["hang"]);
  const exporter = stage.exporter({ batchSize: 1, queueSize: 10, timeout: 3_600_000 });
  exporter.add(SPAN);
  await expect.poll(() => stage.received.length).toBe(1);
  for (let i = 0; i < 1000; i++) exporter.add(SPAN);
  expect(exporter.counters).toEqual({ exported: 0, dropped: 990 });
  await exporter.close(1);
});

test("the standard variables are read", () => {
  const base = { OTEL_EXPORTER_OTLP_ENDPOINT: "https://a.invalid/otlp/" };
  expect(settingsOf(base)!.url.href).toBe("https://a.invalid/otlp/v1/traces");
  expect(settingsOf({ ...base, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://b.invalid/x" })!.url.href).toBe(
    "http://b.invalid/x",
  );
  expect(settingsOf({ OTEL_TRACES_SAMPLER: "" })).toMatchObject({ ratio: 0.001, parentBased: true });
  expect(
    settingsOf({
      OTEL_TRACES_SAMPLER: "Always_On",
      OTEL_EXPORTER_OTLP_HEADERS: "Authorization=Basic%20YQ==, a = b",
      OTEL_RESOURCE_ATTRIBUTES: "service.name=x,team=y",
      OTEL_SERVICE_NAME: "store",
    }),
  ).toMatchObject({
    ratio: 1,
    parentBased: false,
    headers: { Authorization: "Basic YQ==", a: "b" },
    resource: { "service.name": "store", team: "y" },
  });
  expect(settingsOf({ OTEL_SDK_DISABLED: "TRUE" })).toBe(null);
  expect(settingsOf({ OTEL_TRACES_EXPORTER: "none" })).toBe(null);
});

test.each([
  ["OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"],
  ["OTEL_EXPORTER_OTLP_ENDPOINT", "a.invalid:4318"],
  ["OTEL_EXPORTER_OTLP_HEADERS", "Bearer secret"],
  ["OTEL_EXPORTER_OTLP_HEADERS", "a=secret%0A"],
  ["OTEL_EXPORTER_OTLP_CERTIFICATE", "no-such-file.pem"],
  ["OTEL_TRACES_SAMPLER_ARG", "10%"],
])("%s=%s is refused by name, without echoing the value", (name, value) => {
  expect(() => settingsOf({ [name]: value })).toThrow(
    new RegExp(`^tracing: ${name} is not valid(?!.*secret)`),
  );
});

test("a node continues the traces of HTTP callers, and of typed clients once all nodes are upgraded", async () => {
  const { url, received } = await collector();
  const dataDir = mkdtempSync(join(tmpdir(), "kvorum-tracing-"));
  vi.stubEnv("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json").stubEnv("OTEL_BSP_SCHEDULE_DELAY", "20");
  const tracing = { enabled: true, endpoint: url, sampleOneIn: 1e9 };
  const options = defaultOptions({ respPort: 0, httpPort: 0, peerPort: 0, dataDir, tracing });
  const server = await startServer(options, memoryLog().log, "test").finally(() => vi.unstubAllEnvs());
  onTestFinished(() => server.close().then(() => rmSync(dataDir, { recursive: true })));
  await new Promise<void>((done) => server.node.whenReady(done));
  await fetch(`http://${server.addresses.http}/v1/keyspaces/default/keys/secret`, {
    method: "PUT",
    body: "secret",
    headers: { traceparent: `00-${SPAN.traceId}-${SPAN.spanId}-01` },
  });
  const sent = (): string => received.map(({ body }) => body).join("");
  await expect.poll(sent).toContain(`"parentSpanId":"${SPAN.spanId}"`);
  const db = await connect(`kvorum://${server.addresses.resp}`, {
    keyspaces: { hits: counter({ shards: 1 }) },
    ensure: true,
    traceparent: () => `00-${SPAN.traceId}-${"a".repeat(16)}-01`,
  });
  await db.hits.get("secret").finally(() => db.close());
  await expect.poll(sent).toContain(`"parentSpanId":"${"a".repeat(16)}"`);
  expect(sent()).not.toContain("secret");
  await expect.poll(() => server.node.metrics().counters["spans_exported_total"]).toBeGreaterThan(0);
});
