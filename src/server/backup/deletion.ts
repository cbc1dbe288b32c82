/** Deletes the objects that match patterns, while their names are closed as for a restore (SPEC.md, "Deleting objects"). */
import { randomUUID } from "node:crypto";
import { REPLICATED_PREFIX } from "../../api/objects/replicated.ts";
import { SERVED_PREFIX, SERVERS_KEY, SIGNATURES_KEY } from "../../api/objects/served.ts";
import { beginningOf, compileGlob } from "../../data/engine/arguments/glob.ts";
import { isOfDeletion, overlaps, ownersOf } from "../../node/catalog/restoring.ts";
import type { ClosedKeys } from "../../node/catalog/state.ts";
import { type Supervision, withRetries } from "./attempts.ts";
import type { RestoreEndpoint, Selection } from "./endpoint.ts";
import { BackupError, RestoreStopped } from "./errors.ts";
import { sha256 } from "./repository/manifest.ts";
import { keyPrefixOf, typed } from "./selection.ts";

/** Longer than the 30 s for which a method's call of another object is repeated by default. */
export const DEFAULT_WAIT_MS = 35_000;

/** The objects of one keyspace that one pattern selects. Patterns and names are binary strings. */
export interface Matching {
  readonly keyspace: string;
  readonly pattern: string;
  /** Begins all their names. */
  readonly start: string;
}

const WAYS = [REPLICATED_PREFIX, SERVED_PREFIX];

/** A pattern's two parts are matched apart, so that `*:acme/*` spares an object that is named `other/1:acme/1`. */
export function matchingIn(keyspaces: readonly string[], pattern: string): Matching[] {
  const colon = pattern.indexOf(":");
  const names = pattern.slice(colon + 1);
  return keyspaces
    .filter(compileGlob(pattern.slice(0, colon)))
    .map((keyspace) => ({ keyspace, pattern: `${keyspace}:${names}`, start: beginningOf(names).literal }));
}

/** The prefixes leave out all keys that are not of objects. */
const keysOf = ({ keyspace, pattern, start }: Matching): Selection[] =>
  WAYS.map((way) => ({ keyspace, prefix: keyPrefixOf(keyspace) + way + start, match: [pattern] }));

export class Deletion {
  /** After `check`: in the keyspaces that have objects or servers. */
  matching: readonly Matching[] = [];
  /** After `check`: the keyspaces in which an earlier run of this deletion has left the names closed. */
  continued: readonly string[] = [];
  readonly #endpoint: RestoreEndpoint;
  readonly #supervision: Supervision;
  readonly #patterns: readonly string[];
  readonly #command: string;
  #earlierRuns: readonly ClosedKeys[] = [];

  constructor(endpoint: RestoreEndpoint, patterns: readonly string[], supervision: Supervision) {
    this.#endpoint = endpoint;
    this.#supervision = supervision;
    this.#patterns = [...new Set(patterns)].sort();
    this.#command = sha256(JSON.stringify(["delete", ...this.#patterns]));
  }

  /** Writes nothing. `keyspaces`: all that can have objects. */
  async check(keyspaces: readonly string[]): Promise<void> {
    const closed = await this.#withRetries(() => this.#endpoint.unfinished());
    this.#earlierRuns = closed.filter(({ owner }) => owner?.command === this.#command);
    this.continued = [...new Set(this.#earlierRuns.map(({ keyspace }) => keyspace))];
    const all = this.#patterns.flatMap((pattern) => matchingIn(keyspaces, pattern));
    const used = new Set(this.continued);
    for (const keyspace of new Set(all.map((each) => each.keyspace)))
      if (await this.#isOfObjects(keyspace)) used.add(keyspace);
    this.matching = all.filter(({ keyspace }) => used.has(keyspace));
    const keys = this.matching.flatMap(keysOf);
    const other = closed.find(
      (each) => !this.#earlierRuns.includes(each) && keys.some((own) => overlaps(own, each)),
    );
    if (other !== undefined)
      throw new BackupError(
        `${isOfDeletion(other) ? `the deletion of '${typed(other.match![0]!)}'` : `a restore of ${other.keyspace}`} is unfinished; nothing was deleted`,
        `Wait for it, or repeat its command, or give it up: kvorum keyspace reopen ${other.keyspace}`,
      );
  }

  /** Also true before its first object, which a message may be about to create. Closing others would fail their scans. */
  async #isOfObjects(keyspace: string): Promise<boolean> {
    for (const start of [SERVERS_KEY, SIGNATURES_KEY, ...WAYS]) {
      const prefix = keyPrefixOf(keyspace) + start;
      if ((await this.#withRetries(() => this.#endpoint.inspect(keyspace, prefix))).hasKeys) return true;
    }
    return false;
  }

  /** `untilCallsEnd`: waits for the timeouts of what the deleted objects had begun, which would create them anew. */
  async run(untilCallsEnd: () => Promise<void>): Promise<void> {
    const selections = this.matching.flatMap(keysOf);
    if (selections.length === 0) return;
    const now = Date.now();
    const owner = { id: randomUUID(), command: this.#command, backup: "", time: now, startedAt: now };
    const keys = selections.map((each) => ({ ...each, owner }));
    const claims = keys.map((each) => ({
      ...each,
      isClearing: true as const,
      succeeds: ownersOf(this.#earlierRuns.filter((closed) => overlaps(each, closed))),
    }));
    await this.#withRetries(() => this.#endpoint.close(claims));
    for (const [keyspace, objects] of Map.groupBy(selections, (each) => each.keyspace)) {
      this.#supervision.onProgress(`unloading the objects of ${keyspace}`);
      await this.#withRetries(() => this.#endpoint.recall({ keyspace, objects }));
    }
    let done = 0;
    for (const selection of selections)
      for (let next: Selection | null = selection; next !== null;) {
        this.#supervision.onProgress(`deleting from ${selection.keyspace}`, { done, unit: "key" });
        const request: Selection = next;
        const { removed, isDone, cursor } = await this.#withRetries(() => this.#endpoint.clear(request));
        done += removed;
        next = isDone ? null : { ...request, ...(cursor && { cursor }) };
      }
    await untilCallsEnd();
    await this.#withRetries(() => this.#endpoint.open(keys));
  }

  async #withRetries<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await withRetries(this.#supervision, work);
    } catch (error) {
      if (!(error instanceof RestoreStopped)) throw error;
      throw new BackupError(
        "this deletion was stopped: another command has taken its objects over, or they were reopened or dropped",
        "`kvorum status` shows whether names are still closed.",
      );
    }
  }
}
