/** Interprets what an S3 server answers: its XML, and which failures may pass. */
import type { IncomingHttpHeaders } from "node:http";
import { XMLParser } from "fast-xml-parser";

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The children of an element by their name: each is an element, or its text if it has no children. */
export type XmlElement = Readonly<Record<string, readonly unknown[] | undefined>>;

const MAX_ERROR_BYTES = 65_536;

const parser = new XMLParser({
  isArray: () => true,
  // Keys such as `007` or ` a` stay as they are.
  parseTagValue: false,
  trimValues: false,
  // Without this, `&#34;` is not decoded.
  htmlEntities: true,
});

/** Empty unless the body is well-formed XML: the parser alone would take a document that is cut short. */
export function xmlOf({ body }: Answer): XmlElement {
  // Servers send spaces to keep the connection alive.
  const xml = body.toString().trimStart();
  try {
    return parser.parse(xml, true) as XmlElement;
  } catch {
    // A proxy's page, for example. The library's errors have no class of their own.
    return {};
  }
}

/** The elements at the end of a path of names. */
export const elementsOf = (root: XmlElement, ...path: readonly string[]): XmlElement[] =>
  path.reduce(
    (parents, name) =>
      parents
        .flatMap((parent) => parent[name] ?? [])
        .map((child) => (typeof child === "string" ? {} : (child as XmlElement))),
    [root],
  );

/** The text of the first child of a name. */
export function textOf(parent: XmlElement | undefined, name: string): string | undefined {
  const text = parent?.[name]?.[0];
  return typeof text === "string" ? text : undefined;
}

/** A field of the error in an answer. */
export function errorField(answer: Answer, name: string): string | undefined {
  if (answer.body.length > MAX_ERROR_BYTES) return undefined;
  const xml = xmlOf(answer);
  return textOf(elementsOf(xml, "Error")[0] ?? elementsOf(xml, "ErrorResponse", "Error")[0], name);
}

/** By the server's clock, so that ours does not matter. NaN if `time` cannot be read. */
export const ageOf = (time: string | undefined, { headers }: Answer): number =>
  (Date.parse(headers.date ?? "") || Date.now()) - Date.parse(time ?? "");

/** 499 is of MinIO and nginx, and 520 to 524 are of the proxies before R2. */
const TRANSIENT_STATUSES: ReadonlySet<number> = new Set([
  408, 429, 499, 500, 502, 503, 504, 520, 521, 522, 523, 524,
]);
const TRANSIENT_CODES: ReadonlySet<string | undefined> = new Set([
  "ClientDisconnect",
  "ConditionalRequestConflict",
  "ConnectionClosedByRequester",
  "ExpiredRequest",
  "IncompleteBody",
  "InternalError",
  "OperationAborted",
  "RequestLimitExceeded",
  "RequestThrottled",
  "RequestTimeout",
  "ServiceUnavailable",
  "SlowDown",
  "Throttling",
  "ThrottlingException",
  // The body was damaged on its way.
  "BadDigest",
  "XAmzContentSHA256Mismatch",
]);

export const isTransient = (answer: Answer): boolean =>
  TRANSIENT_STATUSES.has(answer.status) || TRANSIENT_CODES.has(errorField(answer, "Code"));

/** Servers that forget expired credentials call them unknown. */
const CREDENTIAL_CODES: ReadonlySet<string | undefined> = new Set([
  "ExpiredToken",
  "ExpiredTokenException",
  "InvalidAccessKeyId",
  "InvalidToken",
  "InvalidTokenId",
  "TokenRefreshRequired",
  "Unauthorized",
]);

export const refusesCredentials = (answer: Answer): boolean =>
  CREDENTIAL_CODES.has(errorField(answer, "Code"));

/** The pause that the server asks for, in milliseconds. */
export function retryAfterOf(answer: Answer): number {
  const text = answer.headers["retry-after"] ?? "0";
  return /^\d+$/.test(text) ? 1000 * Number(text) : -ageOf(text, answer) || 0;
}

export const ENDPOINT_ADVICE = "Check AWS_ENDPOINT_URL and AWS_REGION, and the server.";
const CREDENTIALS_ADVICE =
  "Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or the profile.";

const ADVICE: Readonly<Record<string, string>> = {
  NoSuchBucket: "Create the bucket, or correct its name.",
  InvalidAccessKeyId: `${CREDENTIALS_ADVICE} For another server than AWS, set AWS_ENDPOINT_URL.`,
  SignatureDoesNotMatch: CREDENTIALS_ADVICE,
  InvalidToken: CREDENTIALS_ADVICE,
  ExpiredToken: "Start the command again with new credentials. Those of a profile or a role are renewed.",
  Unauthorized: CREDENTIALS_ADVICE,
  ObjectLockedByBucketPolicy:
    "Limit the bucket's lock rules to manifests/, chunks/ and changes/, and prune only what they have released.",
  RequestTimeTooSkewed: "Set the clock of this machine.",
  InvalidObjectState: "Bring the object back from its archive, and keep backups in a class that can be read.",
};

/** What to do about a refusal. `region`: the one that the request was signed for. */
export function adviceFor(answer: Answer, region: string): string {
  const actual = answer.headers["x-amz-bucket-region"] ?? errorField(answer, "Region") ?? region;
  if (actual !== region) return `Set AWS_REGION=${String(actual)}.`;
  return (
    ADVICE[errorField(answer, "Code") ?? ""] ??
    (answer.status === 403
      ? "Check the credentials. Reading needs s3:ListBucket and s3:GetObject; writing also s3:PutObject " +
        "and s3:DeleteObject."
      : ENDPOINT_ADVICE)
  );
}
