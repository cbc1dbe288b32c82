/**
 * Orders the commands of one connection.
 *
 * A pipelining client expects Redis semantics: each command sees the effects of those before it. Waiting for
 * every reply would cost a replication round per command, so a command waits only if it could observe the
 * difference:
 *
 * - Reads run concurrently, and so do writes. A node preserves the order of one connection's writes to a
 *   shard, so a write waits only for earlier writes to start.
 * - A read waits for earlier writes of its keys, and a write for earlier reads of its keys (a lease read
 *   could otherwise be reordered with either).
 * - An exclusive operation (a transaction that also reads) waits for, and blocks, everything on its keys.
 * - A script is a write with unknown keys: it runs concurrently with writes, and is a barrier to everything
 *   else.
 * - A barrier (a command over the whole store, such as DBSIZE, or a cross-shard transaction) waits for, and
 *   blocks, everything.
 * - Reliable publications wait for their majority together, and are a barrier to everything else.
 *
 * Waiting is FIFO per key. An operation requests all its keys at once, so there is no deadlock. Keys are not
 * tracked while all in-flight operations are of one kind.
 *
 * As in Redis, when a write fails, those pipelined behind it may still succeed.
 */

export type Access = "read" | "write" | "exclusive" | "barrier" | "publish";

export abstract class PipelinedCommand {
  abstract readonly access: Access;
  /** Binary strings; not asked for while all operations under way are of one kind. Unused for a barrier. */
  abstract keys(): readonly string[];
  /** Runs the operation, which must eventually call `CommandOrder.finished`. Called once. */
  abstract start(): void;

  /** A write that may touch keys which it does not name. */
  isScript = false;

  /** Owned by `CommandOrder`: links in the list of unfinished operations, and the keys still awaited. */
  before: PipelinedCommand | null = null;
  next: PipelinedCommand | null = null;
  waitingFor = 0;
  held: readonly string[] | null = null;
}

/** A barrier that does nothing. */
class Fence extends PipelinedCommand {
  readonly access = "barrier";
  readonly #order: CommandOrder;

  constructor(order: CommandOrder) {
    super();
    this.#order = order;
  }

  keys(): readonly string[] {
    return [];
  }

  start(): void {
    this.#order.finished(this);
  }
}

class KeyWaiters {
  access: Access;
  /** How many operations hold the key, all of this access. */
  holders = 0;
  /** Holders still waiting for another key. Nothing may overtake them, not even compatible operations. */
  unstarted = 0;
  #waiting: PipelinedCommand[] = [];
  #head = 0;

  constructor(access: Access) {
    this.access = access;
  }

  get empty(): boolean {
    return this.holders === 0 && this.#head === this.#waiting.length;
  }

  /** Whether an operation may hold the key, if nothing else waits for it. */
  admits(access: Access): boolean {
    if (this.holders === 0) return true;
    return this.access === access && access !== "exclusive" && this.unstarted === 0;
  }

  hold(access: Access): void {
    this.access = access;
    this.holders++;
    this.unstarted++;
  }

  wait(operation: PipelinedCommand): void {
    this.#waiting.push(operation);
  }

  peek(): PipelinedCommand | undefined {
    return this.#waiting[this.#head];
  }

  shift(): void {
    this.#head++;
    if (this.#head > 64 && this.#head * 2 > this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#head);
      this.#head = 0;
    }
  }
}

export class CommandOrder {
  /** Unfinished operations in order, as a linked list. Those behind a barrier are in `#behind` instead. */
  #first: PipelinedCommand | null = null;
  #last: PipelinedCommand | null = null;
  #unfinished = 0;
  #unfinishedScripts = 0;
  /** The access kind of all unfinished operations, while keys are not tracked. */
  #access: Access = "read";
  #tracking = false;
  readonly #keys = new Map<string, KeyWaiters>();

  /** An operation that could not start yet, and all that came after it. */
  #behind: PipelinedCommand[] = [];
  #behindHead = 0;
  #barrierRuns = false;

  /** May start now; run in a loop, so that operations that finish at once do not nest. */
  #ready: PipelinedCommand[] = [];
  #running = false;
  #stopped = false;

