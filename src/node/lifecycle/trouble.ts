/**
 * Handles faults of a node's data directory: waits for space, has the directory healed, or reports why
 * neither helps.
 */
import type { Millis } from "../../core/machine.ts";
import { type Clock, type Logger, DiskError } from "../../core/world.ts";
import type { Replica } from "../replication/replica.ts";
import type { Identity } from "../cluster/identity.ts";
import { othersOf } from "../cluster/formation.ts";
import type { Healing } from "../cluster/healing.ts";
import type { NodeOptions } from "../options.ts";

const ROOM_RETRY_MS = 1000;

const DESCRIPTORS_RETRY_MS = 1000;
/** A shortage that lasts longer is probably a leak, which only a new process ends. */
const DESCRIPTORS_TIMEOUT_MS = 30_000;

const NOBODY_ELSE =
  "No other node has this data: restore the directory from a backup, or start with an empty one to go on without it.";

/** The member list is in the file that cannot be read. */
const NOBODY_KNOWN =
  "If its cluster has other nodes, start it with join and the address of one. " +
  "If not, restore the directory from a backup, or start with an empty one to go on without it.";

export interface TroubleHost {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly options: NodeOptions;
  readonly healing: Healing;
  identity(): Identity;
  /** Null: the directory is not open. */
  replicas(): Iterable<Replica> | null;
  isClosing(): boolean;
  /** Null: the node waits for nothing that will ever come. */
  waitFor(reason: string | null): void;
  /** Joins again with a directory that is empty now. */
  startAnew(empty: Identity): void;
  /** Closes log and store, if they are open. */
  closeStorage(done: () => void): void;
  openStorage(): void;
  /** The directory's contents are unusable: the node will never be ready. */
  onFatal(error: Error): void;
}

export class Trouble {
  readonly #host: TroubleHost;
  #problem: string | null = null;
  #isDamaged = false;
  #lost: string | null = null;
  #needsRoom = false;
  /** Since when storage could not be opened for lack of descriptors. */
  #shortSince: Millis | null = null;
  /** Storage has run out of descriptors, and is not closed yet. */
  #isReopening = false;

  constructor(host: TroubleHost) {
    this.#host = host;
  }

  /** A description of the fault; null if none is known. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Local data is damaged, and the other nodes are being asked whether they can do without it. */
  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  /** If local data is damaged and no other node has it: the reason and the remedy. */
  get lost(): string | null {
    return this.#lost;
  }

  /** The directory cannot be opened, or written to, before the volume has room. */
  get needsRoom(): boolean {
    return this.#needsRoom;
  }

  awaitRoom(again: () => void): void {
    this.#needsRoom = true;
    this.#host.waitFor("room on the disk");
    this.#host.clock.setTimer(ROOM_RETRY_MS, () => {
      this.#needsRoom = false;
      if (!this.#host.isClosing()) again();
    });
  }

  onOpened(): void {
    this.#shortSince = null;
  }

  /** Log or store have stopped, or could not be opened. */
  storageFailed(error: DiskError, instance: string): void {
    // Other parts fail in its wake. Damage that they report is found again.
    if (this.#isReopening) return;
    const host = this.#host;
    const mayPass =
      error.kind === "descriptors" && this.#problem === null && instance === host.identity().instance;
    if (!mayPass) this.failed(error, instance);
    else if (host.clock.now() - (this.#shortSince ?? Infinity) < DESCRIPTORS_TIMEOUT_MS) this.#reopen(error);
    else {
      const advice = `no file descriptors for ${DESCRIPTORS_TIMEOUT_MS / 1000} s; raise the limit (ulimit -n)`;
      const detail = error.message.slice(error.path.length + 2);
      this.failed(new DiskError(error.kind, error.path, `${detail}: ${advice}`));
    }
  }

  /** As after a crash of the process: what was acknowledged is in the log, which is read again. */
  #reopen(error: DiskError): void {
    const host = this.#host;
    if (this.#shortSince === null)
      host.logger.warn(
        { problem: error.message },
        "out of file descriptors: storage is opened anew once there are some",
      );
    this.#shortSince ??= host.clock.now();
    this.#isReopening = true;
    host.waitFor("free file descriptors");
    for (const replica of host.replicas() ?? []) replica.fail(error);
    host.clock.setTimer(DESCRIPTORS_RETRY_MS, () => {
      if (host.isClosing()) return;
      host.closeStorage(() => {
        this.#isReopening = false;
        if (!host.isClosing()) host.openStorage();
      });
    });
  }

  /** Storage is about to be closed and opened anew. */
  get isReopening(): boolean {
    return this.#isReopening;
  }

  /**
   * The disk has failed permanently or holds damaged data. Every local replica stops and reports it, while
   * the node keeps forwarding requests. Damage is healed if possible. `instance`: the directory that failed,
   * which may have been abandoned since.
   */
  failed(error: DiskError, instance = this.#host.identity().instance): void {
    if (instance !== this.#host.identity().instance) return;
    this.#problem ??= error.message;
    this.#host.logger.error({ problem: error.message }, "storage failed");
    const replicas = this.#host.replicas();
    for (const replica of replicas ?? []) replica.fail(error);
    if (error.kind === "corrupt") this.#heal(error);
    else if (replicas === null) this.#host.onFatal(error);
    // While damage is healed or waits for an operator, a restart would change nothing.
    else if (!this.#isDamaged && !this.#host.isClosing()) this.#host.options.onStorageStopped?.(error);
  }

  /** One replica here is wrong, and has stopped: the others go on until the directory is given up. */
  foundWrong(problem: DiskError): void {
    this.#problem ??= problem.message;
    this.#heal(problem);
  }

  #heal(damage: DiskError): void {
    const host = this.#host;
    if (this.#isDamaged || host.isClosing()) return;
    this.#isDamaged = true;
    const identity = host.identity();
    const others = othersOf(identity, host.options);
    const refuse = (why: string): void => {
      const advice = `${damage.message.replace(/[^.]$/, "$&.")} ${why}`;
      this.#problem = advice;
      host.waitFor(null);
      if (others.length === 0) this.#lost = advice;
      if (host.replicas() === null)
        host.onFatal(new DiskError(damage.kind, damage.path, advice.slice(damage.path.length + 2)));
    };
    if (!host.options.integrity.heal) refuse("It is left as it is, since integrity.heal is off.");
    else if (others.length === 0) refuse(identity.unreadable === undefined ? NOBODY_ELSE : NOBODY_KNOWN);
    else {
      host.waitFor("the others to say whether they have everything that is damaged here");
      const start = (empty: Identity): void => {
        this.#isDamaged = false;
        this.#problem = null;
        host.startAnew(empty);
      };
      host.healing.begin(identity, damage, others, start, refuse);
    }
  }
}
