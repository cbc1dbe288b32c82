/**
 * ZooKeeper: every packet begins with its length; a request has a number (xid) and an operation, and replies come in the
 * order of the requests. Clients share connections, as ZooKeeper's own client library makes them.
 */
import { Connection, PerKey, u32 } from "./connection.mjs";
import { writesOf } from "./values.mjs";

/**
 * @import { Load } from "../generator.mjs"
 * @import { Caller, Send } from "./connection.mjs"
 */

const CREATE = 1;
const GET_DATA = 4;
const SET_DATA = 5;
const ALL_PERMISSIONS = 31;
const ANY_VERSION = -1;
const NODE_EXISTS = -110;
const SESSION_MS = 30_000;
/** Length, xid, zxid, error. */
const REPLY_HEADER_BYTES = 20;

/** @param {string} text */
const string = (text) => u32(text.length) + text;
const ZERO_64 = u32(0) + u32(0);

export class ZooKeeperConnection extends Connection {
  static sharesConnections = true;
  #xid = 0;
  /** @type {{ client: Caller, key: number }[]} */
  #clients = [];
  #first = 0;
  /** @type {(() => void) | null} */
  #greeted = null;
  #creates;
  #sets;
  #gets;

  /** @param {Partial<Load>} options */
  constructor(options) {
    super();
    const acl = u32(1) + u32(ALL_PERMISSIONS) + string("world") + string("anyone");
    this.#creates = writesOf(
      options,
      (key, value) => u32(CREATE) + string(`/${key}`) + string(value) + acl + u32(0),
    );
    this.#sets = writesOf(
      options,
      (key, value) => u32(SET_DATA) + string(`/${key}`) + string(value) + u32(ANY_VERSION),
    );
    this.#gets = new PerKey((key) => `${u32(GET_DATA) + string(`/${key}`)}\0`);
  }

  /**
   * Opens a session: protocol version, last zxid seen, timeout, session id, password, not read-only.
   * @override
   * @param {() => void} done
   */
  greet(done) {
    const greeting = `${u32(0) + ZERO_64 + u32(SESSION_MS) + ZERO_64 + string("\0".repeat(16))}\0`;
    this.put(string(greeting));
    this.flush();
    this.#greeted = done;
  }

  /** @type {Send} */
  request(client, kind, keys) {
    const made = { fill: this.#creates, upsert: this.#creates, write: this.#sets, read: this.#gets }[kind];
    for (const key of keys) {
      this.put(string(u32(++this.#xid) + made.get(key)));
      this.#clients.push({ client, key });
    }
  }

  /**
   * @override
   * @param {Buffer} data
   */
  take(data) {
    let at = 0;
    while (data.length - at >= 4) {
      const end = at + 4 + data.readUInt32BE(at);
      if (end > data.length) break;
      if (this.#greeted !== null) {
        this.#greeted();
        this.#greeted = null;
      } else {
        const error = data.readInt32BE(at + REPLY_HEADER_BYTES - 4);
        const { client, key } = this.#next();
        // ZooKeeper has no request that creates or overwrites.
        if (error === NODE_EXISTS) this.request(client, "write", [key]);
        else {
          if (error !== 0) this.fail(`error ${error}`);
          this.onAnswer(client, 1, error === 0 ? 0 : 1);
        }
      }
      at = end;
    }
    return at;
  }

  #next() {
    const client = this.#clients[this.#first++];
    // Moving what is left costs little when half is gone.
    if (this.#first > 1024 && this.#first * 2 > this.#clients.length) {
      this.#clients = this.#clients.slice(this.#first);
      this.#first = 0;
    }
    return client;
  }
}
