/** Opens what the command line names as the place of backups, with the key that encrypts them. */
import { createReadStream, existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { addAbortSignal, Readable } from "node:stream";
import { BackupError, missing } from "../../../server/backup/errors.ts";
import { BackupKey } from "../../../server/backup/repository/encryption.ts";
import { Repository } from "../../../server/backup/repository/repository.ts";
import { unpackStream } from "../../../server/backup/repository/stream.ts";
import { Folder } from "../../../server/backup/storage/folder.ts";
import { GrowingFile } from "../../../server/backup/storage/growing-file.ts";
import { isS3Address, type S3Settings, s3Settings } from "../../../server/backup/storage/s3-settings.ts";
import type { Storage } from "../../../server/backup/storage/storage.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { variable } from "../../shared/input/environment.ts";
import { followTextFile, readTextFile, typedPath } from "../../shared/input/text-file.ts";
import type { Session } from "./session.ts";

export const KEY_OPTION = [
  "--key-file <file>",
  "file with the key that encrypts the backups (KVORUM_BACKUP_KEY_FILE, or the key in KVORUM_BACKUP_KEY)",
] as const;

/** What `KEY_OPTION` parses to. */
export interface KeyFlag {
  readonly keyFile?: string;
}

export const S3_HELP =
  "s3://BUCKET/PREFIX uses AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION and\n" +
  "AWS_ENDPOINT_URL. Profiles and roles need the package @aws-sdk/credential-provider-node.";

const KEY_ADVICE =
  "A key is 32 random bytes in hex or base64: `openssl rand -hex 32 > backup.key` makes one.";

function parsedKey(text: string, source: string): BackupKey {
  const key = BackupKey.parse(text.trim());
  if (key === null) throw usage(`${source} does not hold a key`, KEY_ADVICE);
  return key;
}

/** The file is not named until it is known to exist: the key itself may have been given in its place. */
function keyInFile(file: string, source: string): BackupKey {
  if (file !== "" && existsSync(typedPath(file))) return parsedKey(readTextFile(file), file);
  throw usage(`${source} names no file that exists`, "Give the path of a file with the key, not the key.");
}

/** Null: backups are not encrypted. Call it once: the file may be a pipe. */
export function keyOf({ keyFile }: KeyFlag, { env }: CliContext): BackupKey | null {
  if (keyFile !== undefined) return keyInFile(keyFile, "--key-file");
  const names = ["KVORUM_BACKUP_KEY_FILE", "KVORUM_BACKUP_KEY"] as const;
  const [file, text] = names.map((name) => variable(env, name));
  if (file !== undefined) return keyInFile(file, names[0]);
  if (text !== undefined) return parsedKey(text, names[1]);
  // A secret that has failed to load must not send the data out unencrypted.
  const empty = names.find((name) => env[name] !== undefined);
  if (empty !== undefined)
    throw usage(`${empty} is empty`, "Set it, or unset it for backups without encryption.");
  return null;
}

function settingsOf(address: string, { env }: CliContext): S3Settings {
  try {
    const settings = s3Settings(address, (name) => variable(env, name));
    const caFile = variable(env, "AWS_CA_BUNDLE");
    // Keys for a server without TLS need no authority, while a token service may.
    const isUsed = settings.url.startsWith("https:") || settings.credentials === null;
    return caFile === undefined || !isUsed
      ? settings
      : { ...settings, ca: followTextFile(caFile, "Correct AWS_CA_BUNDLE.") };
  } catch (error) {
    throw error instanceof BackupError ? usage(error.message, error.advice) : error;
  }
}

async function openBucket(settings: S3Settings, session: Session): Promise<Storage> {
  const { Bucket } = await import("../../../server/backup/storage/bucket.ts");
  return new Bucket(settings, session);
}

function localPath(place: string): string {
  // Only the scheme is shown: the rest may hold a password.
  const scheme = /^\w+:\/\//.exec(place)?.[0];
  if (place.trim() !== "" && scheme === undefined) return typedPath(place);
  throw usage(
    `"${scheme ?? place}" is not a directory`,
    "Name a local one, or s3://BUCKET/PREFIX with the server in AWS_ENDPOINT_URL.",
  );
}

/** Equal for all spellings of a source, from whatever working directory. */
export const identityOf = (source: string): string =>
  isS3Address(source) ? source.trim().replace(/\/+$/, "") : resolve(source);

/** `place`: a directory or `s3://`, which may hold nothing yet. */
export async function openRepository(
  place: string,
  key: BackupKey | null,
  context: CliContext,
  session: Session,
): Promise<Repository> {
  const storage = isS3Address(place)
    ? await openBucket(settingsOf(place, context), session)
    : new Folder(localPath(place));
  return new Repository(storage, key);
}

/** Throws unless there are backups, and the key fits them. */
export async function existingRepository(
  place: string,
  key: BackupKey | null,
  context: CliContext,
  session: Session,
): Promise<Repository> {
  const repository = await openRepository(place, key, context, session);
  if (await repository.isEmpty())
    throw new CliError(
      `${place} holds no finished backup`,
      `Name the ${isS3Address(place) ? "prefix" : "directory"} that was given to \`kvorum backup\`.`,
    );
  await repository.checkKey();
  return repository;
}

/** Null: the address names a prefix. */
async function streamInBucket(
  address: string,
  context: CliContext,
  session: Session,
): Promise<Readable | null> {
  const settings = settingsOf(address, context);
  if (settings.prefix === "" || !(await new Repository(await openBucket(settings, session)).isEmpty()))
    return null;
  const file = await GrowingFile.open(
    await openBucket({ ...settings, prefix: "" }, session),
    settings.prefix,
  );
  return file && Readable.from(file.blocks(() => missing(address)));
}

/** Null: the source is a directory or a prefix. */
async function streamOf(source: string, context: CliContext, session: Session): Promise<Readable | null> {
  if (isS3Address(source)) return streamInBucket(source, context, session);
  if (source !== "-") {
    const path = localPath(source);
    return (await stat(path)).isDirectory() ? null : createReadStream(path);
  }
  if (context.stdin.isTTY === true)
    throw usage("standard input is a terminal", "Pipe a backup in, or name its file.");
  return context.stdin;
}

/** `source`: a directory or a prefix; a file or an object with a stream; or `-`. */
export async function withSource(
  source: string,
  flags: KeyFlag,
  context: CliContext,
  session: Session,
  use: (repository: Repository, isStream: boolean) => Promise<void>,
): Promise<void> {
  const key = keyOf(flags, context);
  const input = await streamOf(source, context, session);
  if (input === null) return use(await existingRepository(source, key, context, session), false);
  return Repository.temporary(async (repository) => {
    const name = source === "-" ? "standard input" : source;
    await unpackStream(addAbortSignal(session.signal, input), name, repository).finally(() =>
      input.destroy(),
    );
    await use(repository, true);
  }, key);
}
