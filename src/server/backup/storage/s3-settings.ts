/**
 * Reads `s3://BUCKET/PREFIX` and the variables that AWS's tools read. No message repeats a text that may hold
 * a secret.
 */
import { BackupError } from "../errors.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface S3Settings {
  readonly bucket: string;
  /** Without a slash at either end. May be empty. */
  readonly prefix: string;
  /** The URL of the bucket, without a slash at its end. */
  readonly url: string;
  readonly region: string;
  /** Null: the variables have none, so they come from a profile or a role. */
  readonly credentials: Credentials | null;
  /** The authorities to trust now, in place of the usual ones. */
  readonly ca?: () => string;
}

/** Returns undefined for a variable that is not set. */
type Variables = (name: string) => string | undefined;

const ADDRESS = /^s3:\/\/(\w[\w.-]{1,253}\w)(?:\/(.*?))?\/*$/i;

export const isS3Address = (text: string): boolean => /^s3:/i.test(text.trim());

function credentialsOf(variable: Variables): Credentials | null {
  const [accessKeyId, secretAccessKey, sessionToken] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
  ].map((name) => {
    const value = variable(name);
    // The error of an invalid HTTP header would quote it.
    if (value !== undefined && /[^ -~]/.test(value))
      throw new BackupError(
        `${name} has a line break or another character that is not allowed`,
        "Correct it.",
      );
    return value;
  });
  if (accessKeyId === undefined && secretAccessKey === undefined) return null;
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw new BackupError(
      "s3:// needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
      "Set both, or neither to use a profile or a role.",
    );
  return { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) };
}

function bucketUrl(bucket: string, region: string, variable: Variables): string {
  const name = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"].find((each) => variable(each) !== undefined);
  if (name === undefined) {
    const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
    // The wildcard of the certificate covers one label.
    return /^[a-z\d-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
  }
  const text = variable(name)!;
  const url = /^https?:\/\/[^@?#]+$/i.test(text) && URL.canParse(text) ? new URL(text) : null;
  if (url === null)
    throw new BackupError(
      `${name} is not the URL of a server`,
      "Write it as https://s3.example.com or http://10.0.0.5:9000, without a login or a bucket.",
    );
  return `${url.origin}${url.pathname.replace(/\/+$/, "")}/${bucket}`;
}

/** Throws a `BackupError` that names what is wrong. */
export function s3Settings(address: string, variable: Variables): S3Settings {
  const [, bucket, prefix = ""] = ADDRESS.exec(address.trim()) ?? [];
  if (bucket === undefined)
    throw new BackupError(
      "the s3:// address names no valid bucket",
      "Write s3://BUCKET/PREFIX. The server belongs in AWS_ENDPOINT_URL, and credentials in " +
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
    );
  // URLs and some servers would resolve such parts, and so leave the prefix.
  if (prefix !== "" && prefix.split("/").some((part) => /^\.{0,2}$|[\p{Cc}?\\]/u.test(part)))
    throw new BackupError(
      'the prefix of the s3:// address has "//", ".", "..", "?", "\\" or a control character',
      "Write s3://BUCKET/PREFIX, such as s3://backups/kvorum/shop.",
    );
  const region = variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION") ?? "us-east-1";
  if (!/^[\w-]+$/.test(region))
    throw new BackupError(
      "AWS_REGION or AWS_DEFAULT_REGION is not the name of a region",
      "Write it as eu-central-1.",
    );
  const url = bucketUrl(bucket, region, variable);
  return { bucket, prefix, url, region, credentials: credentialsOf(variable) };
}
