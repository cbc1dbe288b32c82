/**
 * Keys that are being restored are closed to clients until they are whole (src/server/backup/SPEC.md).
 *
 * - A watch whose keys are all closed gets its events once they are open, or ends with `compacted` if the restore
 *   has outgrown the history.
 * - Scans and counts fail if they may reach closed keys (`closed-listings.ts`).
 * - Keys that a script does not declare are refused only if the whole keyspace is closed.
 * - A replica that is cut off serves what it had before, where its protocol allows that.
 */
import { prefixIn } from "../../api/objects/keys.ts";
import type { NodeStatus } from "../../api/status.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { closedKeysText } from "../../core/reasons.ts";
import type { GroupId } from "../../core/ids.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { keyArg } from "../../data/engine/arguments/arguments.ts";
import type { CommandCall, CommandSpec } from "../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { declaredKeysOf } from "../../data/engine/state/scope.ts";
import { holdsWholeShard, namedKeys } from "../../data/engine/transactions/holds.ts";
import { selectorOf, stretchesOf } from "../../data/shard/backup/selection.ts";
import { type ClosedStretch, firstReached, type Reached } from "./closed-listings.ts";
import type { CatalogCommand, ClaimedKeys, RestoreCommand } from "./command-types.ts";
import { openHandovers } from "./handovers.ts";
import { contradiction, type Outcome, type Refusal } from "./refusal.ts";
import { type Catalog, type ClosedKeys, DEFAULT_KEYSPACE, keyspaceNamed } from "./state.ts";

/** The topic of an inquiry, which a node answers with its `CatalogProgress`. */
export const CATALOG_VERSION_TOPIC = "catalog-version";

/** A version of the catalog. `withdrawn`: the disk hangs, so the node leaves all requests to others. */
export type CatalogProgress = number | "withdrawn";

const MAX_CLOSED = 10_000;

/** Whether the first selection has all keys of the second. Patterns are only compared for equality. */
export const covers = ({ keyspace, prefix, match }: ClosedKeys, other: ClosedKeys): boolean =>
  keyspace === other.keyspace &&
  other.prefix.startsWith(prefix) &&
  (match === undefined || other.match?.every((pattern) => match.includes(pattern)) === true);

/** Whether the selections may have a key in common. */
export const overlaps = (one: ClosedKeys, other: ClosedKeys): boolean =>
  one.keyspace === other.keyspace &&
  (one.prefix.startsWith(other.prefix) || other.prefix.startsWith(one.prefix));

/** The ids of the runs that have closed these keys, whether or not they are stopped. */
export const ownersOf = (closed: readonly ClosedKeys[]): string[] => [
  ...new Set(closed.flatMap(({ owner }) => owner?.id ?? [])),
];

/** Whether the restore has begun with none of the keys, or removes them, and so lacks some until it ends. */
export const isIncomplete = ({ wasEmpty, replacedWith }: ClosedKeys): boolean =>
  wasEmpty === true || replacedWith !== undefined;

/** Whether `kvorum object delete --match` has closed the keys. It is a replacement without a backup. */
export const isOfDeletion = ({ owner }: ClosedKeys): boolean => owner?.backup === "";

/** Those of the keyspaces that have such keys. */
export const incompleteAmong = ({ restoring = [] }: Catalog, names: readonly string[]): string[] =>
  names.filter((name) => restoring.some((each) => each.keyspace === name && isIncomplete(each)));

/** Whether the run still has all the keys that it has closed. */
export const isRunning = (restoring: readonly ClosedKeys[], run: string): boolean =>
  restoring.some(({ owner, isStopped }) => owner?.id === run && !isStopped);

/** Begins the token of each `.restore` that a run sends, so that all nodes can refuse those of a stopped one. */
export const RUN_TOKEN = "run/";

/** A smaller run is admitted only beside a merge into keys that are in use, which goes on around it. */
const takesFrom = (keys: ClosedKeys, closed: ClosedKeys): boolean =>
  keys.owner === undefined ? overlaps(keys, closed) : covers(keys, closed);

