/** The stored suspects of one object. It is advice and not state, so its writes are not fenced. */
import { crashesKey, type Suspect, type Suspects, suspects } from "../../../api/objects/crashes.ts";
import { bytesOfText } from "../../../api/objects/messages.ts";
import type { Call } from "../../../api/types/call.ts";
import * as keyCalls from "../../../api/types/key/calls.ts";
import * as stringCalls from "../../../api/types/string/calls.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Backend } from "../base/backend.ts";

/** How long a suspect is remembered after its run began, or its pause ended. */
const LIFETIME_MS = 3_600_000;
const MAX_SUSPECTS = 256;

export class CrashRecord {
  readonly suspects: Suspects;
  /** The work whose latest change is not written yet. */
  readonly unwritten = new Set<string>();
  readonly #host: Backend;
  readonly #name: string;
  #changed: Set<string> | null = null;
  #written: Promise<void> = Promise.resolve();

  static async read(host: Backend, name: string): Promise<Suspects> {
    const call = suspects();
    const [target, command] = addressed(host, name, call);
    return call.decode(await host.caller.read(target, command, { consistency: "linearizable" }));
  }

  constructor(host: Backend, name: string, stored: Suspects) {
    this.#host = host;
    this.#name = name;
    this.suspects = stored;
  }

  /** Resolves when the change is written, or has failed to be. The changes of one moment share a write. */
  set(work: string, suspect: Suspect | null): Promise<void> {
    if (suspect === null) this.suspects.delete(work);
    else this.suspects.set(work, suspect);
    this.unwritten.add(work);
    if (this.#changed === null) this.#written = this.#written.then(() => this.#write());
    (this.#changed ??= new Set()).add(work);
    return this.#written;
  }

  async #write(): Promise<void> {
    const [host, changed] = [this.#host, this.#changed!];
    this.#changed = null;
    const kept = [...this.suspects]
      .filter(([, { at }]) => at + LIFETIME_MS > host.time())
      .sort(([, a], [, b]) => b.crashes - a.crashes || b.at - a.at)
      .slice(0, MAX_SUSPECTS);
    const px = Math.ceil(Math.max(0, ...kept.map(([, { at }]) => at - host.time())) + LIFETIME_MS);
    const text = JSON.stringify(Object.fromEntries(kept));
    const call = kept.length === 0 ? keyCalls.remove() : stringCalls.set(bytesOfText(text), { px });
    try {
      // Otherwise a delayed copy of this write could undo the next, and bring a mark back.
      await host.caller.write(...addressed(host, this.#name, call), "plain", { delivery: "exactly-once" });
    } catch (error) {
      // The work runs all the same: an outage or a full keyspace must not stop it for this.
      const isFull = error instanceof KvorumError && error.code === "too-large";
      if (!isFull && !isTransient(error)) host.report(error, this.#name);
    }
    this.#forgetWritten(changed);
  }

  #forgetWritten(changed: ReadonlySet<string>): void {
    for (const work of changed) if (this.#changed?.has(work) !== true) this.unwritten.delete(work);
  }
}

function addressed({ names }: Backend, object: string, { name, rest }: Call<unknown>) {
  const key = names.inside(crashesKey(object));
  return [
    { kind: "keys", keyspace: names.keyspace, keys: [key] },
    { kind: "command", name, args: [key, ...rest] },
  ] as const;
}
