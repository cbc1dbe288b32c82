/**
 * Wraps Node's own HTTP parser (llhttp, strict), without the streams and header maps that `node:http` builds
 * for each message, which cost more than all else that a proxy does. The export is undocumented, so only this
 * file depends on it.
 */
import { createRequire } from "node:module";

export const MAX_HEAD_BYTES = 32 * 1024;

export interface Head {
  /** HTTP/1.1, rather than 1.0. */
  readonly modern: boolean;
  /** Names and values in turn, a character for each byte. */
  readonly fields: readonly string[];
  /** A request's method; empty if it is not an HTTP/1 method. */
  readonly method: string;
  readonly target: string;
  /** A response's status code. */
  readonly status: number;
  readonly reason: string;
  readonly upgrade: boolean;
  readonly keepAlive: boolean;
}

/**
 * What follows a head. `none`: no body, whatever the head says, as after HEAD. `tunnel`: no more HTTP. A
 * positive number: a body of this Content-Length, delivered as views of the input, where llhttp would copy.
 */
export type Sequel = "body" | "none" | "tunnel" | number;

export interface MessageListener {
  onHead(head: Head): Sequel;
  /** Without chunk framing. */
  onBody(bytes: Buffer): void;
  onEnd(trailers: readonly string[]): void;
}

interface Native {
  [callback: number]: unknown;
  initialize(kind: number, resource: object, maxHeadBytes: number, leniency: number): void;
  execute(bytes: Uint8Array): number | Error;
  finish(): Error | undefined;
  close(): void;
}

type Kind = "REQUEST" | "RESPONSE";
type Callback = "kOnMessageBegin" | "kOnHeaders" | "kOnHeadersComplete" | "kOnBody" | "kOnMessageComplete";

const { HTTPParser, methods } = createRequire(import.meta.url)("node:_http_common") as {
  readonly HTTPParser: (new () => Native) & Readonly<Record<Kind | Callback, number>>;
  readonly methods: readonly string[];
};

/** By llhttp's numbers, in which those of other protocols stand before QUERY. */
const METHODS: Readonly<Record<number, string>> = { ...methods.slice(0, 34), 46: "QUERY" };
const SEQUELS = { body: 0, none: 1, tunnel: 2 } as const;
const NO_FIELDS: readonly string[] = [];

export class MessageParser {
  readonly #native = new HTTPParser();
  readonly #kind: Kind;
  readonly #listener: MessageListener;
  /** Trailers, and long heads, come in parts. */
  #fields = NO_FIELDS;
  #target = "";
  #sequel: Sequel = "body";
  #isInMessage = false;

  constructor(kind: Kind, listener: MessageListener) {
    const native = this.#native;
    this.#kind = kind;
    this.#listener = listener;
    this.#reset();
    native[HTTPParser.kOnMessageBegin] = (): void => void (this.#isInMessage = true);
    native[HTTPParser.kOnHeaders] = (fields: string[], target: string): void => {
      this.#fields = this.#fields.concat(fields);
      this.#target += target;
    };
    native[HTTPParser.kOnHeadersComplete] = (
      major: number,
      minor: number,
      fields = this.#fields,
      method = 0,
      target = this.#target,
      status = 0,
      reason = "",
      upgrade = false,
      keepAlive = false,
    ): number => {
      this.#fields = NO_FIELDS;
      this.#target = "";
      const name = major === 1 ? (METHODS[method] ?? "") : "";
      const head = { modern: minor > 0, fields, method: name, target, status, reason, upgrade, keepAlive };
      this.#sequel = listener.onHead(head);
      return SEQUELS[typeof this.#sequel === "number" ? "tunnel" : this.#sequel];
    };
    native[HTTPParser.kOnBody] = (bytes: Buffer): void => listener.onBody(bytes);
    native[HTTPParser.kOnMessageComplete] = (): void => {
      if (typeof this.#sequel === "number") return;
      const trailers = this.#fields;
      this.#fields = NO_FIELDS;
      this.#isInMessage = false;
      listener.onEnd(trailers);
    };
  }

  get isBetweenMessages(): boolean {
    return !this.#isInMessage;
  }

  /** Returns null if all input was HTTP, or the bytes that belong to a tunnel. */
  read(chunk: Uint8Array): Uint8Array | Error | null {
    let rest = chunk;
    while (this.#sequel !== "tunnel") {
      const used =
        typeof this.#sequel === "number" ? this.#count(rest, this.#sequel) : this.#native.execute(rest);
      if (typeof used !== "number") return used;
      if (used === rest.length) return null;
      // llhttp stops after an upgrade, even a declined one, and reports no errors in such a message.
      if (used <= 0 || used > rest.length || (this.#isInMessage && this.#sequel === "body"))
        return new Error("Parse Error");
      rest = rest.subarray(used);
    }
    return rest;
  }

  /** The peer has ended its stream, which ends a response without a length. */
  finish(): void {
    if (this.#sequel === "body") this.#native.finish();
  }

  /** Must not be called from a parser callback. */
  close(): void {
    this.#native.close();
  }

  #reset(): void {
    this.#native.initialize(HTTPParser[this.#kind], {}, MAX_HEAD_BYTES, 0);
    this.#sequel = "body";
    this.#isInMessage = false;
  }

  #count(bytes: Uint8Array, left: number): number {
    const used = Math.min(left, bytes.length);
    this.#sequel = left - used;
    this.#listener.onBody(Buffer.from(bytes.buffer, bytes.byteOffset, used));
    if (used === left) {
      this.#reset();
      this.#listener.onEnd(NO_FIELDS);
    }
    return used;
  }
}
