/**
 * Checks watch streams against each other and against client replies: a watcher receives every change once
 * and in one order, or else `compacted`.
 */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Operation } from "../../history/event.ts";
import { ACCEPTED, refused, type Verdict } from "../verdict.ts";

/** One change as a watcher received it; `value` is a register's value. */
export interface ToldChange {
  readonly revision: number;
  readonly kind: "set" | "delete" | "expire" | "flush";
  readonly key: string;
  readonly value: string | null;
}

export interface Stream {
  /** The watcher's name, for messages. */
  readonly name: string;
  readonly group: GroupId;
  readonly prefix: string;
  /** The changes in delivery order, across all resumptions. */
  readonly told: readonly ToldChange[];
  /** Revision ranges (after, upTo] that the watcher was explicitly told it had missed. */
  readonly gaps: readonly { readonly after: number; readonly upTo: number }[];
  /** The watcher has been told everything from revision 0 up to this one. */
  readonly at: number;
}

/** One operation is one change. `groupOf` gives the shard of a key. */
export function checkWatches(
  streams: readonly Stream[],
  operations: readonly Operation[],
  groupOf: (key: string) => GroupId,
): Verdict {
  const all = new Map<GroupId, Map<number, ToldChange>>();
  for (const stream of streams) {
    const known = getOrInsert(all, stream.group, () => new Map<number, ToldChange>());
    const problem = disorder(stream) ?? disagreement(stream, known);
    if (problem !== null) return refused(`watchers: ${problem}`);
  }
  for (const stream of streams) {
    const problem = missing(stream, all.get(stream.group)!) ?? lag(stream, streams);
    if (problem !== null) return refused(`watchers: ${problem}`);
  }
  const whole = new Set(streams.filter(isWhole).map(({ group }) => group));
  const problem = contradiction(operations, (key) => {
    const group = groupOf(key);
    const changes = [...(all.get(group)?.values() ?? [])].sort((a, b) => a.revision - b.revision);
    return { changes: changes.filter((change) => change.key === key), whole: whole.has(group) };
  });
  return problem === null ? ACCEPTED : refused(`watchers: ${problem}`);
}

/**
 * For keyspaces that may lose acknowledged writes. A revision still identifies one change, and a watcher that
 * received a lost change later gets `compacted`. So its changes since its last gap must match those of all
 * other watchers.
 */
export function checkWatchesAcrossLosses(streams: readonly Stream[]): Verdict {
  for (const same of groupsOf(streams).values()) {
    const told = new Map<number, ToldChange>();
    const kept = new Map(same.flatMap(sinceLastGap).map((change) => [change.revision, change]));
    const problems = [
      ...same.map((stream) => disorder(stream) ?? disagreement(stream, told)),
      ...same.map((stream) => missing(stream, kept) ?? lag(stream, same)),
    ];
    const problem = problems.find((each) => each !== null);
    if (problem !== undefined) return refused(`watchers: ${problem}`);
  }
  return ACCEPTED;
}

const groupsOf = (streams: readonly Stream[]): ReadonlyMap<GroupId, readonly Stream[]> =>
  new Map(streams.map(({ group }) => [group, streams.filter((other) => other.group === group)]));

function sinceLastGap({ told, gaps }: Stream): readonly ToldChange[] {
  const after = Math.max(0, ...gaps.map((gap) => gap.after));
  return told.filter(({ revision }) => revision > after);
}

const text = ({ revision, kind, key, value }: ToldChange): string =>
  `${revision} ${kind} ${key} ${String(value)}`;

const isWhole = ({ gaps, prefix }: Stream): boolean => gaps.length === 0 && prefix === "";

/** Checks that revisions increase, so that nothing is redelivered after a resumption. */
function disorder({ name, told }: Stream): string | null {
  for (const [i, change] of told.entries()) {
    const before = told[i - 1];
    if (before !== undefined && before.revision >= change.revision)
      return `${name} was told ${text(change)} after ${text(before)}`;
  }
  return null;
}

function disagreement({ name, told }: Stream, known: Map<number, ToldChange>): string | null {
  for (const change of told) {
    const other = known.get(change.revision);
    if (other !== undefined && text(other) !== text(change))
      return `${name} was told ${text(change)}, another one ${text(other)}`;
    known.set(change.revision, change);
  }
  return null;
}

/** Finds a change that another watcher received and this one missed without being told of a gap. */
function missing(stream: Stream, known: ReadonlyMap<number, ToldChange>): string | null {
  const own = new Set(stream.told.map(({ revision }) => revision));
  for (const change of known.values()) {
    const { revision, key } = change;
    const excused =
      revision > stream.at ||
      !key.startsWith(stream.prefix) ||
      stream.gaps.some(({ after, upTo }) => after < revision && revision <= upTo);
    if (!excused && !own.has(revision)) return `${stream.name} missed ${text(change)}`;
  }
  return null;
}

function lag(stream: Stream, streams: readonly Stream[]): string | null {
  const last = Math.max(...streams.filter(({ group }) => group === stream.group).map(({ at }) => at));
  return stream.at === last ? null : `${stream.name} stood still at ${stream.at}; others came to ${last}`;
}

interface Known {
  /** In the order of their revisions. */
  readonly changes: readonly ToldChange[];
  /** Whether some watcher received every change. */
  readonly whole: boolean;
}

/** Compares the changes with client replies: writes of unique values, and the last read of each key. */
function contradiction(operations: readonly Operation[], knownOf: (key: string) => Known): string | null {
  const byKey = Map.groupBy(operations, ({ key }) => key);
  for (const [key, mine] of byKey) {
    const { changes, whole } = knownOf(String(key));
    const problem = wrongWrites(mine, changes, whole) ?? (whole ? wrongEnd(mine, changes) : null);
    if (problem !== null) return problem;
  }
  return null;
}

/** The value that the operation sets if it takes effect; undefined if none. */
function writtenBy({ f, input, outcome, output }: Operation): string | undefined {
  if (f === "write") return String(input);
  if (f !== "cas" || (outcome === "ok" && output !== true)) return undefined;
  return String((input as readonly unknown[])[1]);
}

function wrongWrites(
  operations: readonly Operation[],
  changes: readonly ToldChange[],
  whole: boolean,
): string | null {
  const writers = new Map<string, Operation>();
  for (const operation of operations) {
    const value = writtenBy(operation);
    if (value === undefined) continue;
    writers.set(value, operation);
    const times = changes.filter((change) => change.value === value).length;
    if (times > 1) return `the write of ${value} was told ${times} times`;
    if (times === 0 && whole && operation.outcome === "ok")
      return `the acknowledged write of ${value} to ${String(operation.key)} was never told`;
    if (times === 1 && operation.outcome === "fail") return `the refused write of ${value} was told`;
  }
  let latest: Operation | undefined;
  for (const change of changes) {
    const writer = change.value === null ? undefined : writers.get(change.value);
    if (writer === undefined) continue;
    if (latest !== undefined && writer.return < latest.call)
      return `${text(change)} was told after a write that began when it was acknowledged already`;
    if (latest === undefined || writer.call > latest.call) latest = writer;
  }
  return null;
}

function wrongEnd(operations: readonly Operation[], changes: readonly ToldChange[]): string | null {
  let last: Operation | undefined;
  for (const operation of operations)
    if (operation.f === "read" && operation.outcome === "ok" && operation.call > (last?.call ?? 0))
      last = operation;
  const told = changes.at(-1)?.value ?? null;
  if (last === undefined || last.output === told) return null;
  return `the last change of ${String(last.key)} left ${String(told)}, and a read found ${String(last.output)}`;
}
