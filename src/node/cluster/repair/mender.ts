/** Decides, while the replicas are paused, what each suspect's records become (SPEC.md, "Rules"). */
import type { KeyFinding } from "../../../api/admin.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import {
  elementCount,
  elementSpace,
  fieldCount,
  hasDeadlines,
  type Header,
  headerVersion,
  isCollection,
  isElementSpace,
  keySpaceOf,
  RESERVED_IDS,
  withCount,
  withFieldCount,
} from "../../../data/engine/records/header.ts";
import { NODE_REPLIES } from "../../../data/engine/state/node-sessions.ts";
import { COMMITTED, PREPARED } from "../../../data/engine/transactions/open-transactions.ts";
import type { BackgroundTask } from "../../moving/ranges/background-task.ts";
import { type Paused, PIECE_BYTES, type SelfCheck, type Steps } from "./messages.ts";
import { areEqual, type Hashes, Interrupted, type Participants } from "./participants.ts";
import { indexEntriesOf, isFlat, type Path, pathOf, splitPath } from "./records.ts";
import type { Suspect } from "./suspects.ts";

/** The meta lists the records of these spaces, so they come from the same replica. */
const LISTED_IN_META = [NODE_REPLIES, PREPARED, COMMITTED];
const MAX_DIFFERENCES = 1_000_000;

type Outcome = KeyFinding["state"];
/** Positions among the participants. */
type Replicas = ReadonlySet<number>;
type Range = Steps["range"][0];

const isElement = (path: Path): boolean => isElementSpace(splitPath(path)[0]);
const wholeSpace = (space: string): Range => ({ space, from: "" });

function oneRecord(path: Path): Range {
  const [space, id] = splitPath(path);
  return { space, from: id, to: `${id}\0` };
}

export class Mender {
  readonly #participants: Participants;
  readonly #epoch: number;
  readonly #preferred: number | null;
  /** For each key that was refused as damaged: by which replicas, and after which command number. */
  readonly #refusals = new Map<string, { readonly by: Replicas; readonly after: number }>();

  constructor(participants: Participants, checks: readonly SelfCheck[], preferred: number | null) {
    this.#participants = participants;
    this.#epoch = checks[0]!.epoch;
    this.#preferred = preferred;
    for (const [at, { refusals = [] }] of checks.entries())
      for (const { keys, after } of refusals) {
        const known = this.#refusals.get(keys) ?? { by: [], after };
        this.#refusals.set(keys, { by: new Set([...known.by, at]), after: Math.min(known.after, after) });
      }
  }

