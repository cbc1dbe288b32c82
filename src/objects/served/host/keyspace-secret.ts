/** What the servers of a keyspace know and no visitor does. It seeds `context().random()` (../SPEC.md). */
import { textOf } from "../../../api/objects/messages.ts";
import { PULSES_KEY, SECRET_FIELD } from "../../../api/objects/served.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { read, write } from "../../classes/releases/published.ts";
import type { Backend } from "../base/backend.ts";
import { uniqueId } from "../unique-id.ts";

export class KeyspaceSecret {
  value: string;
  /** The cluster's time at which it was drawn. */
  since = -Infinity;
  readonly #backend: Backend;

  constructor(backend: Backend) {
    const { driver } = backend.caller;
    this.#backend = backend;
    this.value = driver.random.secret?.() ?? uniqueId(driver);
  }

  /**
   * Takes the stored secret, and stores its own if there is none. Rejects only with a transient error, since a server
   * has to start in a full keyspace too.
   */
  async share(): Promise<void> {
    const backend = this.#backend;
    try {
      let stored = await read(backend, hashCalls.get(SECRET_FIELD), PULSES_KEY);
      if (stored === null) {
        const own = JSON.stringify([this.value, backend.time()]);
        await write(backend, hashCalls.add(SECRET_FIELD, own), PULSES_KEY);
        stored = await read(backend, hashCalls.get(SECRET_FIELD), PULSES_KEY);
      }
      if (stored !== null) [this.value, this.since] = JSON.parse(textOf(stored)) as [string, number];
    } catch (error) {
      if (isTransient(error)) throw error;
      backend.report(error);
    }
  }
}
