/** Pipelines to a server, through cut connections and elections. They are repeated whole, so they have to be idempotent. */
import { setTimeout as sleep } from "node:timers/promises";
import { binaryString } from "../../core/bytes.ts";
import { ERRORS } from "../../core/errors.ts";
import { Failure, type Reply, Status } from "../../core/reply.ts";
import { CliError, EXIT, messageOf } from "../failure.ts";
import type { RespConnection, Words } from "../resp/connection.ts";
import type { Report } from "./report.ts";

const PATIENCE_MS = 600_000;
const LONGEST_PAUSE_MS = 2_000;
/** The first words of errors that another attempt may not meet: Redis', then Kvorum's. */
const PASSING: ReadonlySet<string> = new Set([
  ..."TRYAGAIN CLUSTERDOWN BUSY LOADING MASTERDOWN NOREPLICAS".split(" "),
  ...Object.entries(ERRORS)
    .filter(([, { status }]) => status === 503 || status === 504)
    .map(([code]) => code.replaceAll("-", "").toUpperCase()),
]);

export const passes = (reply: Reply): reply is Failure =>
  reply instanceof Failure && PASSING.has(reply.message.split(" ", 1)[0]!);

export class Link {
  /** Without a password. */
  readonly name: string;
  readonly open: () => Promise<RespConnection>;
  readonly #report: Report;
  #connection: RespConnection | null = null;
  #opening: Promise<void> | null = null;

  constructor(name: string, open: () => Promise<RespConnection>, report: Report) {
    this.name = name;
    this.open = open;
    this.#report = report;
    report.signal.addEventListener("abort", () => this.#connection?.close());
  }

  /** One attempt: at the start, a wrong address should be told at once. */
  connect(): Promise<void> {
    return (this.#opening ??= this.#replace().finally(() => (this.#opening = null)));
  }

  async #replace(): Promise<void> {
    this.#connection = await this.open();
    if (this.#report.signal.aborted) this.#connection.close();
  }

  /** Errors that last are among the replies. */
  async all(commands: readonly Words[]): Promise<Reply[]> {
    if (commands.length === 0) return [];
    const deadline = performance.now() + PATIENCE_MS;
    for (let pause = 20; ; pause = Math.min(2 * pause, LONGEST_PAUSE_MS)) {
      this.#report.signal.throwIfAborted();
      let why: string;
      try {
        if (this.#connection?.open !== true) await this.connect();
        const replies = await this.#connection!.callAll(commands);
        const failure = replies.find(passes);
        if (failure === undefined) return replies;
        why = failure.message;
      } catch (error) {
        if (error instanceof CliError && error.exitCode !== EXIT.unreachable) throw error;
        why = messageOf(error);
      }
      if (performance.now() > deadline)
        throw new CliError(
          `gave up on ${this.name}: ${why}`,
          "Run the command again when it is back.",
          EXIT.unreachable,
        );
      this.#report.progress(`waiting for ${this.name}: ${why}`);
      await sleep(pause);
    }
  }

  async attempt(...words: Words): Promise<Reply> {
    return (await this.all([words]))[0] ?? null;
  }

  async call(...words: Words): Promise<Reply> {
    return this.accepted(await this.attempt(...words), String(words[0]));
  }

  async exist(keys: readonly string[]): Promise<boolean[]> {
    const replies = await this.all(keys.map((key) => ["EXISTS", key]));
    return replies.map((reply) => this.accepted(reply, "EXISTS") === 1);
  }

  accepted(reply: Reply | undefined, what: string): Reply {
    if (reply instanceof Failure)
      throw new CliError(
        `${this.name} refuses ${what}: ${reply.message}`,
        "Correct that, and run the command again.",
      );
    return reply ?? null;
  }
}

/** As a binary string. */
export function textOf(reply: Reply | undefined): string {
  if (reply instanceof Uint8Array) return binaryString(reply);
  return reply instanceof Status ? reply.text : "";
}

export const listOf = <T extends Reply = Reply>(reply: Reply | undefined): readonly T[] =>
  Array.isArray(reply) ? (reply as T[]) : [];

export const pairsOf = <T>(flat: readonly T[]): [T, T][] =>
  Array.from({ length: flat.length / 2 }, (_, at) => [flat[2 * at]!, flat[2 * at + 1]!]);

export const fieldsOf = (reply: Reply): Map<string, Reply> =>
  new Map(pairsOf(listOf(reply)).map(([name, value]) => [textOf(name), value]));
