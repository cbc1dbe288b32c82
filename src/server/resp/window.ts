/**
 * Limits a client's in-flight commands, so that their replies fit its share of memory: a thousand pipelined
 * GETs of a megabyte each are launched only as fast as the client reads the replies. A burst of slow commands
 * is launched only as fast as the shards answer, so that it waits here, where no timeout runs and no other
 * client waits behind it. They wait in `CommandOrder`.
 */

/** The assumed reply size until one has been seen. */
const FIRST_GUESS = 128 * 1024;
/** How fast the guess comes down after large replies. */
const DECAY = 0.9;

/** A client may have as many commands in flight as are answered in this time, and at least the minimum. */
const TARGET_MS = 1000;
const MIN_COMMANDS = 256;
/** A few quick commands say little about the many that may follow. */
const MAX_GROWTH = 16;

interface Launch {
  /** Set by the window: the commands in flight when this one was launched, itself included. */
  position: number;
  run(): void;
}

/** The commands in flight of all clients of a node. At the limit, each client may still have one. */
export interface Load {
  underWay: number;
  readonly limit: number;
}

export class Window {
  readonly #maxBytes: number;
  /** Bytes of replies that were not taken by the client yet. */
  readonly #unsent: () => number;
  readonly #load: Load;
  #underWay = 0;
  #maxCommands = MIN_COMMANDS;
  /** Set until all waiting commands are launched. */
  #isStalled = false;
  #typicalReply = FIRST_GUESS;

  constructor(maxBytes: number, unsent: () => number, load: Load) {
    this.#load = load;
    this.#maxBytes = maxBytes;
    this.#unsent = unsent;
  }

  /** How many replies of the usual size fit in the client's share of memory. */
  get room(): number {
    return (this.#maxBytes - this.#unsent()) / this.#typicalReply;
  }

  launch(command: Launch): void {
    command.position = ++this.#underWay;
    this.#load.underWay++;
    command.run();
  }

  /**
   * A shard has not answered in time. The waiting commands then time out together, rather than one window
   * after another.
   */
  stalled(): void {
    this.#isStalled = true;
  }

  answered({ position }: Launch, replyBytes: number, tookMs: number): void {
    this.#underWay--;
    this.#load.underWay--;
    this.#maxCommands = Math.max(MIN_COMMANDS, position * Math.min(MAX_GROWTH, TARGET_MS / tookMs));
    this.#typicalReply = Math.max(replyBytes, this.#typicalReply * DECAY);
  }

  /** No command waits any more. */
  drained(): void {
    this.#isStalled = false;
  }

  /** A launched command will never be answered. */
  abandoned(): void {
    this.#underWay--;
    this.#load.underWay--;
  }

  get isOpen(): boolean {
    const unsent = this.#unsent();
    if (unsent >= this.#maxBytes) return false;
    // Always allow one command in flight, however large its reply.
    if (this.#underWay === 0) return true;
    if (unsent + (this.#underWay + 1) * this.#typicalReply > this.#maxBytes) return false;
    return this.#isStalled || (this.#underWay < this.#maxCommands && this.#load.underWay < this.#load.limit);
  }
}
