/** The names under which a build stores its data, and the record of those that have started (SPEC.md, DP10). */
import { fieldOf, isRunning, OUTLINE, type Published } from "../../../api/objects/published.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { parseOutline } from "../outline.ts";
import { type Keyspace, write } from "./published.ts";

/** Begins an entry that ends with its number in the order of starts. */
const STARTED = "layout=";
const MAX_LAYOUTS = 32;

export interface Layout {
  readonly version: number;
  /** Those of fields and tables, sorted. */
  readonly names: readonly string[];
  /** The keys of the option `classes`, sorted. Outlines and stored objects do not tell. */
  readonly classes?: readonly string[];
  /** The latest version whose steps were seen to change objects inside the fields, rather than only move them (DP11). */
  readonly reshaped?: number;
}

const textOfLayout = ({ version, names, classes, reshaped }: Layout): string =>
  encodeURIComponent(JSON.stringify([version, names, classes, reshaped]));

/** How a server tells the others, which find it in the directory. */
export const serverEntryOf = (layout: Layout): string => STARTED + textOfLayout(layout);

function layoutOf(text: string): Layout {
  const [version, names, classes, reshaped] = JSON.parse(decodeURIComponent(text)) as [
    number,
    string[],
    string[],
    number,
  ];
  return { version, names, classes, reshaped };
}

const hasNamesOf = (one: Layout, other: Layout): boolean =>
  one.version === other.version && JSON.stringify(one.names) === JSON.stringify(other.names);

const isSameLayout = (one: Layout, other: Layout): boolean =>
  hasNamesOf(one, other) && String(one.classes ?? other.classes) === String(other.classes ?? one.classes);

type Seen = Published & { readonly layout: Layout };

const numberOf = ({ entry }: Published): number => Number(entry.slice(STARTED.length));

export class LayoutHistory {
  /** The latest comes last. */
  readonly #starts: readonly Seen[];
  /** Servers renew these while they run, including those of Kvorum 1.4.0, which record no start. */
  readonly #outlines: readonly Seen[];

  constructor(all: readonly Published[]) {
    this.#starts = all
      .filter(({ entry }) => entry.startsWith(STARTED))
      .sort((a, b) => numberOf(a) - numberOf(b))
      .map((each) => ({ ...each, layout: layoutOf(each.content) }));
    this.#outlines = all.flatMap((each) => {
      if (!each.entry.startsWith(OUTLINE)) return [];
      const { version, members } = parseOutline(each.entry.slice(OUTLINE.length), []);
      if (members === undefined) return [];
      const fields = Object.keys(members.fields.inner ?? {}).map((step) => step.slice(1));
      const layout = { version, names: [...fields, ...members.tables.map(({ name }) => name)].sort() };
      return {
        ...each,
        layout: this.#starts.findLast((start) => hasNamesOf(start.layout, layout))?.layout ?? layout,
      };
    });
  }

  has(layout: Layout): boolean {
    return [...this.#starts, ...this.#outlines].some((each) => isSameLayout(each.layout, layout));
  }

  latestOf(version: number): Layout | undefined {
    return this.#starts.findLast(({ layout }) => layout.version === version)?.layout;
  }

  reshapedUpTo(version: number): number {
    return Math.max(
      0,
      ...this.#starts.map(({ layout: { reshaped = 0 } }) => (reshaped <= version ? reshaped : 0)),
    );
  }

  endsWith(layout: Layout): boolean {
    return this.#starts.at(-1)?.content === textOfLayout(layout);
  }

  /**
   * The layouts that a build of this version takes over from: those of the servers that are up, or else those that ran
   * last. `servers` has the entries of each that is up.
   */
  before(version: number, servers: readonly (readonly string[])[]): Layout[] {
    const isReadable = ({ layout }: Pick<Seen, "layout">): boolean => layout.version <= version;
    const [start, outlines] = [this.#starts.findLast(isReadable), this.#outlines.filter(isReadable)];
    const latest = Math.max(...outlines.map(({ last }) => last));
    const lastRun = outlines.filter((each) => isRunning(each, latest));
    const sinceStart = lastRun.filter(({ last }) => last >= (start?.first ?? 0));
    const up = servers
      .flatMap((entries) => {
        const entry = entries.find((each) => each.startsWith(STARTED));
        return entry === undefined ? lastRun : { layout: layoutOf(entry.slice(STARTED.length)) };
      })
      .filter(isReadable);
    // It is still starting, or publishes no outline, like a replicated class.
    const unseen = start !== undefined && sinceStart.length === 0 ? [start] : [];
    return [...unseen, ...(up.length > 0 ? up : sinceStart)].map(({ layout }) => layout);
  }

  /** Resolves to false if another start has been recorded since this history was read. */
  async append(keyspace: Keyspace, layout: Layout, now: number): Promise<boolean> {
    const [content, last] = [textOfLayout(layout), this.#starts.at(-1)];
    const entry = STARTED + (last === undefined ? 1 : numberOf(last) + 1);
    const add = hashCalls.add(...fieldOf({ entry, first: now, last: now, content }));
    if (!(await write(keyspace, add))) return false;
    const kept = this.#starts.filter((each) => each.content !== content).slice(1 - MAX_LAYOUTS);
    const deleted = this.#starts.filter((each) => !kept.includes(each)).map((each) => each.entry);
    if (deleted.length > 0) await write(keyspace, hashCalls.remove(deleted));
    return true;
  }
}
