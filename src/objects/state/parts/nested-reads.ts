/** A read set that includes those of the computed methods which its run has called, without copying them. */
export abstract class NestedReads {
  #included: Set<this> | null = null;

  protected abstract get ownSize(): number;

  /** The number of reads, with the included ones. */
  get size(): number {
    return this.all().reduce((sum, each) => sum + each.ownSize, 0);
  }

  include(other: this): void {
    (this.#included ??= new Set()).add(other);
  }

  /** This set and the included ones, each once, however many paths lead to it. */
  protected all(): this[] {
    if (this.#included === null) return [this];
    const all = new Set([this]);
    for (const each of all) for (const included of each.#included ?? []) all.add(included);
    return [...all];
  }
}
