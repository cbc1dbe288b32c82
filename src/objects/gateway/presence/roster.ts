/** Who is present in one room, as each gateway that has it open has told. */
import type { Present } from "../../protocol/messages.ts";

export interface Entry {
  readonly present: Present;
  /** When the page connected. Of a page that is at two gateways for a moment, the later entry is shown. */
  readonly since: number;
}

export class Roster {
  /** By gateway, then by the key of the page. */
  readonly #entries = new Map<string, Map<string, Entry>>();
  readonly #shown = new Map<string, Present>();
  /** Resolved late, so that an entry that is removed and told again keeps its place. */
  readonly #changed = new Set<string>();
  #list: readonly Present[] = [];

  gateways(): Iterable<string> {
    return this.#entries.keys();
  }

  /** Undefined unless that gateway has the room open. */
  at(gateway: string): ReadonlyMap<string, Entry> | undefined {
    return this.#entries.get(gateway);
  }

  /** Starts over with no entries of this gateway. */
  open(gateway: string): void {
    this.close(gateway);
    this.#entries.set(gateway, new Map());
  }

  close(gateway: string): void {
    for (const key of this.at(gateway)?.keys() ?? []) this.#changed.add(key);
    this.#entries.delete(gateway);
  }

  set(gateway: string, entry: Entry): void {
    if (this.#entries.get(gateway)?.set(entry.present.key, entry)) this.#changed.add(entry.present.key);
  }

  delete(gateway: string, key: string): void {
    if (this.#entries.get(gateway)?.delete(key)) this.#changed.add(key);
  }

  latest(key: string): Entry | undefined {
    let latest: Entry | undefined;
    for (const entries of this.#entries.values()) {
      const entry = entries.get(key);
      if (entry !== undefined && entry.since > (latest?.since ?? -Infinity)) latest = entry;
    }
    return latest;
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0;
  }

  list(): readonly Present[] {
    if (!this.hasChanged) return this.#list;
    for (const key of this.#changed) {
      const latest = this.latest(key);
      if (latest === undefined) this.#shown.delete(key);
      else this.#shown.set(key, latest.present);
    }
    this.#changed.clear();
    return (this.#list = [...this.#shown.values()]);
  }
}
