/** The CLI's connection to a node's RESP listener. Replies arrive in command order. */
import type { Socket } from "node:net";
import type { NodeStatus } from "../../../api/status.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress } from "../../../server/options/notation.ts";
import { CliError, codeOf, EXIT, messageOf } from "../failure.ts";
import { errorOfReply } from "../resp/reply-error.ts";
import { ReplyParser } from "../resp/reply-parser.ts";
import { openSocket, timedOut, whyUnreachable, NotReady } from "./endpoint-probe.ts";
import { type Remote, remote } from "./login.ts";

const CONNECT_TIMEOUT_MS = 3_000;
/** For the first answer; a password takes a while to verify. */
const GREETING_TIMEOUT_MS = 5_000;
/** A healthy node answers sooner, as its own request timeout is shorter. A paused one does not. */
const REPLY_TIMEOUT_MS = 30_000;

/** A string stands for bytes, one for each character. */
export type Words = readonly (Uint8Array | string | number)[];

export interface RespConnection {
  readonly address: Address;
  /** False once the connection is gone; then `call` fails at once. */
  readonly open: boolean;
  /** Rejects with a `CliError` if the connection is lost before the reply. Error replies resolve normally. */
  call(args: readonly Uint8Array[]): Promise<Reply>;
  /** The same for a pipeline. */
  callAll(commands: readonly Words[]): Promise<Reply[]>;
  /** For subscribers: what `take` answers true to is a message, and no reply to a command. */
  listen(take: (reply: Reply) => boolean): void;
  close(): void;
}

/**
 * Connects and logs in. Nothing is sent until the server has shown that it speaks RESP, so a failure means
 * that nothing was done. Rejects with the cause, or with a `CliError` if the login is refused, as another
 * node would refuse it too.
 */
export async function openConnection(
  address: Address,
  replyTimeoutMs = REPLY_TIMEOUT_MS,
): Promise<RespConnection> {
  const connection = await connectResp(address, replyTimeoutMs);
  const { login } = remote();
  const reply =
    login === null
      ? await connection.greet(["PING"], Math.min(replyTimeoutMs, GREETING_TIMEOUT_MS))
      : await connection.greet(["AUTH", login.user, login.password], replyTimeoutMs);
  if (login === null || !(reply instanceof Failure)) return connection;
  // A cluster without users ignores a login, as over HTTP, so that a script that restores them can always pass one.
  if (
    reply.message.startsWith("WRONGPASS") &&
    !((await connection.greet(["PING"], replyTimeoutMs)) instanceof Failure)
  )
    return connection;
  connection.close();
  if (isStarting(reply)) throw new NotReady(reply.message.replace(/^\w+ /, ""));
  throw errorOfReply(reply.message, `${formatAddress(address)} does not let ${login.user} in: `);
}

const isStarting = ({ message }: Failure): boolean => message.startsWith("LOADING");

/** The node's status; null if the server reports none, and so is not Kvorum. */
export async function statusOver(connection: RespConnection): Promise<NodeStatus | null> {
  const reply = await connection.call([Buffer.from("KVORUM"), Buffer.from("STATUS")]);
  if (reply instanceof Failure && reply.message.startsWith("NOAUTH")) throw errorOfReply(reply.message);
  return reply instanceof Uint8Array ? (JSON.parse(Buffer.from(reply).toString()) as NodeStatus) : null;
}

/** Without a greeting or a login. */
export function connectResp(
  address: Address,
  replyTimeoutMs: number,
  how: Remote = remote(),
): Promise<SocketRespConnection> {
  return new Promise((resolve, reject) => {
    const socket = openSocket(address, how);
    const giveUp = (): void => void socket.destroy(timedOut());
    socket.setTimeout(CONNECT_TIMEOUT_MS, giveUp);
    socket.once("error", reject);
    socket.once(how.encrypted ? "secureConnect" : "connect", () => {
      socket.off("error", reject).off("timeout", giveUp);
      socket.setTimeout(0);
      resolve(new SocketRespConnection(socket, address, replyTimeoutMs));
    });
  });
}

interface Waiting {
  readonly count: number;
  readonly replies: Reply[];
  readonly resolve: (replies: Reply[]) => void;
  readonly reject: (error: Error) => void;
}

