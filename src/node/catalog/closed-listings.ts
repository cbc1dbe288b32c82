/** A listing or a count never leaves out, or shows, keys that a restore has closed: it fails when it reaches them. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { keyArg } from "../../data/engine/arguments/arguments.ts";
import { beginningOf } from "../../data/engine/arguments/glob.ts";
import type { Args, CommandCall } from "../../data/engine/contract.ts";
import { INDEXED_TYPES } from "../../data/engine/records/header.ts";
import type { Stretch } from "../../data/shard/backup/selection.ts";

export interface ClosedStretch extends Stretch {
  readonly keyspace: string;
  readonly isDeletion?: boolean | undefined;
}

export interface Reached {
  readonly keyspace: string;
  readonly isDeletion?: boolean | undefined;
  /** Set if the call's page begins before the closed keys, and has to end here. */
  readonly cutAt?: string;
}

/** They take the key to begin at, and answer with the next such key and a page. */
const PAGED: ReadonlySet<string> = new Set([".scan", ...INDEXED_TYPES.map(({ index }) => index.list)]);

/**
 * The first of the sorted stretches that the call may reach. Typed clients send no end with a prefix, so a page that
 * begins earlier is cut rather than refused. `hasKeys` tells whether keys with a beginning can be in the shard.
 */
export function firstReached(
  stretches: readonly ClosedStretch[],
  { spec: { name }, args }: CommandCall,
  hasKeys: (beginning: string) => boolean,
): Reached | undefined {
  const isPaged = PAGED.has(name);
  if (!isPaged && ![".range-scan", ".dbsize", ".randomkey"].includes(name)) return undefined;
  const from = args.length === 0 ? "" : keyArg(args, 0);
  const to = name === ".range-scan" ? keyArg(args, 1) : null;
  const { literal, admits } = beginningOf((name === ".scan" && keyArg(args, 2)) || "*");
  if (!hasKeys(literal)) return undefined;
  const first = stretches.find(
    (each) => from < each.to && (to === null || each.from < to) && admits(each.start),
  );
  return (
    first && {
      keyspace: first.keyspace,
      isDeletion: first.isDeletion,
      ...(isPaged && from < first.from && { cutAt: first.from }),
    }
  );
}

export function pageBefore(end: string, page: Reply): Reply {
  if (page instanceof Failure) return page;
  const [next, keys] = page as readonly [Uint8Array | null, Args];
  const isBefore = (key: Uint8Array): boolean => binaryString(key) < end;
  return next !== null && isBefore(next) ? page : [binaryBytes(end), keys.filter(isBefore)];
}
