/**
 * Recent slow commands, for SLOWLOG. Arguments are truncated as in Redis, so an entry takes about 4 KiB at
 * most.
 */
import type { Args } from "../../../data/engine/contract.ts";

export interface SlowCommand {
  readonly id: number;
  /** Seconds since 1970. */
  readonly time: number;
  readonly microseconds: number;
  readonly words: readonly Uint8Array[];
  readonly client: string;
  readonly clientName: string;
}

const MAX_WORDS = 32;
const MAX_BYTES = 128;
/** On a busy node every command is slow, so old entries are evicted in batches of this size. */
const MAX_EXTRA_ENTRIES = 128;
const encoder = new TextEncoder();
const REDACTED = encoder.encode("(redacted)");

/**
 * Arguments pin their read buffer, so they are copied, but only after this delay, by which a busy node has
 * evicted most entries.
 */
const COPY_AFTER_MS = 200;

interface Client {
  readonly peer: string;
  readonly name: string;
  readonly isUpperCase: boolean;
}

interface Noted extends Omit<SlowCommand, "words" | "time"> {
  readonly name: string;
  readonly isUpperCase: boolean;
  readonly args: Args;
}

export class Slowlog {
  /** Microseconds; commands that took longer are remembered. Negative: none. */
  threshold = 10_000;
  #limit = 128;
  #entries: SlowCommand[] = [];
  #noted: Noted[] = [];
  #nextId = 0;

  get limit(): number {
    return this.#limit;
  }

  set limit(limit: number) {
    this.#copy();
    this.#limit = limit;
    this.#trim(this.#entries);
  }

  get length(): number {
    return Math.min(this.#entries.length + this.#noted.length, this.#limit);
  }

  /** The newest first. */
  latest(count: number): readonly SlowCommand[] {
    this.#copy();
    return this.#entries.slice(Math.max(0, this.length - count)).toReversed();
  }

  clear(): void {
    this.#entries = [];
    this.#noted = [];
  }

  /** Secrets are left out. */
  add(name: string, args: Args, microseconds: number, client: Client): void {
    if (this.#limit === 0) return;
    const noted = this.#noted.push({
      id: this.#nextId++,
      microseconds: Math.round(microseconds),
      name,
      isUpperCase: client.isUpperCase,
      args,
      client: client.peer,
      clientName: client.name,
    });
    if (noted === 1) setTimeout(() => this.#copy(), COPY_AFTER_MS).unref();
    else if (noted > this.#limit + MAX_EXTRA_ENTRIES) this.#trim(this.#noted);
  }

  #copy(): void {
    const time = Math.floor(Date.now() / 1000);
    this.#trim(this.#noted);
    for (const { id, microseconds, name, isUpperCase, args, client, clientName } of this.#noted) {
      const words = wordsOf(isUpperCase ? name.toUpperCase() : name, args);
      this.#entries.push({ id, time, microseconds, words, client, clientName });
    }
    this.#noted = [];
    this.#trim(this.#entries);
  }

  #trim(entries: unknown[]): void {
    entries.splice(0, entries.length - this.#limit);
  }
}

function wordsOf(name: string, args: Args): readonly Uint8Array[] {
  const words = [...wordsOfName(name)];
  const lower = name.toLowerCase();
  if (lower === "auth" || lower === "hello") return [...words, ...args.map(() => REDACTED)];
  const shown = words.length + args.length > MAX_WORDS ? MAX_WORDS - 1 - words.length : args.length;
  for (let i = 0; i < shown; i++) words.push(shortened(args[i]!));
  if (shown < args.length) words.push(encoder.encode(`... (${args.length - shown} more arguments)`));
  return words;
}

/** Command names, in upper and in lower case. */
const namesSeen = new Map<string, readonly Uint8Array[]>();

function wordsOfName(name: string): readonly Uint8Array[] {
  let words = namesSeen.get(name);
  if (words === undefined) {
    words = name.split("|").map((part) => encoder.encode(part));
    namesSeen.set(name, words);
  }
  return words;
}

/** A copy with memory of its own: an argument is a view of all that was read with it, and a small Buffer of a pool. */
function shortened(arg: Uint8Array): Uint8Array {
  if (arg.length <= MAX_BYTES) return new Uint8Array(arg);
  const rest = encoder.encode(`... (${arg.length - MAX_BYTES} more bytes)`);
  return new Uint8Array(Buffer.concat([arg.subarray(0, MAX_BYTES), rest]));
}
