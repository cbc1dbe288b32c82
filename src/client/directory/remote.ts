/**
 * Sends the calls of `api/types/directory/calls.ts` to a directory's key. Uses callbacks for the simulator.
 */
import type { DirectoryCall } from "../../api/types/directory/calls.ts";
import type { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { ClientDriver } from "../driver.ts";
import { plainCall } from "../machine/call.ts";
import { encodeText } from "../calls/utf8.ts";

export type Result<R> =
  | { readonly ok: true; readonly value: R }
  | { readonly ok: false; readonly error: KvorumError };

/** The delay after a transient failure. */
export const RETRY_MS = 100;

export class Remote {
  readonly driver: ClientDriver;
  /** The whole key, with the prefix of its keyspace if it has one. */
  readonly name: string;
  readonly key: Uint8Array;
  readonly timeout: Millis;
  #hasUsedKeyspace = false;

  constructor(driver: ClientDriver, name: string, timeout: Millis) {
    this.driver = driver;
    this.name = name;
    this.key = encodeText(name);
    this.timeout = timeout;
  }

  /**
   * A directory follows its key from `default` into a new keyspace. It does not follow back after
   * a drop, since its servers would write the dropped keys again.
   */
  get #keyspace(): string {
    const prefix = /^[^:]+(?=:)/.exec(this.name)?.[0] ?? "default";
    const { driver } = this;
    const isKnown =
      this.#hasUsedKeyspace || driver.declared.has(prefix) || driver.keyspace(prefix) !== undefined;
    return isKnown || driver.topology === null ? prefix : "default";
  }

  get maxValueBytes(): number {
    return this.driver.keyspace(this.#keyspace)?.limits.maxValueBytes ?? Infinity;
  }

  send<R>(
    asked: DirectoryCall<R>,
    done: (result: Result<R>) => void,
    timeout = this.timeout,
    isUrgent = false,
  ): void {
    const { name, kind, rest, decode } = asked;
    const keyspace = this.#keyspace;
    const deadline = this.driver.clock.now() + timeout;
    const call = plainCall(
      { kind: "keys", keyspace, keys: [this.key], meansKeyspace: true },
      { name, args: [this.key, ...rest] },
      {
        write: kind !== "read",
        repetition: kind === "once" ? "exactly-once" : "read",
        deadline,
        isUrgent,
      },
    );
    this.driver.submit(call, (outcome) => {
      if (outcome.ok) {
        this.#hasUsedKeyspace ||= keyspace !== "default";
        done({ ok: true, value: decode(outcome.reply) });
      } else if (outcome.error.code === "unknown-keyspace" && keyspace !== this.#keyspace)
        this.send(asked, done, deadline - this.driver.clock.now(), isUrgent);
      else done(outcome);
    });
  }

  ask<R>(call: DirectoryCall<R>): Promise<R> {
    return new Promise((resolve, reject) => {
      this.send(call, (result) => (result.ok ? resolve(result.value) : reject(result.error)));
    });
  }
}
