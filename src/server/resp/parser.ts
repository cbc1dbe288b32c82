/**
 * An incremental parser of RESP requests: arrays of bulk strings, and inline commands, as in Redis'
 * `networking.c` (RESP2 and RESP3 requests are identical). It takes chunks as the socket delivers them, split
 * at any byte.
 *
 * An argument that lies within one chunk is a view of it. One that spans chunks is gathered in a buffer of
 * its own. Every length is checked before memory is held for it.
 */
import { binaryString } from "../../core/bytes.ts";
import { Gatherer } from "../../core/encoding/gatherer.ts";
import { concat } from "../../core/encoding/pieces.ts";
import type { Failure } from "../../core/reply.ts";
import { ARGUMENT_OVERHEAD, MANY_VALUES } from "../options/heap.ts";

/** An unrecoverable framing error. `message` is sent to the client before it is disconnected. */
export class FramingError extends Error {
  override readonly name = "FramingError";
}

/** Read for every argument, since the limits may change during a connection. */
export interface ParserLimits {
  /** A longer argument is skipped, and its command answered with an error; the connection stays usable. */
  readonly maxBulkBytes: number;
  /** The same for a whole command: the sum of its arguments, plus `ARGUMENT_OVERHEAD` for each. */
  readonly maxCommandBytes: number;
}

export interface RequestHandler {
  /**
   * Receives a command. Its name is `source[nameStart, nameEnd)`, in the client's letter case; `args` holds
   * the rest, and `bytes` is its size in memory. The views remain valid.
   */
  onCommand(source: Uint8Array, nameStart: number, nameEnd: number, args: Uint8Array[], bytes: number): void;
  /** A well-formed command over a limit. It was read to its end and dropped. */
  onOversized(reason: string | Failure): void;
  /** A command with many arguments begins, which count so many bytes. Returns why it is to be dropped, or null. */
  lacksRoom?(bytes: number): Failure | null;
}

/** As in Redis 7: more is taken for garbage. What a command may take in memory is limited apart from it. */
const MAX_MULTIBULK = 2 ** 31 - 1;
const MAX_INLINE_BYTES = 64 * 1024;
/** Redis' own ceiling of proto-max-bulk-len: beyond it a length is taken for garbage. */
const MAX_SKIPPED_BULK = 512 * 1024 * 1024;
/** A sign and the digits of any length we accept, with room to spare: a longer line holds no such number. */
const MAX_HEADER_BYTES = 24;

/** Enough to read a usual large value into its final buffer. Thousands of clients may stall in the middle of one. */
const ADVANCE_BYTES = 128 * 1024;

const CR = 13;
const LF = 10;
const STAR = 42;
const MINUS = 45;
const ZERO = 48;
const DOLLAR = 36;

const INCOMPLETE = -3;
const INVALID = -2;
const NEGATIVE = -1;

/**
 * A web page can make a browser send lines of its choice to any port, after a first one that it cannot choose: that of
 * an HTTP request, whose method may be the name of a command, or the binary start of TLS or TURN. Like Redis, the parser
 * also stops at `POST` and `Host:`.
 */
// oxlint-disable-next-line no-control-regex -- TLS and TURN begin with control characters.
const OTHER_PROTOCOL = /^(?:\S+ (?:\*|\/.*|\w+:\/\/.*) HTTP\/\d\.\d$|post\b|host:|[\0-\b\x0e-\x1f])/is;

const EMPTY = new Uint8Array(0);

/** Why a command of this size, with an argument of this length, is refused; null if it is not. */
export function excessOf(limits: ParserLimits, argumentBytes: number, commandBytes: number): string | null {
  if (argumentBytes > limits.maxBulkBytes)
    return `an argument of ${argumentBytes} bytes is over the limit of ${limits.maxBulkBytes} bytes`;
  return commandBytes > limits.maxCommandBytes
    ? `the command is over the limit of ${limits.maxCommandBytes} bytes, ${ARGUMENT_OVERHEAD} for each argument included: send it in parts`
    : null;
}

export class RequestParser {
  readonly #limits: ParserLimits;
  readonly #handler: RequestHandler;

