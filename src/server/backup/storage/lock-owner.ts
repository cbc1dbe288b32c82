/** What the writer locks of folders and buckets share: the file `lock`, with "PID on HOST [DETAIL]". */
import { hostname } from "node:os";
import { BackupError } from "../errors.ts";

export const LOCK = "lock";
export const RENEW_MS = 10_000;
/** A lock that has not been renewed for this long may be taken over. */
export const ABANDONED_MS = 120_000;
export const WAIT_ADVICE = "Wait for it to end. A dead process loses the lock within two minutes.";

/** The file is empty if its owner has not written it yet, or could not. */
const CONTENT = /^(?:(\d+) on (.*?)(?: \[(.*)\])?)?$/;

interface Owner {
  readonly pid: number;
  readonly host: string | undefined;
  readonly detail: string | undefined;
}

export const lockContent = (detail: string | null): string =>
  `${process.pid} on ${hostname()}${detail === null ? "" : ` [${detail}]`}`;

/** Throws if the file is another program's. */
export function ownerOf(content: string, place: string): Owner {
  const match = CONTENT.exec(content);
  if (match === null)
    throw new BackupError(`${place} is not the lock of a backup`, "Give backups a directory of their own.");
  return { pid: Number(match[1]), host: match[2], detail: match[3] };
}

export function heldBy(content: string, place: string, advice: string): BackupError {
  const [, pid, host] = CONTENT.exec(content) ?? [];
  const owner = pid === undefined ? "another process" : `process ${pid} on ${host}`;
  return new BackupError(`${owner} holds ${place}`, advice);
}

export const lockLost = (place: string): BackupError =>
  new BackupError(
    `${place} was removed or taken over by another process`,
    "Let one process write to a directory at a time.",
  );
