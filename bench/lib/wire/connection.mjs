/**
 * One connection of the load generator, whatever it speaks. What the requests of one turn are goes out in one write,
 * as a string of bytes (latin1): requests are made of parts that never change, and joining strings is the cheapest
 * way to do that.
 *
 * A protocol is a subclass with `request(client, kind, keys)`, which puts a request for each of the keys (numbers), and
 * `take(data)`, which gives how many bytes of `data` were whole answers; it may keep none of them.
 */
import { connect } from "node:net";
import { present } from "../present.mjs";

/**
 * @import { Load } from "../generator.mjs"
 * @import { Socket } from "node:net"
 */

/**
 * @typedef {{ left: number, since: number, done: (failure: null) => void }} Caller One client of the generator.
 * @typedef {(client: Caller, kind: NonNullable<Load["kind"]>, keys: number[]) => void} Send
 */

const EMPTY = Buffer.alloc(0);
/** All connections read into it, one after the other. */
const BUFFER = Buffer.alloc(64 * 1024);

export class Connection {
  /** @type {Socket | undefined} */
  #socket;
  #out = "";
  #rest = EMPTY;
  /**
   * Called with (client, how many of its requests are answered, how many of those failed).
   * @type {(client: Caller, answered: number, failed: number) => void}
   */
  onAnswer = () => undefined;
  /**
   * Why the first failed request did.
   * @type {string | null}
   */
  firstError = null;

  /**
   * Called when the connection is lost.
   * @type {(error: Error) => void}
   */
  onBroken = (error) => {
    throw error;
  };

  /**
   * Resolves once the other end takes requests.
   * @param {number} port
   */
  async open(port) {
    const { onBroken } = this;
    await new Promise((done, failed) => {
      this.onBroken = failed;
      const onread = { buffer: BUFFER, callback: (/** @type {number} */ bytes) => this.#receive(bytes) };
      this.#socket = connect({ port, host: "127.0.0.1", noDelay: true, onread }, () =>
        this.greet(() => done(null)),
      );
      this.#socket.on("error", (error) => this.onBroken(error));
      this.#socket.on("close", () => this.onBroken(new Error("the connection was closed")));
    });
    this.onBroken = onBroken;
    return this;
  }

  /**
   * For protocols that begin with more than requests.
   * @param {() => void} done
   */
  greet(done) {
    done();
  }

  /**
   * Does what the store needs before its first write.
   * @param {Partial<Load>} _options
   */
  async setUp(_options) {}

  /** @type {(data: Buffer) => number} */
  take(_data) {
    throw new Error("a protocol must override take");
  }

  close() {
    this.onBroken = () => undefined;
    this.#socket?.destroy();
  }

  /** @param {string} text */
  put(text) {
    this.#out += text;
  }

  flush() {
    if (this.#out === "") return;
    present(this.#socket).write(this.#out, "latin1");
    this.#out = "";
  }

  /** @param {string} why */
  fail(why) {
    this.firstError ??= why;
  }

  /** @param {number} bytes */
  #receive(bytes) {
    const piece = BUFFER.subarray(0, bytes);
    const data = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece]);
    const taken = this.take(data);
    this.#rest = taken === data.length ? EMPTY : Buffer.from(data.subarray(taken));
    this.flush();
    return true;
  }
}

/**
 * A number of 32 bits as four characters.
 * @param {number} n
 */
export const u32 = (n) =>
  String.fromCharCode((n >>> 24) & 0xff, (n >>> 16) & 0xff, (n >>> 8) & 0xff, n & 0xff);

/** @param {number} number */
export const keyName = (number) => `k${String(number).padStart(6, "0")}`;

const KEPT_KEYS = 1000;

/** Requests that `make(name)` makes for the key of a number, each of them once. */
export class PerKey {
  /** @type {string[]} */
  #made = [];
  #make;
  /** @param {(key: string) => string} make */
  constructor(make) {
    this.#make = make;
  }
  /** @param {number} number */
  get(number) {
    // Among many keys, few come twice in a short run: keeping them costs more than making them.
    return number < KEPT_KEYS ? (this.#made[number] ??= this.#fresh(number)) : this.#fresh(number);
  }
  /** @param {number} number */
  #fresh(number) {
    return this.#make(keyName(number));
  }
}