  /** Arguments of the present command still to come, its name included; 0 between two commands. */
  #remaining = 0;
  /** Null before the first argument. */
  #args: Uint8Array[] | null = null;
  #commandBytes = 0;
  /** The name, when it came in an earlier chunk. */
  #name: Uint8Array | null = null;
  /** Why the present command is skipped; null when it is not. */
  #oversized: string | Failure | null = null;

  /** Remaining bytes, including CR LF, of an argument that spans chunks; 0 if there is none. */
  #missing = 0;
  readonly #argument = new Gatherer(ADVANCE_BYTES);

  /** The start of a header line that is cut by the end of a chunk. */
  #carry: Uint8Array = EMPTY;
  #inline: Uint8Array[] = [];
  #inlineBytes = 0;

  /** Where the last number ended, behind its CR LF. */
  #after = 0;
  #stopped = false;

  constructor(limits: ParserLimits, handler: RequestHandler) {
    this.#limits = limits;
    this.#handler = handler;
  }

  /** Bytes held for a command that is not complete yet, and reserved for the arguments that it has announced. */
  get buffered(): number {
    const announced = this.#oversized === null ? this.#remaining * ARGUMENT_OVERHEAD : 0;
    const spare = this.#argument.bytes.length - this.#argument.length;
    const arrived = Math.max(0, this.#commandBytes - this.#missing);
    return announced + spare + arrived + this.#inlineBytes + this.#carry.length;
  }

  /** The bytes that are still to come of an argument that is kept. */
  get expected(): number {
    return this.#oversized === null ? this.#missing : 0;
  }

  /** See `Gatherer.room`. */
  get room(): Uint8Array | null {
    return this.#argument.room;
  }

  /** From now on everything is ignored, also the rest of the chunk being read. */
  stop(): void {
    this.#stopped = true;
    this.#args = null;
    this.#argument.finish();
    this.#inline = [];
  }

  /**
   * Consumes all of `chunk`, which the caller must not modify afterwards. Throws `FramingError`, after which
   * the parser is unusable.
   */
  feed(chunk: Uint8Array): void {
    if (this.#stopped || chunk.length === 0) return;
    try {
      let at = 0;
      if (this.#missing > 0) {
        at = this.#resumeBulk(chunk, 0);
        if (this.#missing > 0) return;
      } else if (this.#inlineBytes > 0) {
        at = this.#readInline(chunk, 0);
      } else if (this.#carry.length > 0) {
        const joined = new Uint8Array(this.#carry.length + chunk.length);
        joined.set(this.#carry);
        joined.set(chunk, this.#carry.length);
        this.#carry = EMPTY;
        this.#read(joined, 0);
        return;
      }
      this.#read(chunk, at);
    } catch (error) {
      this.stop();
      throw error;
    }
  }

  #read(chunk: Uint8Array, from: number): void {
    const end = chunk.length;
    const limits = this.#limits;
    // A view of its own costs half of what the `subarray` of a Buffer does.
    const { buffer, byteOffset: base } = chunk;
    let at = from;
    // The name of the present command: in `chunk` unless it came earlier.
    let nameStart = 0;
    let nameEnd = 0;
    let nameHere = false;

    while (at < end && !this.#stopped) {
      if (this.#remaining === 0) {
        if (chunk[at] !== STAR) {
          at = this.#readInline(chunk, at);
          continue;
        }
        const count = this.#number(chunk, at + 1, end);
        if (count === INCOMPLETE) return this.#keepHeader(chunk, at, "invalid multibulk length");
        if (count === INVALID || count > MAX_MULTIBULK) {
          throw new FramingError("Protocol error: invalid multibulk length");
        }
        at = this.#after;
        if (count <= 0) continue;
        this.#begin(count);
        nameHere = false;
        continue;
      }

      if (chunk[at] !== DOLLAR) {
        const got = String.fromCharCode(chunk[at]!);
        throw new FramingError(`Protocol error: expected '$', got '${got}'`);
      }
      const length = this.#number(chunk, at + 1, end);
      if (length === INCOMPLETE) {
        if (nameHere) this.#name = chunk.slice(nameStart, nameEnd);
        return this.#keepHeader(chunk, at, "invalid bulk length");
      }
      if (length < 0 || length > MAX_SKIPPED_BULK) {
        throw new FramingError("Protocol error: invalid bulk length");
      }
      at = this.#after;
      this.#commandBytes += length + ARGUMENT_OVERHEAD;
      const excess = excessOf(limits, length, this.#commandBytes);
      if (excess !== null) this.#oversize(excess);

      const bulkEnd = at + length;
      if (bulkEnd + 2 > end) {
        if (nameHere) this.#name = chunk.slice(nameStart, nameEnd);
        this.#missing = length + 2;
        this.#resumeBulk(chunk, at);
        return;
      }
      if (chunk[bulkEnd] !== CR || chunk[bulkEnd + 1] !== LF) throw unterminated();
      if (this.#oversized === null) {
        if (nameHere || this.#name !== null) {
          this.#add(new Uint8Array(buffer, base + at, length));
        } else {
          nameStart = at;
          nameEnd = bulkEnd;
          nameHere = true;
        }
      }
      at = bulkEnd + 2;
      if (--this.#remaining === 0) {
        if (this.#name !== null) this.#complete(this.#name, 0, this.#name.length);
        else this.#complete(chunk, nameStart, nameEnd);
        nameHere = false;
      }
    }
    if (nameHere && this.#remaining > 0) this.#name = chunk.slice(nameStart, nameEnd);
  }

  #begin(count: number): void {
    this.#remaining = count;
    this.#commandBytes = 0;
    this.#name = null;
    this.#oversized = null;
    if (count < MANY_VALUES) return;
    const bytes = count * ARGUMENT_OVERHEAD;
    this.#oversized = excessOf(this.#limits, 0, bytes) ?? this.#handler.lacksRoom?.(bytes) ?? null;
  }

  #complete(source: Uint8Array, nameStart: number, nameEnd: number): void {
    const args = this.#args ?? [];
    this.#args = null;
    const bytes = this.#commandBytes;
    const oversized = this.#oversized;
    this.#commandBytes = 0;
    this.#name = null;
    if (oversized === null) this.#handler.onCommand(source, nameStart, nameEnd, args, bytes);
    else this.#handler.onOversized(oversized);
  }

  /** An array that has grown has room for 17 elements: short commands get one of their own size. */
  #add(arg: Uint8Array): void {
    const args = this.#args;
    if (args === null) this.#args = [arg];
    else if (args.length === 1) this.#args = [args[0]!, arg];
    else args.push(arg);
  }

  /** From here to its end the present command is read and forgotten. */
  #oversize(reason: string): void {
    this.#oversized ??= reason;
    this.#args = null;
    this.#commandBytes = 0;
  }

  /** Takes a part of an argument that spans chunks. Returns the place behind it. */
  #resumeBulk(chunk: Uint8Array, from: number): number {
    const argument = this.#argument;
    const to = Math.min(chunk.length, from + this.#missing);
    // Of a skipped argument, only the CR LF is kept.
    const skipped = this.#oversized === null ? 0 : Math.max(0, this.#missing - 2);
    if (from + skipped < to) argument.add(chunk, from + skipped, argument.length + this.#missing - skipped);
    this.#missing -= to - from;
    if (this.#missing > 0) return to;

    const whole = argument.finish();
    const length = whole.length - 2;
    if (whole[length] !== CR || whole[length + 1] !== LF) throw unterminated();
    if (this.#oversized === null) {
      const bulk = whole.subarray(0, length);
      if (this.#name === null) this.#name = bulk;
      else this.#add(bulk);
    }
    if (--this.#remaining === 0) {
      const name = this.#name ?? EMPTY;
      this.#complete(name, 0, name.length);
    }
    return to;
  }

  /**
   * Parses the number before the next CR LF. `NEGATIVE` stands for any negative one. Leading zeros and signs
   * are rejected, as by Redis' `string2ll`.
   */
  #number(chunk: Uint8Array, from: number, end: number): number {
    let at = from;
    if (at >= end) return INCOMPLETE;
    let byte = chunk[at]!;
    const negative = byte === MINUS;
    if (negative) {
      if (++at >= end) return INCOMPLETE;
      byte = chunk[at]!;
    }
    const first = at;
    let value = 0;
    for (;;) {
      const digit = byte - ZERO;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
      if (++at >= end) return INCOMPLETE;
      byte = chunk[at]!;
    }
    const digits = at - first;
    if (byte !== CR || digits === 0 || digits > 15 || (chunk[first] === ZERO && digits > 1)) return INVALID;
    if (at + 1 >= end) return INCOMPLETE;
    if (chunk[at + 1] !== LF) return INVALID;
    this.#after = at + 2;
    return negative ? NEGATIVE : value;
  }

  #keepHeader(chunk: Uint8Array, at: number, complaint: string): void {
    if (chunk.length - at > MAX_HEADER_BYTES) throw new FramingError(`Protocol error: ${complaint}`);
    this.#carry = chunk.slice(at);
  }

  /**
   * Reads an inline command, as typed in telnet. Returns the offset after it, or the chunk's end if it is
   * incomplete.
   */
  #readInline(chunk: Uint8Array, at: number): number {
    const newline = chunk.indexOf(LF, at);
    const stop = newline < 0 ? chunk.length : newline;
    if (this.#inlineBytes + stop - at > MAX_INLINE_BYTES) {
      throw new FramingError("Protocol error: too big inline request");
    }
    if (stop > at) {
      this.#inline.push(chunk.subarray(at, stop));
      this.#inlineBytes += stop - at;
    }
    if (newline < 0) return stop;
    let line = concat(this.#inline);
    this.#inline = [];
    this.#inlineBytes = 0;
    if (line[line.length - 1] === CR) line = line.subarray(0, line.length - 1);
    if (OTHER_PROTOCOL.test(binaryString(line)))
      throw new FramingError(
        "Protocol error: this port is for Redis clients, and got HTTP or another protocol",
      );
    const words = splitWords(line);
    const name = words.shift();
    if (name !== undefined) {
      this.#handler.onCommand(name, 0, name.length, words, line.length + ARGUMENT_OVERHEAD * words.length);
    }
    return newline + 1;
  }
}

function unterminated(): FramingError {
  return new FramingError("Protocol error: expected CR LF after a bulk");
}

const ESCAPES: Readonly<Record<string, number>> = { n: 10, r: 13, t: 9, b: 8, a: 7 };

const isSpace = (byte: number): boolean => byte === 32 || (byte >= 9 && byte <= 13);

/**
 * Splits a line into words like Redis' `sdssplitargs`: "double quotes" with escapes, 'single quotes' with \'.
 */
function splitWords(line: Uint8Array): Uint8Array[] {
  const words: Uint8Array[] = [];
  let at = 0;
  for (;;) {
    while (at < line.length && isSpace(line[at]!)) at++;
    if (at >= line.length) return words;
    const word: number[] = [];
    let quote = 0;
    for (; ; at++) {
      if (at >= line.length) {
        if (quote !== 0) throw new FramingError("Protocol error: unbalanced quotes in request");
        break;
      }
      const byte = line[at]!;
      if (quote === 0) {
        if (isSpace(byte)) break;
        if (byte === 0x22 || byte === 0x27) quote = byte;
        else word.push(byte);
      } else if (byte === quote) {
        if (at + 1 < line.length && !isSpace(line[at + 1]!)) {
          throw new FramingError("Protocol error: unbalanced quotes in request");
        }
        quote = 0;
      } else if (byte === 0x5c && quote === 0x22 && at + 1 < line.length) {
        at += unescape(line, at + 1, word);
      } else if (byte === 0x5c && line[at + 1] === 0x27) {
        word.push(0x27);
        at++;
      } else {
        word.push(byte);
      }
    }
    words.push(Uint8Array.from(word));
  }
}

/** Decodes the escape behind a backslash into `word`; gives how many bytes it took. */
function unescape(line: Uint8Array, at: number, word: number[]): number {
  const letter = String.fromCharCode(line[at]!);
  if (letter === "x" && at + 2 < line.length) {
    const digits = String.fromCharCode(line[at + 1]!, line[at + 2]!);
    if (/^[0-9a-f]{2}$/i.test(digits)) {
      word.push(Number.parseInt(digits, 16));
      return 3;
    }
  }
  word.push(ESCAPES[letter] ?? line[at]!);
  return 1;
}
