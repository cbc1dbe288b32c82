/**
 * Handles faults of a node's data directory: waits for space, has the directory healed, or reports why
 * neither helps.
 */
import type { Millis } from "../../core/replication/machine.ts";
import { type Address, DiskError } from "../../core/world.ts";
import { othersOf, type Formation } from "../cluster/formation.ts";
import type { Healing } from "../cluster/healing.ts";
import type { Identity } from "../cluster/identity.ts";
import type { StartupContext } from "../cluster/startup-context.ts";
import type { NodeOptions } from "../options.ts";
import type { NodeState } from "../running/node-state.ts";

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

export class StorageFaults {
  readonly #node: StartupContext;
  readonly #state: NodeState;
  readonly #options: NodeOptions;
  readonly #formation: Formation;
  readonly #healing: Healing;
  /** Since when storage could not be opened for lack of descriptors. */
  #shortSince: Millis | null = null;
  #isReopening = false;

  constructor(
    node: StartupContext,
    state: NodeState,
    options: NodeOptions,
    formation: Formation,
    healing: Healing,
  ) {
    this.#node = node;
    this.#state = state;
    this.#options = options;
    this.#formation = formation;
    this.#healing = healing;
  }

  /** Storage has run out of descriptors, and is about to be closed and opened anew. */
  get isReopening(): boolean {
    return this.#isReopening;
  }

  awaitRoom(cause: DiskError, again: () => void): void {
    this.#state.needsRoom = true;
    this.#node.waitingFor(`room on the disk (${cause.message})`);
    this.#node.clock.setTimer(ROOM_RETRY_MS, () => {
      this.#state.needsRoom = false;
      if (!this.#state.closing) again();
    });
  }

  onOpened(): void {
    this.#shortSince = null;
  }

  /** Log or store have stopped, or could not be opened. */
  storageFailed(error: DiskError, instance: string): void {
    // Further failures are consequences of the first. Any real damage is found again after reopening.
    if (this.#isReopening) return;
    const { storageProblem, identity } = this.#state;
    const mayPass = error.kind === "descriptors" && storageProblem === null && instance === identity.instance;
    if (!mayPass) this.failed(error, instance);
    else if (this.#node.clock.now() - (this.#shortSince ?? Infinity) < DESCRIPTORS_TIMEOUT_MS)
      this.#reopen(error);
    else {
      const advice = `no file descriptors for ${DESCRIPTORS_TIMEOUT_MS / 1000} s; raise the limit (ulimit -n)`;
      const detail = error.message.slice(error.path.length + 2);
      this.failed(new DiskError(error.kind, error.path, `${detail}: ${advice}`));
    }
  }

  /** As after a crash of the process: what was acknowledged is in the log, which is read again. */
  #reopen(error: DiskError): void {
    const state = this.#state;
    if (this.#shortSince === null)
      this.#node.logger.warn(
        { problem: error.message },
        "out of file descriptors: storage is opened anew once there are some",
      );
    this.#shortSince ??= this.#node.clock.now();
    this.#isReopening = true;
    this.#node.waitingFor("free file descriptors");
    for (const replica of state.running?.replicas.all() ?? []) replica.fail(error);
    this.#node.clock.setTimer(DESCRIPTORS_RETRY_MS, () => {
      if (state.closing) return;
      this.#node.release(() => {
        this.#isReopening = false;
        if (!state.closing) this.#formation.start(state.identity);
      });
    });
  }

  /**
   * The disk has failed permanently or holds damaged data. Every local replica stops and reports it, while
   * the node keeps forwarding requests. Damage is healed if possible. `instance`: the directory that failed,
   * which may have been abandoned since.
   */
  failed(error: DiskError, instance = this.#state.identity.instance): void {
    const state = this.#state;
    if (instance !== state.identity.instance) return;
    state.storageProblem ??= error.message;
    this.#node.logger.error({ problem: error.message }, "storage failed");
    const { running } = state;
    for (const replica of running?.replicas.all() ?? []) replica.fail(error);
    if (error.kind === "corrupt") this.#heal(error);
    else if (running === null) this.#node.onFatal(error);
    // While damage is healed or waits for an operator, a restart would change nothing.
    else if (!state.isDamaged && !state.closing) this.#options.onStorageStopped?.(error);
  }

  /** One local replica holds wrong data and has stopped. The others run until the directory is given up. */
  foundWrong(problem: DiskError): void {
    this.#state.storageProblem ??= problem.message;
    this.#heal(problem);
  }

  /** The directory is an old copy, and is closed. */
  foundRolledBack(problem: DiskError, others: readonly Address[]): void {
    this.#state.storageProblem ??= problem.message;
    this.#heal(problem, others);
  }

  /** The identity lacks the members that joined later. */
  #others(): readonly Address[] {
    const { identity, table } = this.#state;
    return othersOf({ ...identity, members: [...identity.members, ...table.catalog.nodes] }, this.#options);
  }

  #heal(damage: DiskError, others = this.#others()): void {
    const state = this.#state;
    if (state.isDamaged || state.closing) return;
    state.isDamaged = true;
    const { identity } = state;
    const refuse = (why: string): void => {
      const advice = `${damage.message.replace(/[^.]$/, "$&.")} ${why}`;
      state.storageProblem = advice;
      state.waiting = null;
      if (others.length === 0) state.unrecoverable = advice;
      if (state.running === null)
        this.#node.onFatal(new DiskError(damage.kind, damage.path, advice.slice(damage.path.length + 2)));
    };
    if (!this.#options.integrity.heal) refuse("It is left as it is, since integrity.heal is off.");
    else if (others.length === 0) refuse(identity.unreadable === undefined ? NOBODY_ELSE : NOBODY_KNOWN);
    else {
      this.#node.waitingFor("the others to say whether they have everything that is damaged here");
      const start = (empty: Identity): void => {
        state.isDamaged = false;
        state.storageProblem = null;
        this.#formation.start(empty);
      };
      this.#healing.begin(identity, damage, others, start, refuse);
    }
  }
}
