/**
 * An outline says which keyspaces a moment has, and under which ids the log has their shards. The outlines of a log
 * are a small file beside it, `ID.outlines`, with an entry for each moment that differs from the one before. A
 * shard that is not in the backup begins with a copy of its records, `ID.copy-N`, whose number is its id.
 */
import { z } from "zod";
import { damaged } from "../errors.ts";
import type { ChangeLog } from "./change-log.ts";
import { type Manifest, type Spec, specSchema } from "./manifest.ts";

export const OUTLINES_FILE = "outlines";
export const copyFile = (id: number): string => `copy-${id}`;

/** Covers a failover. A restore gives up that much of the other keyspaces, to have all of them at one instant. */
const MAX_STEP_BACK_MS = 10_000;

export const outlinedKeyspaceSchema = z.object({
  spec: specSchema,
  shards: z
    .array(z.int())
    .nullable()
    .meta({ description: "Their ids in the log. Empty: it is not followed. Null: this moment lacks it." }),
  linkedTo: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "With these keyspaces, it is restored only to a common moment." }),
  handedOver: z
    .array(z.string())
    .exactOptional()
    .meta({ description: "Its keys with the prefixes of these keyspaces are stale copies." }),
});

const outlineSchema = z.object({
  /** The last moment of the outline before it, and the first of its own. */
  after: z.int(),
  time: z.int(),
  keyspaces: z.array(outlinedKeyspaceSchema),
});

export type OutlinedKeyspace = z.infer<typeof outlinedKeyspaceSchema>;
type Outline = z.infer<typeof outlineSchema>;

export const encodeOutline = (outline: Outline): Uint8Array => Buffer.from(JSON.stringify(outline));

/** The keyspaces at the time of a backup. Its shards have their group numbers as ids. */
export const firstOutline = (
  keyspaces: readonly { readonly spec: Spec; readonly origins?: readonly { readonly group: number }[] }[],
): OutlinedKeyspace[] =>
  keyspaces.map(({ spec, origins = [] }) => ({ spec, shards: origins.map(({ group }) => group) }));

/** The latest state of a keyspace that can be restored. */
export interface KeptKeyspace extends OutlinedKeyspace {
  readonly shards: number[];
  /** The moment of that state. */
  readonly time: number;
  /** The linked keyspaces for whose sake a later state of it is passed over. */
  readonly heldBackBy: readonly string[];
}

type IsNeeded = (name: string) => boolean;

export class Outlines {
  readonly #outlines: readonly Outline[];
  readonly #copyOf: (id: number) => ChangeLog;
  /** By id: whether all that its changes build on is stored. */
  readonly #hasBase = new Map<number, boolean>();

  private constructor(outlines: readonly Outline[], copyOf: (id: number) => ChangeLog) {
    this.#outlines = outlines;
    this.#copyOf = copyOf;
    for (const { shards } of outlines[0]!.keyspaces) for (const id of shards!) this.#hasBase.set(id, true);
  }

  /** Damage after the moment `upTo` does not matter. `open`: a file beside the log. */
  static async read(manifest: Manifest, upTo: number, open: (file: string) => ChangeLog): Promise<Outlines> {
    const outlines = [{ after: -1, time: manifest.time, keyspaces: firstOutline(manifest.keyspaces) }];
    if (manifest.hasOutlines === true) {
      const file = open(OUTLINES_FILE);
      for await (const chunk of file.chunksUpTo(await file.momentUpTo(upTo)))
        outlines.push(outlineSchema.parse(JSON.parse(Buffer.from(chunk).toString())));
    }
    return new Outlines(outlines, (id) => open(copyFile(id)));
  }

