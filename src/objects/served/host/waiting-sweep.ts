/**
 * Finds the entries in the index of waiting objects that no longer hold, as a failed commit leaves them. Unlike those
 * of timers, they never become due. The object's owner removes such an entry (../schedule/SPEC.md, SW2).
 */
import { servedProgress } from "../../../api/objects/served.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { Inventory } from "../caller/inventory.ts";
import { event, type ObjectHost } from "../owner/tasks.ts";
import type { DueEntry } from "../schedule/due-index.ts";

/** One page of the index is checked each minute. */
const TICKS_PER_PAGE = 240;

export class WaitingSweep {
  readonly #host: ObjectHost;
  readonly #onError: (error: unknown) => void;
  #pages: AsyncGenerator<readonly DueEntry[], void, undefined> | null = null;
  #ticks = 0;

  constructor(host: ObjectHost, onError: (error: unknown) => void) {
    this.#host = host;
    this.#onError = onError;
  }

  /** Called four times a second. */
  tick(): void {
    if (++this.#ticks % TICKS_PER_PAGE !== 0) return;
    this.#checkPage().catch((error: unknown) => (isTransient(error) ? undefined : this.#onError(error)));
  }

  async #checkPage(): Promise<void> {
    const host = this.#host;
    const inventory = new Inventory(host.caller, host.names);
    const page =
      (await this.#pages?.next())?.value ??
      (await (this.#pages = host.dueIndex.due("waiting", host.time())).next()).value;
    for (const { object, id } of page ?? []) {
      const progress = await inventory.read(object, servedProgress());
      if (progress?.waiting?.id !== id)
        host.take(object, { kind: "due", slot: null, ...event(id, host.time()) });
    }
  }
}