const isOfOtherRun = ({ owner, isStopped }: ClosedKeys, run: string): boolean =>
  owner !== undefined && owner.id !== run && !isStopped;

/** What stays closed once `keys` are closed anew, opened or dropped. Runs that lose any key are stopped (B25). */
export function closedBesides(restoring: readonly ClosedKeys[], keys: readonly ClosedKeys[]): ClosedKeys[] {
  const losers = new Set(
    ownersOf(restoring.filter((closed) => keys.some((each) => takesFrom(each, closed)))),
  );
  for (const id of ownersOf(keys)) losers.delete(id);
  return restoring
    .filter((closed) => !keys.some((each) => covers(each, closed) && (!each.inUse || closed.inUse)))
    .map((closed) => {
      const { isClearing: _isClearing, ...rest } = closed;
      return losers.has(closed.owner?.id ?? "") ? { ...rest, isStopped: true } : closed;
    });
}

/** A claim holds only if the keys have the owners that its run has checked them with. */
function mayChange(restoring: readonly ClosedKeys[], run: string, keys: readonly ClaimedKeys[]): boolean {
  const isOwner = isRunning(restoring, run);
  return keys.every(({ succeeds, ...each }) => {
    if (succeeds === undefined) return isOwner;
    const others = ownersOf(restoring.filter((closed) => overlaps(each, closed))).filter((id) => id !== run);
    return others.every((id) => succeeds.includes(id)) && (isOwner || others.length === succeeds.length);
  });
}

export function changeRestoring(catalog: Catalog, { type, keys }: RestoreCommand): Outcome {
  const { restoring = [], restored = [], version } = catalog;
  const done = { detail: "the keys that are being restored", catalogVersion: version + 1 };
  const run = keys[0]?.owner?.id;
  if (run !== undefined) {
    // A command that is repeated after a lost answer, or that arrives late.
    if (type === "restore-open" && restored.some((each) => each.run === run)) return { ...done, changes: {} };
    if (restored.some((each) => each.run === run) || !mayChange(restoring, run, keys))
      return { code: "fenced", message: "The restore does not own these keys." };
  }
  const coming = openHandovers(catalog).find(
    ({ name, phase }) =>
      phase !== "settling" && keyspaceNamed(catalog, name) === undefined && wouldHide(keys, name),
  );
  if (type === "restore-close" && coming !== undefined)
    return { code: "contended", message: `The keyspace "${coming.name}" is being created: wait for that.` };
  if (type === "restore-open") {
    const isSpared = (closed: ClosedKeys): boolean => run !== undefined && isOfOtherRun(closed, run);
    const left = closedBesides(
      restoring.filter((closed) => !isSpared(closed)),
      keys,
    );
    return {
      ...done,
      changes: { restoring: [...left, ...restoring.filter(isSpared)], restored: withEnded(catalog, keys) },
    };
  }
  const others = closedBesides(restoring, keys);
  if (others.length + keys.length > MAX_CLOSED)
    return contradiction("Too many restores are unfinished (kvorum doctor).");
  return {
    ...done,
    changes: { restoring: [...others, ...keys.map(({ succeeds: _seen, ...each }) => each)] },
  };
}

function withEnded(catalog: Catalog, opened: readonly ClosedKeys[]): NonNullable<Catalog["restored"]> {
  const ends = new Map(catalog.restored?.map((each) => [each.keyspace, each]));
  for (const { keyspace, owner } of opened)
    ends.set(keyspace, { keyspace, version: catalog.version + 1, ...(owner && { run: owner.id }) });
  return catalog.keyspaces.flatMap(({ name }) => ends.get(name) ?? []);
}

/** Whether a restore of the keyspace was unfinished in any version of the catalog from `since` on. */
export const wasRestoring = (
  { restoring = [], restored = [] }: Catalog,
  name: string,
  since: number,
): boolean =>
  restoring.some(({ keyspace }) => keyspace === name) ||
  restored.some(({ keyspace, version }) => keyspace === name && version > since);

