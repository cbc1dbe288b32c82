/** `.changes` reads a shard's change history, for watchers on nodes that have no replica of the shard. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { groupId } from "../../core/ids.ts";
import type { Crossing } from "../../core/replication/crossings.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { parseInteger } from "../engine/arguments/numbers.ts";
import { because } from "../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { noKeys, readCommand } from "../engine/define.ts";
import { NOT_AN_INTEGER } from "../engine/failures.ts";
import type { ChangeEvent, KeyChange } from "../engine/state/history.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";

/** About as much as one answer holds. */
export const CHANGES_PAGE_BYTES = 64 * 1024;

/** In place of a crossing, none of which has this revision: `Ownership.hasGrown`. */
const GROWN = 0;

const KINDS = ["set", "delete", "expire", "flush"] as const;

/**
 * `.changes revision prefix [causes]`. For -1, or a revision not yet reached here, it returns the current
 * revision.
 */
export const changesCommand: CommandSpec = readCommand({
  id: 30,
  name: ".changes",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: -3,
  keys: noKeys,
  cannotMerge: because("watching needs one order for all changes"),
  run(_records, args: Args, { shard }: ShardContext): Reply {
    const { history } = shard;
    const after = parseInteger(args[0]!);
    if (after === undefined) return NOT_AN_INTEGER;
    // A crossing at the present tells a node with an older catalog that slots move.
    const moves = shard.ownership?.bySlot === true ? [[history.revision]] : [];
    const grown = shard.ownership?.hasGrown === true ? [[GROWN]] : [];
    if (after < 0) return [history.start, history.revision, [], ...moves, ...grown];
    // Events before the start may be lost; the caller detects that from the returned start.
    const causes = args.length > 2;
    const start = history.startFor(Number(after), causes);
    if (after < start) return [start, after, []];
    if (after > history.revision) return [start, history.revision, []];
    const { events, upTo } = history.after(Number(after), binaryString(args[1]!), CHANGES_PAGE_BYTES, causes);
    const crossings = history
      .crossings(Number(after), upTo)
      .map(({ revision, follows }) =>
        follows === undefined ? [revision] : [revision, follows.group, follows.revision],
      );
    return [history.start, upTo, events.map(causes ? encodeWithCauses : encodeEvent), ...crossings, ...grown];
  },
});

/** The revision, then kind, key and value of every change. */
export function encodeEvent({ revision, changes }: ChangeEvent): Reply[] {
  const encoded: Reply[] = [revision];
  for (const change of changes) {
    encoded.push(
      KINDS.indexOf(change.kind),
      change.kind === "flush" ? null : binaryBytes(change.key),
      change.kind === "set" ? change.value : null,
    );
  }
  return encoded;
}

/** Appends one array, with the cause of each change or null. */
function encodeWithCauses(event: ChangeEvent): Reply {
  const causes = event.changes.map((change) =>
    change.kind === "flush" || change.cause === undefined
      ? null
      : [change.cause.command, Number(change.cause.expires)],
  );
  return [...encodeEvent(event), causes];
}

export interface ChangesPage {
  readonly start: number;
  readonly upTo: number;
  readonly events: readonly ChangeEvent[];
  readonly crossings: readonly Crossing[];
  readonly hasGrown?: true;
}

/** Decodes the reply of `.changes`. */
export function changesOf(reply: Reply): ChangesPage | Failure {
  if (reply instanceof Failure) return reply;
  const [start, upTo, events, ...rest] = reply as readonly [
    number,
    number,
    readonly Reply[],
    ...(readonly number[])[],
  ];
  const hasGrown = rest.at(-1)?.[0] === GROWN;
  if (hasGrown) rest.pop();
  const crossings = rest.map(([revision, group, left]) => ({
    revision: revision!,
    changes: [],
    ...(group !== undefined && { follows: { group: groupId(group), revision: left! } }),
  }));
  return {
    start,
    upTo,
    crossings,
    ...(hasGrown && { hasGrown }),
    events: events.map((event) => decodeEvent(event as readonly Reply[])),
  };
}

export function decodeEvent([revision, ...rest]: readonly Reply[]): ChangeEvent {
  const changes: KeyChange[] = [];
  const causes = (rest.length % 3 === 1 ? rest.pop() : []) as readonly (readonly [number, number] | null)[];
  for (let i = 0; i < rest.length; i += 3) {
    const kind = KINDS[rest[i] as number]!;
    if (kind === "flush") {
      changes.push({ kind });
      continue;
    }
    const key = binaryString(rest[i + 1] as Uint8Array);
    const change = kind === "set" ? { kind, key, value: rest[i + 2] as Uint8Array | null } : { kind, key };
    const cause = causes[i / 3];
    changes.push(cause ? { ...change, cause: { command: cause[0], expires: cause[1] === 1 } } : change);
  }
  return { revision: revision as number, changes };
}