  /** The keyspaces of any moment. */
  get names(): string[] {
    return [...new Set(this.#outlines.flatMap(({ keyspaces }) => keyspaces.map(({ spec }) => spec.name)))];
  }

  /** The needed keyspaces that existed at a moment, by name. Null: no state of it can be restored with the others. */
  async at(time: number, isNeeded: IsNeeded = () => true): Promise<Map<string, KeptKeyspace | null>> {
    const kept = new Map<string, KeptKeyspace | null>();
    for (const { spec } of this.#outlines[this.#indexOf(time)]!.keyspaces)
      if (isNeeded(spec.name)) kept.set(spec.name, await this.#lastKept(spec.name, time, isNeeded));
    return kept;
  }

  /** The keyspaces that had been dropped by a moment. */
  droppedBy(time: number): string[] {
    const index = this.#indexOf(time);
    const earlier = this.#outlines.slice(0, index).flatMap(({ keyspaces }) => keyspaces);
    return [...new Set(earlier.map(({ spec }) => spec.name))].filter((name) => !this.#entryOf(name, index));
  }

  /** The last moment up to `time` that has a state of all these keyspaces; null if there is none. */
  async lastWith(names: readonly string[], time: number): Promise<number | null> {
    const isNeeded = (name: string): boolean => names.includes(name);
    moments: for (const [, moment] of this.#backFrom(time)) {
      for (const name of names) if ((await this.#lastKept(name, moment, isNeeded)) === null) continue moments;
      return moment;
    }
    return null;
  }

  /**
   * The moment to restore for `time`: the last one that lacks none of the needed keyspaces. If one has been missing
   * for long, the last that has any of them.
   */
  async bestFor(isNeeded: IsNeeded, time: number): Promise<number> {
    for (const [index, moment] of this.#backFrom(time)) {
      const { keyspaces, time: since } = this.#outlines[index]!;
      const needed = keyspaces.filter(({ spec }) => isNeeded(spec.name));
      const haves = await Promise.all(needed.map((each) => this.#has(each, index)));
      if (!haves.includes(false)) return moment;
      if (time - since > MAX_STEP_BACK_MS) break;
    }
    const names = this.#outlines[this.#indexOf(time)]!.keyspaces.map(({ spec }) => spec.name);
    const latest = await Promise.all(
      names.filter(isNeeded).map((name) => this.#lastKept(name, time, () => false)),
    );
    const times = latest.flatMap((kept) => kept?.time ?? []);
    return times.length === 0 ? time : Math.max(...times);
  }

  /** The records that a shard begins with, unless it is in the backup. */
  async *copyOf(id: number): AsyncGenerator<Uint8Array> {
    const copy = this.#copyOf(id);
    yield* copy.chunksUpTo(await copy.momentUpTo(Infinity));
  }

  /** The log names each outline, so that a restore cannot miss the shards of one that is lost. */
  demand(time: number): void {
    if (!this.#outlines.some((each) => each.time === time))
      throw damaged(`the file of outlines beside the log ends before ${new Date(time).toISOString()}`);
  }

  /** Checks all copies against their checksums. */
  async verify(signal: AbortSignal): Promise<void> {
    const [first, ...later] = this.#outlines.map(({ keyspaces }) =>
      keyspaces.flatMap(({ shards }) => shards ?? []),
    );
    for (const id of new Set(later.flat())) if (!first!.includes(id)) await this.#copyOf(id).verify(signal);
  }

  #indexOf(time: number): number {
    return this.#outlines.findLastIndex(({ after }) => after < time);
  }

  /** Each outline up to a moment with its last moment, the latest first. */
  *#backFrom(time: number): Generator<readonly [index: number, moment: number]> {
    for (let index = this.#indexOf(time), moment = time; index >= 0; moment = this.#outlines[index--]!.after)
      yield [index, moment];
  }

  #entryOf(name: string, index: number): OutlinedKeyspace | undefined {
    return this.#outlines[index]!.keyspaces.find(({ spec }) => spec.name === name);
  }

  /** The keyspace in the last moment that has it, and lacks none of the needed ones that are linked to it (BK19). */
  async #lastKept(name: string, time: number, isNeeded: IsNeeded): Promise<KeptKeyspace | null> {
    const from = this.#indexOf(time);
    const { linkedTo = [] } = this.#entryOf(name, from) ?? {};
    const linked = new Set(linkedTo.filter((each) => isNeeded(each) && this.#entryOf(each, from)));
    const heldBackBy = new Set<string>();
    for (const [index, moment] of this.#backFrom(time)) {
      const entry = this.#entryOf(name, index);
      if (entry === undefined) break;
      if (!(await this.#has(entry, index))) continue;
      const lacking: string[] = [];
      for (const each of this.#outlines[index]!.keyspaces)
        if (linked.has(each.spec.name) && !(await this.#has(each, index))) lacking.push(each.spec.name);
      if (lacking.length === 0)
        return { ...entry, shards: entry.shards!, time: moment, heldBackBy: [...heldBackBy] };
      for (const each of lacking) heldBackBy.add(each);
    }
    return null;
  }

  /** Whether the moments of an outline have the keyspace. */
  async #has({ spec, shards }: OutlinedKeyspace, index: number): Promise<boolean> {
    if (shards === null) return false;
    // One that is not followed must be the one in the backup.
    if (shards.length === 0)
      return this.#outlines
        .slice(0, index)
        .every((_, at) => this.#entryOf(spec.name, at)?.shards?.length === 0);
    for (const id of shards) {
      if (!this.#hasBase.has(id)) this.#hasBase.set(id, await this.#copyOf(id).endsWithMoment());
      if (this.#hasBase.get(id) === false) return false;
    }
    return true;
  }
}
