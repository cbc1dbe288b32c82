/**
 * The revoked logins: a stream in each exposed keyspace, which every gateway reads at each login and once a
 * second. Unlike a message in a channel, an entry also reaches a gateway that was cut off or starts later.
 */
import { REVOCATIONS_KEY } from "../../api/objects/visitors.ts";
import type { Call } from "../../api/types/call.ts";
import * as streamCalls from "../../api/types/stream/calls.ts";
import { decodeText } from "../../client/calls/utf8.ts";
import { KvorumError } from "../../core/errors.ts";
import type { ObjectAccess } from "../classes/access.ts";
import { sharedRead } from "../views/shared-read.ts";

const RETENTION_MS = 30 * 24 * 3_600_000;
const READ_TIMEOUT_MS = 3_000;
const PAGE = 1_000;

const UNKNOWN_AGE =
  "app.revoke is in use, but a login has no issuedAt, so a revoked visitor cannot log in again for 30 days. " +
  "Return issuedAt, the time of the login in milliseconds since 1970, from authenticate, and pass it to app.as.";

interface Log {
  readonly access: ObjectAccess;
  /** The id of the last entry that was read. */
  after: string;
}

export class Revocations {
  readonly #logs: readonly Log[];
  readonly #onRevoked: () => void;
  /** Null once it has been called. */
  #advise: ((advice: Error) => void) | null;
  /** When each visitor was last revoked, roughly oldest first. */
  readonly #known = new Map<string, number>();
  /** Learns all that were completed before. Rejects if no keyspace answers. */
  readonly sync = sharedRead(() => this.#readAll());

  constructor(keyspaces: readonly ObjectAccess[], onRevoked: () => void, advise: (advice: Error) => void) {
    this.#advise = advise;
    this.#logs = keyspaces.map((access) => ({ access, after: "0-0" }));
    this.#onRevoked = onRevoked;
  }

  /** A login of unknown age counts as older than any revocation of the last 30 days. */
  isRevoked(visitor: string, issuedAt: number | undefined, now: number): boolean {
    // For anybody's login, so that the developer may hear of it before a visitor is locked out.
    if (issuedAt === undefined && this.#known.size > 0) {
      this.#advise?.(new KvorumError("bad-request", UNKNOWN_AGE));
      this.#advise = null;
    }
    const time = this.#known.get(visitor);
    return time !== undefined && !((issuedAt ?? now - RETENTION_MS) > time);
  }

  async add(visitor: string, time: number): Promise<void> {
    this.#learn([[visitor, time]]);
    const write = async ({ access }: Log): Promise<void> => {
      const append = streamCalls.append([[visitor, time]]);
      const id = append.decode(await access.caller.write(...request(access, append), "plain"));
      const trim = streamCalls.removeBefore(Math.max(0, Number.parseInt(id) - RETENTION_MS));
      await access.caller.write(...request(access, trim), "harmless");
    };
    await Promise.all(this.#logs.map(write));
  }

  async #readAll(): Promise<void> {
    const reads = this.#logs.map((log) => this.#read(log));
    const outcomes = await Promise.allSettled(reads);
    if (outcomes.every(({ status }) => status === "rejected")) await reads[0];
  }

  async #read(log: Log): Promise<void> {
    // Urgent, since the gateway would take a backlog of its own client for a cluster that does not answer.
    const options = { consistency: "linearizable", timeout: READ_TIMEOUT_MS, isUrgent: true } as const;
    for (;;) {
      const range = streamCalls.range(streamCalls.idBounds({ after: log.after }), PAGE);
      const entries = range.decode(await log.access.caller.read(...request(log.access, range), options));
      const fields = entries.flatMap((entry) => entry.fields);
      this.#learn(fields.map(([visitor, time]) => [decodeText(visitor), Number(decodeText(time))]));
      log.after = entries.at(-1)?.id ?? log.after;
      if (entries.length < PAGE) return;
    }
  }

  #learn(entries: readonly (readonly [visitor: string, time: number])[]): void {
    let latest = -Infinity;
    for (const [visitor, time] of entries) {
      if (!(time > (this.#known.get(visitor) ?? -1))) continue;
      this.#known.delete(visitor);
      this.#known.set(visitor, time);
      latest = time;
    }
    if (latest > -Infinity) this.#onRevoked();
    for (const [visitor, time] of this.#known) {
      if (latest - time < RETENTION_MS) break;
      this.#known.delete(visitor);
    }
  }
}

function request({ names }: ObjectAccess, { name, rest }: Call<unknown>) {
  const key = names.inside(REVOCATIONS_KEY);
  return [
    { kind: "keys", keyspace: names.keyspace, keys: [key] },
    { kind: "command", name, args: [key, ...rest] },
  ] as const;
}
