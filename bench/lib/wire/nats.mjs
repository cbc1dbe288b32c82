/**
 * NATS JetStream: a message published to a subject of a stream, with a subject for the answer, is answered once a majority of
 * the stream's replicas has it. The stream keeps the last message of each subject, as a bucket of keys and values does.
 * Reads are direct gets, which any replica answers. Clients share connections, as NATS' client libraries make them.
 */
import { Connection, PerKey } from "./connection.mjs";
import { writesOf } from "./values.mjs";

/**
 * @import { Load } from "../generator.mjs"
 * @import { Caller, Send } from "./connection.mjs"
 */

const STREAM = "bench";
const CRLF = "\r\n";
const CR = 13;
const SPACE = 32;
/** What tells `{"stream":…}` from `{"error":…}`. */
const FIRST_LETTER = 2;
const S = 115;

const STREAM_OF_THREE = {
  name: STREAM,
  subjects: [`${STREAM}.>`],
  num_replicas: 3,
  storage: "file",
  retention: "limits",
  discard: "old",
  max_msgs_per_subject: 1,
  allow_direct: true,
};

export class NatsConnection extends Connection {
  static sharesConnections = true;
  /** @type {Caller[]} */
  #clients = [];
  /** @type {Map<Caller, number>} */
  #numbers = new Map();
  /** @type {(() => void) | null} */
  #greeted = null;
  /** @type {((text: string) => void) | null} */
  #reply = null;
  #payloads;
  #size;
  #subjects = new PerKey((key) => `PUB ${STREAM}.${key} `);
  #gets = new PerKey((key) => `PUB $JS.API.DIRECT.GET.${STREAM}.${STREAM}.${key} `);
  #inbox = `_INBOX.${process.pid}x${Math.random().toString(36).slice(2)}`;

  /** @param {Partial<Load>} options */
  constructor(options) {
    super();
    this.#size = options.value?.length ?? 0;
    this.#payloads = writesOf(options, (_key, value) => ` ${value.length}${CRLF}${value}${CRLF}`);
  }

  /**
   * @override
   * @param {() => void} done
   */
  greet(done) {
    this.put(`CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}${CRLF}`);
    this.put(`SUB ${this.#inbox}.* 1${CRLF}PING${CRLF}`);
    this.flush();
    this.#greeted = done;
  }

  /**
   * Creates the stream; it may be there already.
   * @override
   */
  async setUp() {
    const config = JSON.stringify(STREAM_OF_THREE);
    /** @type {Promise<string>} */
    const answer = new Promise((done) => {
      this.#reply = done;
    });
    this.put(
      `PUB $JS.API.STREAM.CREATE.${STREAM} ${this.#inbox}.setup ${config.length}${CRLF}${config}${CRLF}`,
    );
    this.flush();
    const text = await answer;
    this.#reply = null;
    if (!text.startsWith("{")) throw new Error(text);
    const { error } = JSON.parse(text);
    if (error !== undefined) throw new Error(error.description);
  }

  /** @type {Send} */
  request(client, kind, keys) {
    let number = this.#numbers.get(client);
    if (number === undefined) {
      number = this.#clients.push(client) - 1;
      this.#numbers.set(client, number);
    }
    const to = `${this.#inbox}.${number}`;
    for (const key of keys) {
      if (kind === "read") this.put(`${this.#gets.get(key) + to} 0${CRLF}${CRLF}`);
      else this.put(this.#subjects.get(key) + to + this.#payloads.get(key));
    }
  }

  /**
   * @override
   * @param {Buffer} data
   */
  take(data) {
    let at = 0;
    while (at < data.length) {
      const end = data.indexOf(CR, at);
      if (end < 0 || end + 2 > data.length) break;
      const line = data.toString("latin1", at, end);
      if (line.startsWith("MSG ") || line.startsWith("HMSG ")) {
        const words = line.split(" ");
        const size = Number(words[words.length - 1]);
        const next = end + 2 + size + 2;
        if (next > data.length) break;
        this.#message(words[1], line[0] === "H", data, end + 2, size);
        at = next;
        continue;
      }
      if (line === "PING") this.put(`PONG${CRLF}`);
      else if (line === "PONG") this.#greeted?.();
      else if (line.startsWith("-ERR")) throw new Error(line);
      at = end + 2;
    }
    return at;
  }

  /** @type {(subject: string, hasHeaders: boolean, data: Buffer, at: number, size: number) => void} */
  #message(subject, hasHeaders, data, at, size) {
    if (this.#reply !== null) {
      this.#reply(data.toString("latin1", at, at + size));
      return;
    }
    const client = this.#clients[Number(subject.slice(subject.lastIndexOf(".") + 1))];
    // A value comes with headers that begin with a bare version; a version with a number behind it is a refusal.
    const ok = hasHeaders
      ? data[at + "NATS/1.0".length] !== SPACE && size > this.#size
      : data[at + FIRST_LETTER] === S;
    if (!ok) this.fail(data.toString("latin1", at, at + Math.min(size, 200)));
    this.onAnswer(client, 1, ok ? 0 : 1);
  }
}
