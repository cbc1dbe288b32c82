/**
 * The highest `version` with which an object of a keyspace is known to be stored (SPEC.md, DP9). The record names one
 * such object, so that a reader can check whether it still holds, without a scan.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { fieldOf, publishedOf } from "../../../api/objects/published.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { isDevelopment } from "../../state/determinism/guard.ts";
import { type Keyspace, read, write } from "./published.ts";

const ENTRY = "stored=";

interface StoredVersion {
  readonly version: number;
  readonly object: string;
}

export async function storedVersion(keyspace: Keyspace): Promise<StoredVersion | null> {
  const [value] = await read(keyspace, hashCalls.getMany([ENTRY]));
  if (!value) return null;
  return JSON.parse(decodeURIComponent(publishedOf([bytesOfText(ENTRY), value]).content)) as StoredVersion;
}

export async function setStoredVersion(keyspace: Keyspace, stored: StoredVersion): Promise<void> {
  const content = encodeURIComponent(JSON.stringify(stored));
  await write(keyspace, hashCalls.set([fieldOf({ entry: ENTRY, first: 0, last: 0, content })]));
}

/** What to do about objects of a version that no server has. */
export const remedyFor = (version: number): string =>
  `A raised version cannot be rolled back: run version ${version} again, ` +
  `or the earlier code as version ${version + 1} with a step in migrations that converts back. ` +
  `If a step has lost data, stop all servers of version ${version}, and then restore the objects from a backup. ` +
  "kvorum object ls shows the version of each object." +
  resetAdvice();

export const resetAdvice = (): string =>
  isDevelopment()
    ? " In development, you can delete the data instead, as the starter's npm run reset does."
    : "";