  submit(operation: PipelinedCommand): void {
    if (this.#stopped) return;
    if (this.#barrierRuns || this.#behindHead < this.#behind.length) this.#behind.push(operation);
    else this.#admit(operation);
    this.#run();
  }

  /** While a barrier runs: the operation that has so many others between itself and the barrier. */
  behindBarrier(others: number): PipelinedCommand | undefined {
    return this.#behind[this.#behindHead + others];
  }

  /** Later operations wait for all earlier ones. */
  fence(): void {
    if (!(this.#behind.at(-1) instanceof Fence)) this.submit(new Fence(this));
  }

  finished(operation: PipelinedCommand): void {
    if (operation.access === "barrier") this.#barrierRuns = false;
    this.#unlink(operation);
    if (operation.held !== null) this.#release(operation.held);
    operation.held = null;
    if (this.#unfinished === 0) this.#tracking = false;
    this.#run();
  }

  /** Discards waiting operations, because the client is gone. */
  stop(): void {
    this.#stopped = true;
    this.#behind = [];
    this.#behindHead = 0;
    this.#ready = [];
  }

  #run(): void {
    if (this.#running || (this.#ready.length === 0 && this.#behindHead === this.#behind.length)) return;
    this.#running = true;
    try {
      for (;;) {
        const ready = this.#ready;
        if (ready.length > 0) {
          this.#ready = [];
          for (const operation of ready) if (!this.#stopped) operation.start();
          continue;
        }
        const head = this.#behind[this.#behindHead];
        if (head === undefined || this.#barrierRuns) return;
        if (this.#staysBehind(head)) return;
        if (++this.#behindHead === this.#behind.length) {
          this.#behind = [];
          this.#behindHead = 0;
        }
        this.#admit(head);
      }
    } finally {
      this.#running = false;
    }
  }

  #staysBehind({ access, isScript }: PipelinedCommand): boolean {
    if (this.#unfinished === 0) return false;
    if (access === "publish" || this.#access === "publish") return access !== this.#access;
    if (access !== "write") return access === "barrier" || this.#unfinishedScripts > 0;
    return isScript && (this.#tracking || this.#access !== "write");
  }

  #admit(operation: PipelinedCommand): void {
    const { access } = operation;
    if (this.#staysBehind(operation)) {
      this.#behind.push(operation);
      return;
    }
    if (access === "barrier") {
      this.#barrierRuns = true;
    } else if (this.#unfinished === 0) {
      this.#access = access;
    } else if (!this.#tracking && (access !== this.#access || access === "exclusive")) {
      this.#track();
    }
    this.#link(operation);
    if (!this.#tracking) this.#startNow(operation);
    else if (this.#claim(operation)) this.#start([operation]);
  }

  /** Fast path: most commands wait for nothing and need no list. */
  #startNow(operation: PipelinedCommand): void {
    if (this.#running) {
      this.#ready.push(operation);
      return;
    }
    this.#running = true;
    try {
      operation.start();
    } finally {
      this.#running = false;
    }
  }

  /** Starts tracking keys once operations of two kinds meet. In-flight operations acquire theirs. */
  #track(): void {
    this.#tracking = true;
    for (let operation = this.#first; operation !== null; operation = operation.next) {
      const keys = distinct(operation.keys());
      operation.held = keys;
      for (const key of keys) this.#queueOf(key, operation.access).holders++;
    }
  }

  /** Requests all keys at once. Returns true if all were granted. */
  #claim(operation: PipelinedCommand): boolean {
    const keys = distinct(operation.keys());
    operation.held = keys;
    for (const key of keys) {
      const queue = this.#queueOf(key, operation.access);
      if (queue.peek() === undefined && queue.admits(operation.access)) {
        queue.hold(operation.access);
      } else {
        queue.wait(operation);
        operation.waitingFor++;
      }
    }
    return operation.waitingFor === 0;
  }

  #queueOf(key: string, access: Access): KeyWaiters {
    let queue = this.#keys.get(key);
    if (queue === undefined) {
      queue = new KeyWaiters(access);
      this.#keys.set(key, queue);
    }
    return queue;
  }

  /**
   * Starts operations that hold all their keys. Compatible ones that this unblocks are appended to the list.
   */
  #start(starting: PipelinedCommand[]): void {
    for (const operation of starting) {
      this.#ready.push(operation);
      for (const key of operation.held!) {
        const queue = this.#keys.get(key)!;
        queue.unstarted--;
        grant(queue, starting);
      }
    }
  }

  #release(keys: readonly string[]): void {
    const starting: PipelinedCommand[] = [];
    for (const key of keys) {
      const queue = this.#keys.get(key)!;
      queue.holders--;
      if (queue.empty) this.#keys.delete(key);
      else grant(queue, starting);
    }
    this.#start(starting);
  }

  #link(operation: PipelinedCommand): void {
    operation.before = this.#last;
    if (this.#last === null) this.#first = operation;
    else this.#last.next = operation;
    this.#last = operation;
    this.#unfinished++;
    if (operation.isScript) this.#unfinishedScripts++;
  }

  #unlink(operation: PipelinedCommand): void {
    if (operation.before === null) this.#first = operation.next;
    else operation.before.next = operation.next;
    if (operation.next === null) this.#last = operation.before;
    else operation.next.before = operation.before;
    operation.before = null;
    operation.next = null;
    this.#unfinished--;
    if (operation.isScript) this.#unfinishedScripts--;
  }
}

const distinct = (keys: readonly string[]): readonly string[] =>
  keys.length > 1 ? [...new Set(keys)] : keys;

/** Grants the key to the next waiters, and adds those that now hold all their keys to `starting`. */
function grant(queue: KeyWaiters, starting: PipelinedCommand[]): void {
  for (let next = queue.peek(); next !== undefined && queue.admits(next.access); next = queue.peek()) {
    queue.shift();
    queue.hold(next.access);
    if (--next.waitingFor === 0) starting.push(next);
  }
}
