/**
 * A gateway runs the calls of a replicated class itself, so it checks their signatures as an owner does
 * (../classes/releases/SPEC.md).
 */
import { isRecent, type Published } from "../../api/objects/published.ts";
import type { Definition } from "../classes/definition.ts";
import { droppedInputs, ignoredIn } from "../classes/releases/dropped-inputs.ts";

/** For so long, calls with the same ignored inputs pass without another look. */
const HARMLESS_MS = 1_000;

export class ArgumentCheck {
  readonly #definition: Definition;
  readonly #published: () => Promise<Published[]>;
  readonly #startedAt: () => number;
  /** By entry. A reset of the keyspace erases what was published, and a call may come before it is back. */
  readonly #seen = new Map<string, Published>();
  #harmless = { keys: new Set<string>(), until: -Infinity };

  constructor(definition: Definition, published: () => Promise<Published[]>, startedAt: () => number) {
    this.#definition = definition;
    this.#published = published;
    this.#startedAt = startedAt;
  }

  /** Rejects with `incompatible` if the class would ignore what another release takes. `now` is the cluster's time. */
  async check(method: string, args: string, signature: string | undefined, now: number): Promise<void> {
    const [definition, call] = [this.#definition, { method, args, signature }];
    const ignored = ignoredIn(definition, call, definition.release);
    if (ignored.length === 0) return;
    if (now >= this.#harmless.until) this.#harmless = { keys: new Set(), until: now + HARMLESS_MS };
    const [key, { keys }] = [`${method} ${signature} ${ignored.join()}`, this.#harmless];
    if (keys.has(key)) return;
    const published = await this.#published();
    for (const [entry, each] of this.#seen) if (!isRecent(each, now)) this.#seen.delete(entry);
    for (const each of published) this.#seen.set(each.entry, each);
    const all = [...this.#seen.values()];
    // Gateways have no leases. One that has published since this one started is taken to run.
    const running = all.flatMap(({ entry, last }) => (last > this.#startedAt() ? entry : []));
    const { error } = droppedInputs(definition, call, definition.release, { all, running, now });
    if (error !== null) throw error;
    keys.add(key);
  }
}
