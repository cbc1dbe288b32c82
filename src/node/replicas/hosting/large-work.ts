/**
 * Lets only one entry, or one read, at a time hold much of a node's memory. Each script has a limit, but the scripts of
 * many shards run in turns, and together they could exhaust the heap again at every replay of their logs.
 */
interface Worker {
  readonly isStopped: boolean;
}

export const LARGE_WORK_POLL_MS = 10;

export class LargeWork {
  /** In the order of their first request. The first one is admitted. */
  readonly #works = new Map<object, Worker>();

  /** To be asked until it answers true. */
  admits(work: object, worker: Worker): boolean {
    this.#works.set(work, worker);
    for (const [first, { isStopped }] of this.#works) {
      if (!isStopped) return first === work;
      this.#works.delete(first);
    }
    return false;
  }

  finished(work: object): void {
    this.#works.delete(work);
  }
}