/** Whether a new keyspace, which no restore expects, would own keys that are on their way to `default`. */
const wouldHide = (restoring: readonly ClosedKeys[], name: string): boolean =>
  !isDatabase(name) &&
  restoring.every(({ keyspace }) => keyspace !== name) &&
  restoring.some(
    ({ keyspace, prefix }) =>
      keyspace === DEFAULT_KEYSPACE && (`${name}:`.startsWith(prefix) || prefix.startsWith(`${name}:`)),
  );

export function refuseWhileRestoring(catalog: Catalog, command: CatalogCommand): Refusal | null {
  if (command.type !== "keyspace-create") return null;
  const { name } = command.spec;
  if (keyspaceNamed(catalog, name) !== undefined || !wouldHide(catalog.restoring ?? [], name)) return null;
  return {
    code: "contended",
    message: `"${name}" cannot be created until the restore of "${DEFAULT_KEYSPACE}" is complete (kvorum doctor).`,
  };
}

/** Commands with keys by which restores, backups and moves do their work. */
export const isMaintenance = ({ name, housekeeping }: CommandSpec): boolean =>
  housekeeping || name === ".header" || name.startsWith(".restore") || name.startsWith(".range-");

const sentenceOf = (closed: ClosedKeys | undefined): string | null =>
  closed === undefined ? null : closedKeysText(closed.keyspace, isOfDeletion(closed));

/**
 * Why the shard must not take the operation, or null. A removal that comes late would hit restored keys, and late
 * keys would join those of another moment, or undo a client's deletion.
 */
export function whyRestoreRefuses(
  closed: ClosedShards | null,
  group: GroupId,
  operation: Operation,
): string | null {
  const name = operation.kind === "command" ? operation.spec.name : "";
  if (name === ".restore-clear")
    return namedKeys(operation).writes.every((key) => closed?.isClearing(group, key) === true)
      ? null
      : "These keys are not closed for a replacement.";
  // Only a whole keyspace has the empty key among its closed ones.
  if (name === ".restore-forget")
    return closed?.isClearing(group, "") === true ? null : "This keyspace is not closed for a replacement.";
  if (name === ".restore" || name === ".restore-hidden") {
    const token = keyArg(callsOf(operation)[0]!.args, 1);
    if (
      token.startsWith(RUN_TOKEN) &&
      closed?.mayWrite(token.slice(RUN_TOKEN.length), group, operation) !== true
    )
      return "These keys are not closed for this restore.";
  }
  return closed?.whyClosed(group, operation) ?? null;
}

interface Closure extends ClosedKeys {
  readonly selects: (key: string) => boolean;
}

export class ClosedShards {
  readonly keyspaces: readonly string[];
  readonly patterns: NonNullable<NodeStatus["restoringPatterns"]>;
  readonly #byGroup = new Map<GroupId, Closure[]>();
  readonly #stretches = new Map<GroupId, readonly ClosedStretch[]>();
  readonly #restoring: readonly ClosedKeys[];
  readonly #catalog: Catalog;

