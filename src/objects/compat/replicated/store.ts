/** What an object's store does for older nodes, and for copies of release 0.3.0, whose snapshots lack the replies. */
import { snapshotKey } from "../../../api/objects/replicated.ts";
import type { Call } from "../../../api/types/call.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import * as keyCalls from "../../../api/types/key/calls.ts";
import * as streamCalls from "../../../api/types/stream/calls.ts";
import { timeOf } from "../../../api/types/stream/linked.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { closedError } from "../../../client/errors.ts";
import type { Names } from "../../../client/schema/names.ts";
import { KvorumError } from "../../../core/errors.ts";
import { SINCE } from "../../../core/versions.ts";

/** How long the client waits for a newer topology, in case its own is from before an upgrade. */
const UPGRADE_GRACE_MS = 1000;

export interface OldExtras {
  /** When a copy of release 0.3.0 last wrote. */
  readonly legacyTime: number | null;
}

export const oldKeysOf = (name: string) =>
  [`${snapshotKey(name)}/replies`, `${snapshotKey(name)}/receipts`] as const;

export class StoreCompat {
  /** A hash with the replies of the last snapshot that had any, and a stream with those since then. */
  readonly keys: readonly [replies: Uint8Array, receipts: Uint8Array];
  readonly #driver: ClientDriver;

  constructor(driver: ClientDriver, names: Names, name: string) {
    this.#driver = driver;
    const [replies, receipts] = oldKeysOf(name);
    this.keys = [names.inside(replies), names.inside(receipts)];
  }

  get takesPairs(): boolean {
    return this.#clusterVersion >= SINCE.linkedAppends;
  }

  get canMakeRoom(): boolean {
    return this.#clusterVersion >= SINCE.makingRoom;
  }

  get #clusterVersion(): number {
    return this.#driver.topology?.clusterVersion ?? 0;
  }

  /** An older node takes an unknown command for a broken connection, and ends all requests on it. */
  get canAppend(): boolean {
    return this.#clusterVersion >= SINCE.appendAfter;
  }

  async awaitUpgrade(): Promise<void> {
    const driver = this.#driver;
    for (const end = driver.clock.now() + UPGRADE_GRACE_MS; !this.canAppend;) {
      if (driver.closed) throw closedError();
      if (driver.clock.now() >= end)
        throw new KvorumError("upgrade-pending", "Replicated objects need all nodes upgraded.");
      driver.transport.refresh();
      await driver.sleep(UPGRADE_GRACE_MS / 10);
    }
  }

  /** The writes that go with a snapshot which ends with `entry`. */
  copyReplies(fields: Parameters<typeof hashCalls.set>[0], entry: string): [Uint8Array, Call<unknown>][] {
    const [replies, receipts] = this.keys;
    return [
      [replies, keyCalls.remove()],
      [replies, hashCalls.set(fields)],
      [receipts, streamCalls.removeBefore(timeOf(entry))],
    ];
  }
}
