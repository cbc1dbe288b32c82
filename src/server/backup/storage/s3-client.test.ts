/** Credentials and retries. One mock on loopback plays S3, STS, the container's agent and the metadata service. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestAuthority } from "../../../cli/admin/certs/certs.testkit.ts";
import { CredentialsRefused } from "../errors.ts";
import { Bucket } from "./bucket.ts";
import { isTransient, retryAfterOf } from "./s3-answers.ts";
import { s3Settings } from "./s3-settings.ts";

type Reply = readonly [status: number, body: string];

const HOUR_MS = 3_600_000;
const SOURCES = ["profile", "web identity", "container", "instance"] as const;

const errorOf = (code: string, message = ""): string =>
  `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;

async function mockAws(source: (typeof SOURCES)[number] | "variables" | "none", authority?: TestAuthority) {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-aws-"));
  const aws = {
    issued: "",
    valid: "",
    refusals: 0,
    stsFailures: 0,
    broken: null as Reply | null,
    stored: null as string | null,
  };

  function answerS3({ method, headers }: IncomingMessage, body: string): Reply {
    const token = String(headers["x-amz-security-token"]);
    if (token !== aws.valid) {
      aws.refusals++;
      return [400, errorOf("ExpiredToken", token)];
    }
    if (method !== "PUT") return aws.stored === null ? [404, errorOf("NoSuchKey")] : [200, aws.stored];
    if (headers["content-md5"] !== createHash("md5").update(body).digest("base64"))
      return [400, errorOf("InvalidRequest")];
    if (aws.stored !== null) return [412, ""];
    aws.stored = body;
    return [200, ""];
  }

  function answer(request: IncomingMessage, body: string): Reply {
    const { url = "" } = request;
    if (url.startsWith("/bucket")) return answerS3(request, body);
    if (aws.broken !== null) return aws.broken;
    if (/(api\/token|security-credentials\/)$/.test(url)) return [200, "name"];
    const keys = {
      AccessKeyId: "KEYID",
      SecretAccessKey: "hunter2",
      Expiration: new Date(Date.now() + HOUR_MS).toISOString(),
    };
    if (!url.startsWith("/sts")) return [200, JSON.stringify({ ...keys, Token: aws.issued })];
    if (aws.stsFailures-- > 0)
      return [400, `<ErrorResponse>${errorOf("InvalidIdentityToken")}</ErrorResponse>`];
    const tag = (name: string, content: string): string => `<${name}>${content}</${name}>`;
    const fields = Object.entries({
      ...keys,
      SessionToken: new URLSearchParams(body).get("WebIdentityToken")!,
    });
    const credentials = tag("Credentials", fields.map((field) => tag(...field)).join(""));
    return [
      200,
      tag("AssumeRoleWithWebIdentityResponse", tag("AssumeRoleWithWebIdentityResult", credentials)),
    ];
  }

  const server = (authority ? createSecureServer(await authority.node()) : createServer()).on(
    "request",
    (request: IncomingMessage, response: ServerResponse) => {
      void text(request).then((body) => {
        const [status, content] = answer(request, body);
        return response.writeHead(status).end(content);
      });
    },
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close().closeAllConnections();
    vi.unstubAllEnvs();
    vi.useRealTimers();
    rmSync(folder, { recursive: true });
  });
  const url = `${authority ? "https" : "http"}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env: Record<string, string> = {
    AWS_REGION: "us-east-1",
    AWS_ENDPOINT_URL: url,
    AWS_ENDPOINT_URL_STS: `${url}/sts`,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
    AWS_EC2_METADATA_DISABLED: String(source !== "instance"),
    AWS_CONFIG_FILE: join(folder, "config"),
    AWS_SHARED_CREDENTIALS_FILE: join(folder, "credentials"),
    ...(source === "variables" && {
      AWS_ACCESS_KEY_ID: "KEYID",
      AWS_SECRET_ACCESS_KEY: "hunter2",
      AWS_SESSION_TOKEN: "token-1",
    }),
    ...(source === "profile" && { AWS_PROFILE: "shop" }),
    ...(source === "web identity" && {
      AWS_ROLE_ARN: "arn:aws:iam::000000000000:role/shop",
      AWS_WEB_IDENTITY_TOKEN_FILE: join(folder, "token"),
    }),
    ...(source === "container" && { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/container` }),
  };
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);

  function rotate(token: string): void {
    aws.issued = aws.valid = token;
    writeFileSync(join(folder, "token"), token);
    const profile = [
      "[shop]",
      "aws_access_key_id=KEYID",
      "aws_secret_access_key=hunter2",
      `aws_session_token=${token}`,
    ];
    writeFileSync(join(folder, "credentials"), profile.join("\n"));
  }
  rotate("token-1");
  const session = { signal: new AbortController().signal, retryForMs: 60_000, onRetry() {}, warn() {} };
  return {
    aws,
    rotate,
    bucket: new Bucket(
      { ...s3Settings("s3://bucket", (name) => env[name]), ...(authority && { ca: () => authority.ca }) },
      session,
    ),
  };
}

test.each(SOURCES)("%s credentials are renewed when HEAD is refused, and never shown", async (source) => {
  const { aws, rotate, bucket } = await mockAws(source);
  expect(await bucket.read("a")).toBeNull();
  rotate("token-2");
  expect(await Promise.all([bucket.check("a"), bucket.check("b")])).toEqual(["missing", "missing"]);
  expect(aws.refusals).toBe(2);
  aws.valid = "token-3";
  await expect(bucket.read("a")).rejects.toThrow("ExpiredToken (***)");
});

test("the bucket's CA is trusted for the token service too", async () => {
  const { bucket } = await mockAws("web identity", await TestAuthority.create());
  expect(await bucket.read("a")).toBeNull();
});

test("expired credentials are renewed before a request is refused", async () => {
  const { aws, rotate, bucket } = await mockAws("container");
  await bucket.read("a");
  rotate("token-2");
  vi.setSystemTime(Date.now() + 2 * HOUR_MS);
  await bucket.read("a");
  expect(aws.refusals).toBe(0);
});

test("a failed renewal is repeated", async () => {
  const { aws, rotate, bucket } = await mockAws("web identity");
  await bucket.read("a");
  rotate("token-2");
  aws.stsFailures = 2;
  expect(await bucket.read("a")).toBeNull();
});

test.each([
  ["container", 200, '{"SecretAccessKey":hunter2}', /: their source did not give valid JSON$/],
  [
    "web identity",
    400,
    `<ErrorResponse>${errorOf("InvalidIdentityToken", "bad eyJa.b.c")}</ErrorResponse>`,
    /: bad \*{3}$/,
  ],
] as const)("a failure of the %s source shows no secret", async (source, status, body, message) => {
  const { aws, bucket } = await mockAws(source);
  aws.broken = [status, body];
  await expect(bucket.read("a")).rejects.toThrow(message);
});

test("an expired token from an environment variable is not retried", async () => {
  const { rotate, bucket } = await mockAws("variables");
  rotate("token-2");
  await expect(bucket.read("a")).rejects.toBeInstanceOf(CredentialsRefused);
});

test("without any credentials, nothing is sent to the bucket", async () => {
  const { aws, bucket } = await mockAws("none");
  await expect(bucket.read("a")).rejects.toThrow("cannot get credentials");
  expect(aws.refusals).toBe(0);
});

test("the lock is written with the checksum that Object Lock demands", async () => {
  const { aws, bucket } = await mockAws("variables");
  expect(await bucket.withLock(async () => aws.stored)).toContain(`${process.pid} on`);
});

test.each([
  [400, "ClientDisconnect", true],
  [200, "ServiceUnavailable", true],
  [499, "", true],
  [520, "", true],
  [403, "AccessDenied", false],
  [501, "NotImplemented", false],
])("status %i %s is retried: %s", (status, code, isRetried) =>
  expect(isTransient({ status, headers: {}, body: Buffer.from(errorOf(code)) })).toBe(isRetried),
);

test.each([
  ["2", 2000],
  ["Thu, 01 Jan 2026 00:00:03 GMT", 3000],
  ["soon", 0],
])("Retry-After: %s asks for %i ms", (value, milliseconds) => {
  const headers = { "retry-after": value, date: "Thu, 01 Jan 2026 00:00:00 GMT" };
  expect(retryAfterOf({ status: 503, headers, body: Buffer.alloc(0) })).toBe(milliseconds);
});
