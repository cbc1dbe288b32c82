/**
 * Redis and Kvorum. With `wait`, WAIT follows what is written at once, and nothing of that counts before it is
 * answered.
 */
import { ReplyParser } from "../../../dist/cli/shared/resp/reply-parser.js";
import { Failure } from "../../../dist/core/reply.js";
import { Connection, PerKey } from "./connection.mjs";
import { writesOf } from "./values.mjs";

/**
 * @import { Load } from "../generator.mjs"
 * @import { Caller, Send } from "./connection.mjs"
 */

/** @param {string} text */
const bulk = (text) => `$${text.length}\r\n${text}\r\n`;
/** @param {string[]} words */
const command = (...words) => `*${words.length}\r\n${words.map(bulk).join("")}`;

export class RespConnection extends Connection {
  static sharesConnections = false;
  #replies = new ReplyParser();
  #failed = 0;
  /**
   * The clients that wait, in order, and how many replies each still needs.
   * @type {{ client: Caller, asked: number, together: boolean, left: number }[]}
   */
  #waiting = [];
  #wait;
  #sets;
  #gets;

  /**
   * `prefix`: of all keys, such as the name of a keyspace.
   * @param {Partial<Load>} options
   */
  constructor({ wait = 0, prefix = "", ...values }) {
    super();
    this.#wait = wait > 0 ? command("WAIT", String(wait), "0") : "";
    this.#sets = writesOf(values, (key, value) => command("SET", prefix + key, value));
    this.#gets = new PerKey((key) => command("GET", prefix + key));
  }

  /**
   * Until so many replicas follow.
   * @override
   * @param {Partial<Load>} options
   */
  async setUp({ replicas = 0 }) {
    if (replicas === 0) return;
    await new Promise((done) => {
      this.onAnswer = done;
      this.put(command("SET", "ready", "1") + command("WAIT", String(replicas), "0"));
      this.#expect({ left: 1, since: 0, done }, 1, true);
      this.flush();
    });
  }

  /** @type {Send} */
  request(client, kind, keys) {
    const made = kind === "read" ? this.#gets : this.#sets;
    for (const key of keys) this.put(made.get(key));
    const waits = this.#wait !== "" && kind !== "read";
    if (waits) this.put(this.#wait);
    this.#expect(client, keys.length, waits);
  }

  /**
   * `together`: one more reply follows, and nothing counts before it.
   * @type {(client: Caller, asked: number, together: boolean) => void}
   */
  #expect(client, asked, together) {
    this.#waiting.push({ client, asked, together, left: together ? asked + 1 : asked });
  }

  /**
   * @override
   * @param {Buffer} data
   */
  take(data) {
    let found = 0;
    this.#replies.push(data);
    for (let reply; (reply = this.#replies.next()) !== undefined; found++) {
      // A load reads only keys that it has written.
      if (reply !== null && !(reply instanceof Failure)) continue;
      this.#failed++;
      this.fail(reply?.message ?? "a key has no value");
    }
    while (found > 0) {
      const first = this.#waiting[0];
      const taken = Math.min(found, first.left);
      found -= taken;
      first.left -= taken;
      if (first.left === 0) this.#waiting.shift();
      else if (first.together) break;
      const failed = this.#failed;
      this.#failed = 0;
      this.onAnswer(first.client, first.together ? first.asked : taken, failed);
    }
    return data.length;
  }
}