  constructor(catalog: Catalog, restoring: readonly ClosedKeys[]) {
    this.#restoring = restoring;
    this.#catalog = catalog;
    this.keyspaces = [...new Set(restoring.map(({ keyspace }) => keyspace))];
    const byPrefix = new Set(
      restoring.flatMap(({ keyspace, match }) => (match === undefined ? keyspace : [])),
    );
    this.patterns = restoring
      .filter(({ keyspace }) => !byPrefix.has(keyspace))
      .flatMap((closed) =>
        (closed.match ?? []).map((each) => ({
          keyspace: closed.keyspace,
          pattern: new TextDecoder().decode(binaryBytes(each)),
          ...(isOfDeletion(closed) && { isDeletion: true as const }),
        })),
      );
    for (const closed of restoring) {
      if (closed.inUse) continue;
      const { keyspace, prefix, match } = closed;
      const own = keyspaceNamed(catalog, keyspace);
      if (own !== undefined) this.#add(own.groups, closed);
      // The keyspace that the restore creates would take over what is written to `default` until then.
      else if (!isDatabase(keyspace))
        this.#add(keyspaceNamed(catalog, DEFAULT_KEYSPACE)?.groups ?? [], {
          keyspace,
          prefix: prefix || `${keyspace}:`,
          ...(match && { match }),
        });
    }
  }

  #add(groups: readonly GroupId[], keys: ClosedKeys): void {
    const closed = { ...keys, selects: selectorOf(keys) };
    for (const group of groups)
      if (this.#byGroup.get(group)?.push(closed) === undefined) this.#byGroup.set(group, [closed]);
  }

  /** Why the shard must not take the operation, or null. */
  whyClosed(group: GroupId, operation: Operation): string | null {
    const closed = this.#byGroup.get(group);
    if (closed === undefined || (operation.kind === "command" && isMaintenance(operation.spec))) return null;
    if (callsOf(operation).some(holdsWholeShard)) return sentenceOf(closed[0]);
    const { reads, writes } = namedKeys(operation);
    // The empty key stands for those that a script does not declare.
    const ofScripts = callsOf(operation).flatMap(({ spec, args }) =>
      spec.task === undefined ? [] : ["", ...declaredKeysOf(args).map((key) => binaryString(key))],
    );
    const keys = [...reads, ...writes, ...ofScripts];
    return sentenceOf(closed.find(({ selects }) => keys.some(selects)));
  }

  /** Undefined if no key of the shard is closed. */
  whyPartlyClosed(group: GroupId): string | undefined {
    return sentenceOf(this.#byGroup.get(group)?.[0]) ?? undefined;
  }

  /** The first closed keys that a client's command without keys may reach. */
  reachedBy(group: GroupId, call: CommandCall): Reached | undefined {
    const closed = this.#byGroup.get(group);
    if (closed === undefined) return undefined;
    if (call.spec.name === ".flush")
      return { keyspace: closed[0]!.keyspace, isDeletion: isOfDeletion(closed[0]!) };
    if (!this.#stretches.has(group)) {
      const all = closed.flatMap((each) =>
        stretchesOf(each, each.keyspace).map((stretch) => ({
          keyspace: each.keyspace,
          isDeletion: isOfDeletion(each),
          ...stretch,
        })),
      );
      this.#stretches.set(
        group,
        all.sort((a, b) => (a.from < b.from ? -1 : 1)),
      );
    }
    const isDefault = keyspaceNamed(this.#catalog, DEFAULT_KEYSPACE)?.groups.includes(group) === true;
    return firstReached(this.#stretches.get(group)!, call, (beginning) => {
      const name = prefixIn(beginning).slice(0, -1);
      return !isDefault || isDatabase(name) || keyspaceNamed(this.#catalog, name) === undefined;
    });
  }

  /** A merge waits while a smaller run fills some of its keys. */
  mayWrite(run: string, group: GroupId, operation: Operation): boolean {
    const others =
      this.#byGroup.get(group)?.filter((each) => isIncomplete(each) && isOfOtherRun(each, run)) ?? [];
    return (
      isRunning(this.#restoring, run) &&
      !others.some(({ selects }) => namedKeys(operation).writes.some(selects))
    );
  }

  isClearing(group: GroupId, key: string): boolean {
    return (
      this.#byGroup.get(group)?.some(({ selects, isClearing }) => isClearing === true && selects(key)) ??
      false
    );
  }

  /** What closes all keys of the shard that begin with `start`. */
  wholeOf(group: GroupId, start = ""): ClosedKeys | undefined {
    return this.#byGroup
      .get(group)
      ?.find(({ prefix, match }) => match === undefined && start.startsWith(prefix));
  }
}
