/**
 * Finds dead servers as 0.3.0 does, while a server or the nodes are of that release. Each server counts up its
 * field of one hash, and ends the lease of a server whose count stands still while its own writes are answered
 * promptly. The field also says for how long it may stand still.
 *
 * Otherwise a server writes its field only once, so that a server of 0.3.0 which comes after its death still
 * ends its lease.
 */
import { textOf } from "../../../api/objects/messages.ts";
import { isRelayed, PULSES_KEY } from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { arrayOf } from "../../../api/types/replies.ts";
import { accepted } from "../../../client/calls/replies.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Reply } from "../../../core/reply.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Backend } from "../../served/base/backend.ts";
import { hasRelay } from "./old-nodes.ts";

/** The least silence that counts. */
const SUSPECT_AFTER_MS = 500;
/** What a server needs to notice one of 0.3.0, and to begin counting. */
const NOTICE_MS = 3000;
/** The pulses that a server must miss. */
const BEATS = 4;
/** After an outage or a change of leader, clients find their way back to the shard up to this far apart. */
const RECOVERY_MS = 2000;

interface Seen {
  readonly count: string;
  /** How many of this server's pulses have found the count unchanged. */
  readonly missed: number;
  /** The count has not changed since an outage. */
  readonly isRecovering: boolean;
}

interface PulseListener {
  /** For how long this server may be silent. */
  timeout(): Millis;
  onBeat(): void;
  onError(error: unknown): void;
}

export class PulseDetector {
  readonly #backend: Backend;
  readonly #key: Uint8Array;
  readonly #listener: PulseListener;
  #seen = new Map<string, Seen>();
  #leader: NodeId | null = null;
  #hasFailed = false;
  #count = 0;
  #hasOldServers = false;
  #isResting = false;
  #timer: TimerHandle | null = null;
  #stopped = false;

  constructor(backend: Backend, listener: PulseListener) {
    this.#backend = backend;
    this.#key = backend.names.inside(PULSES_KEY);
    this.#listener = listener;
  }

  /** Called regularly with the names of the other servers. Returns those that nodes can watch. */
  follow(servers: readonly string[]): string[] {
    this.#hasOldServers = !servers.every(isRelayed);
    if (this.#isResting && this.#isNeeded && !this.#stopped) this.start();
    return servers.filter(isRelayed);
  }

  get #isNeeded(): boolean {
    return this.#hasOldServers || !hasRelay(this.#backend.caller.driver);
  }

  start(): void {
    this.#isResting = false;
    void this.#beat();
  }

  /** The next node or server to notice removes the field. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  async #beat(): Promise<void> {
    const { clock } = this.#backend.caller.driver;
    const sentAt = clock.now();
    const all = hashCalls.getAll();
    const isLast = !this.#isNeeded;
    const count = `${++this.#count} ${Math.ceil(this.#listener.timeout()) + (isLast ? NOTICE_MS : 0)}`;
    try {
      const replies = await this.#write([hashCalls.set([[this.#backend.server, count]]), all]);
      const took = clock.now() - sentAt;
      const wasOutage = this.#hasNewLeader() || this.#hasFailed || took > SUSPECT_AFTER_MS;
      this.#hasFailed = false;
      // A slow answer says that the cluster or this process is in trouble, and nothing about the others.
      const isPrompt = !wasOutage && took <= SUSPECT_AFTER_MS / 2;
      if (!this.#stopped) this.#judge(all.decode(replies[1]!), isPrompt, wasOutage);
      if (!hasRelay(this.#backend.caller.driver)) this.#listener.onBeat();
    } catch (error) {
      this.#hasFailed = true;
      // A full keyspace refuses it. Without the field, a server of 0.3.0 waits for the lease to run out.
      if (!isLast) this.#fail(error);
    }
    this.#isResting = isLast;
    if (this.#stopped || isLast) return;
    const period = SUSPECT_AFTER_MS / BEATS;
    this.#timer = clock.setTimer(
      Math.max(period / 2, sentAt + period - clock.now()),
      () => void this.#beat(),
    );
  }

  #hasNewLeader(): boolean {
    const { driver } = this.#backend.caller;
    const group = driver.groupOfKey(this.#key);
    const before = this.#leader;
    this.#leader = (group === null ? null : driver.leaderOf(group)) ?? before;
    return before !== null && before !== this.#leader;
  }

  #judge(
    counts: readonly (readonly [Uint8Array, Uint8Array])[],
    isPrompt: boolean,
    wasOutage: boolean,
  ): void {
    const before = this.#seen;
    this.#seen = new Map();
    for (const [server, count] of counts.map((pair) => pair.map(textOf) as [string, string])) {
      if (isRelayed(server) && hasRelay(this.#backend.caller.driver)) continue;
      const known = before.get(server);
      const isStill = known?.count === count;
      const missed = isStill && isPrompt ? known.missed + 1 : 0;
      const isRecovering = wasOutage || (isStill && known.isRecovering);
      const itsOwn = Number(count.split(" ")[1]) || 0;
      const allowed = Math.max(SUSPECT_AFTER_MS, itsOwn) + (isRecovering ? RECOVERY_MS : 0);
      if ((missed * SUSPECT_AFTER_MS) / BEATS < allowed)
        this.#seen.set(server, { count, missed, isRecovering });
      else this.#evict(server).catch((error: unknown) => this.#fail(error));
    }
  }

  async #evict(server: string): Promise<void> {
    const { directory } = this.#backend;
    const dead = (await directory.ask(directoryCalls.info())).servers.find(({ name }) => name === server);
    if (dead !== undefined) await directory.ask(directoryCalls.leave(dead.lease));
    await this.#write([hashCalls.remove([server])]);
  }

  async #write(commands: readonly Call<unknown>[]): Promise<readonly Reply[]> {
    const { caller, names } = this.#backend;
    const calls = commands.map(({ name, rest }) => ({ name, args: [this.#key, ...rest] }));
    const reply = await caller.write(
      { kind: "keys", keyspace: names.keyspace, keys: [this.#key] },
      { kind: "transaction", watched: [], calls },
      "harmless",
    );
    return arrayOf(reply).map(accepted);
  }

  #fail(error: unknown): void {
    if (!this.#stopped && !isTransient(error)) this.#listener.onError(error);
  }
}