  /** Returns what `commit` takes. */
  *mendMeta(paused: readonly Paused[]): BackgroundTask<Steps["commit"][0]> {
    const metas = paused.map(({ meta }) => meta);
    const doubted = this.#refusers(metas.map(() => null));
    const source =
      this.#majority(metas, doubted) ??
      this.#tieBreaker([metas], doubted) ??
      this.#participants.members.findIndex(({ leads }) => leads);
    for (const [path, hashes] of yield* this.#differences(LISTED_IN_META.map(wholeSpace)))
      yield* this.#copy(path, hashes, source);
    // A lower number would give a new collection the id of an existing one.
    const commandNumber = Math.max(...paused.map((each) => each.commandNumber));
    return { meta: paused[source]!.meta, commandNumber };
  }

  /** Returns null if nothing is wrong with the suspect any more. */
  *mend(suspect: Suspect): BackgroundTask<Outcome | null> {
    const { key, damagedAt } = suspect;
    const { members } = this.#participants;
    const texts = key === null ? members.map(() => null) : yield* this.#participants.ask("header", () => key);
    const headers = texts.flatMap((text) => (text === null ? [] : [binaryBytes(text)]));
    const collections = headers.filter(isCollection);
    const paths = new Set([...suspect.paths, ...headers.flatMap((header) => this.#pathsOf(key!, header))]);
    const spaces = new Set([...suspect.spaces, ...collections.map(elementSpace)]);
    const ranges = [...[...paths].map(oneRecord), ...[...spaces].map(wholeSpace)];
    const found = { records: 0, fields: 0 };
    const differences = yield* this.#differences(
      ranges.filter(({ space }) => !LISTED_IN_META.includes(space)),
      (space, id) => {
        if (!spaces.has(space)) return;
        found.records++;
        if (id < RESERVED_IDS) found.fields++;
      },
    );
    // The next round checks the count of what the vote leaves.
    if (differences.size > 0) {
      const isOneCollection = spaces.size === 1 && collections.length === texts.length;
      const mayMix = isOneCollection && collections.every((each) => isFlat(each) && !hasDeadlines(each));
      const refusers = this.#refusers(texts);
      const doubted = damagedAt.size > 0 && damagedAt.size < members.length ? [damagedAt] : refusers;
      // A wrong count of fields says nothing against the value of a field that all replicas have.
      const isValue = (path: Path, hashes: Hashes): boolean =>
        mayMix && isElement(path) && !hashes.includes(null);
      const sources = [...differences].map(([path, hashes]) =>
        this.#majority(hashes, isValue(path, hashes) ? refusers : doubted),
      );
      const chosen = this.#tieBreaker([...differences.values()], doubted);
      // The others can have created the key with different versions, by a write that the chosen replica has refused.
      const hasMissedKey =
        chosen !== null &&
        texts[chosen] === null &&
        2 * headers.length > texts.length &&
        this.#participants.majority(texts) === null &&
        refusers.some((each) => each.has(chosen));
      const source = hasMissedKey ? texts.findIndex((text) => text !== null) : chosen;
      return yield* this.#settle(differences, sources, source, mayMix);
    }
    return collections[0] === undefined ? null : yield* this.#recount(suspect, collections[0], found);
  }

  /** The sets of replicas that have refused a write with which another replica may have changed or deleted this key. */
  #refusers(headers: readonly (string | null)[]): Replicas[] {
    const versions = headers.map((text) => (text === null ? Infinity : headerVersion(binaryBytes(text))));
    return [...this.#refusals.values()]
      .filter(({ by, after }) => versions.some((version, at) => !by.has(at) && version > after))
      .map(({ by }) => by);
  }

  /** Replicas that are in doubt for the same reason are no majority by themselves. */
  #majority(held: Hashes, doubted: readonly Replicas[]): number | null {
    const source = this.#participants.majority(held);
    const isConfirmed = (replicas: Replicas): boolean =>
      held.some((each, at) => each === held[source!] && !replicas.has(at));
    return source !== null && doubted.every(isConfirmed) ? source : null;
  }

  /** A replica that is not in doubt. If those differ, or there is none, it takes the operator's preference. */
  #tieBreaker(records: readonly Hashes[], doubted: readonly Replicas[]): number | null {
    const sound = [...this.#participants.members.keys()].filter(
      (at) => !doubted.some((each) => each.has(at)),
    );
    if (sound.length === 0 || sound.some((at) => at === this.#preferred)) return this.#preferred;
    const agree = records.every((hashes) => areEqual(sound.map((at) => hashes[at])));
    return agree || this.#preferred !== null ? sound[0]! : null;
  }

  /** `sources`: the majority for each record. `mayMix`: the elements make sense in any combination. */
  *#settle(
    differences: ReadonlyMap<Path, Hashes>,
    sources: readonly (number | null)[],
    preferred: number | null,
    mayMix: boolean,
  ): BackgroundTask<Outcome> {
    const isTied = sources.includes(null);
    if (isTied && preferred === null) return "undecided";
    for (const [at, [path, hashes]] of [...differences].entries()) {
      const isVoted = !isTied || (mayMix && isElement(path));
      yield* this.#copy(path, hashes, (isVoted ? sources[at] : null) ?? preferred!);
    }
    return isTied ? "preferred" : "repaired";
  }

  *#recount(
    { key, renamedAfter, hasBrokenTree }: Suspect,
    header: Header,
    { records, fields }: { readonly records: number; readonly fields: number },
  ): BackgroundTask<Outcome | null> {
    const paths = this.#pathsOf(key!, header);
    if (records === 0 || headerVersion(header) === renamedAfter) {
      for (const path of paths)
        yield* this.#participants.ask("stage", () => ({ path, offset: 0, piece: null }));
      return "removed";
    }
    if (records === elementCount(header)) return hasBrokenTree ? "damaged" : null;
    // The records of deadlines refer to each other, and must not be counted as fields.
    if (!isFlat(header) || records - fields !== elementCount(header) - fieldCount(header)) return "damaged";
    const counted = withCount(header, headerVersion(header), records);
    const piece = binaryString(hasDeadlines(header) ? withFieldCount(counted, fields) : counted);
    yield* this.#participants.ask("stage", () => ({ path: paths[0]!, offset: 0, piece }));
    return "recounted";
  }

  /** The header, and then its index entries. */
  #pathsOf(key: string, header: Header): Path[] {
    return [pathOf(keySpaceOf(this.#epoch), key), ...indexEntriesOf(key, header, this.#epoch)];
  }

  *#differences(
    ranges: readonly Range[],
    onEqual?: (space: string, id: string) => void,
  ): BackgroundTask<ReadonlyMap<Path, Hashes>> {
    const differences = new Map<Path, Hashes>();
    for (const range of ranges) {
      const fits = yield* this.#participants.walk(range, (path, hashes) => {
        if (areEqual(hashes)) onEqual?.(...splitPath(path));
        else differences.set(path, hashes);
        return differences.size <= MAX_DIFFERENCES;
      });
      if (!fits) throw new Interrupted(`one collection differs in more than ${MAX_DIFFERENCES} records`);
    }
    return differences;
  }

  /** Gives the source's record, or its absence, to the replicas that have something else. */
  *#copy(path: Path, hashes: Hashes, source: number): BackgroundTask {
    for (let offset = 0; ; offset += PIECE_BYTES) {
      const piece =
        hashes[source] === null
          ? null
          : (yield* this.#participants.ask("fetch", (at) => (at === source ? { path, offset } : undefined)))[
              source
            ]!;
      yield* this.#participants.ask("stage", (at) =>
        hashes[at] === hashes[source] ? undefined : { path, offset, piece },
      );
      if (piece?.length !== PIECE_BYTES) return;
    }
  }
}