class SocketRespConnection implements RespConnection {
  readonly address: Address;
  readonly #socket: Socket;
  readonly #parser = new ReplyParser();
  readonly #waiting: Waiting[] = [];
  readonly #replyTimeoutMs: number;
  /** Until then nothing was sent that does anything. */
  #greeted = false;
  #lost: Error | null = null;
  #take: ((reply: Reply) => boolean) | null = null;

  constructor(socket: Socket, address: Address, replyTimeoutMs: number) {
    this.#socket = socket;
    this.#replyTimeoutMs = replyTimeoutMs;
    this.address = address;
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("error", (error) =>
      this.#lose(codeOf(error) === undefined ? messageOf(error) : whyUnreachable(error), error),
    );
    socket.on("close", () => this.#lose("connection closed"));
    socket.on("timeout", () => {
      if (this.#waiting.length === 0) return;
      this.#lose(`no answer for ${this.#replyTimeoutMs / 1_000} s`, timedOut());
      socket.destroy();
    });
  }

  get open(): boolean {
    return this.#lost === null;
  }

  async greet(words: readonly string[], timeoutMs: number): Promise<Reply> {
    const answer = this.call(words.map((word) => Buffer.from(word)));
    this.#socket.setTimeout(timeoutMs);
    const reply = await answer;
    this.#greeted = true;
    return reply;
  }

  async call(args: readonly Uint8Array[]): Promise<Reply> {
    return (await this.callAll([args]))[0] ?? null;
  }

  callAll(commands: readonly Words[]): Promise<Reply[]> {
    if (this.#lost !== null) return Promise.reject(this.#lost);
    if (commands.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ count: commands.length, replies: [], resolve, reject });
      this.#socket.setTimeout(this.#replyTimeoutMs);
      this.#socket.write(encodeCommands(commands));
    });
  }

  listen(take: (reply: Reply) => boolean): void {
    this.#take = take;
  }

  close(): void {
    this.#lost ??= new CliError("the connection was closed", "Connect again.");
    this.#socket.destroy();
  }

  #receive(chunk: Uint8Array): void {
    try {
      this.#parser.push(chunk);
      for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) {
        const first = this.#waiting[0];
        if (this.#take?.(reply) === true || first === undefined) continue;
        if (first.replies.push(reply) === first.count) this.#waiting.shift()!.resolve(first.replies);
      }
    } catch (error) {
      this.#lose(`${messageOf(error)}: is it a RESP port?`);
      this.#socket.destroy();
    }
  }

  #lose(why: string, cause?: Error): void {
    const where = formatAddress(this.address);
    if (!this.#greeted) this.#lost ??= cause ?? new Error(why);
    this.#lost ??= new CliError(
      `${where}: ${why}; the command may or may not have been carried out`,
      "Read the key to learn the outcome, through another node if this one is down.",
      EXIT.unreachable,
    );
    for (const waiting of this.#waiting.splice(0)) waiting.reject(this.#lost);
  }
}

/** A command as RESP sends it: an array of bulk strings. */
export const encodeCommand = (args: Words): Uint8Array => encodeCommands([args]);

/** The marker, a length and two line ends fit. */
const FRAME_BYTES = 16;

/** Byte by byte: for words as short as most are, that is faster than joining text or `Buffer.write`. */
function encodeCommands(commands: readonly Words[]): Uint8Array {
  let most = 0;
  for (const words of commands) {
    most += FRAME_BYTES;
    for (const word of words) most += FRAME_BYTES + (typeof word === "number" ? String(word) : word).length;
  }
  const out = Buffer.allocUnsafe(most);
  let at = 0;
  for (const words of commands) {
    out[at] = 0x2a;
    at = putLine(out, at + 1, String(words.length));
    for (const word of words) {
      const content = typeof word === "number" ? String(word) : word;
      out[at] = 0x24;
      at = putLine(out, putLine(out, at + 1, String(content.length)), content);
    }
  }
  return out.subarray(0, at);
}

/** Returns where it ends. */
function putLine(out: Uint8Array, at: number, content: string | Uint8Array): number {
  if (typeof content === "string")
    for (let i = 0; i < content.length; i++) out[at + i] = content.charCodeAt(i);
  else out.set(content, at);
  const end = at + content.length;
  out[end] = 0x0d;
  out[end + 1] = 0x0a;
  return end + 2;
}
