/**
 * The node's own sessions (`api/envelope.ts`), in which it can repeat a write until it knows the
 * outcome.
 */
import { SESSION_WINDOW } from "../../api/envelope.ts";
import { isDefinite, isWorthRetrying } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import { SOON } from "../../core/keys/key-waits.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import { type DatabaseCall, databaseKeysOf } from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { CallOptions, KvorumNode } from "../api.ts";

export type SessionHost = Pick<KvorumNode, "execute" | "executeOn" | "transaction" | "groupOfKey">;

interface Session {
  /** Null while it is being opened. */
  token: number | null;
  readonly waiting: ((opened: Reply) => void)[];
  next: number;
  /** Numbers without an outcome, the lowest first. */
  readonly open: Set<number>;
}

interface Write {
  readonly call: DatabaseCall;
  readonly options: CallOptions;
  /** Whether it is sent again after a failure that may pass. `inDoubt`: it may have been done. */
  persists(inDoubt: boolean): boolean;
}

/** Whether the failure is unrelated to the command: the shard was unreachable, overloaded, or silent. */
const isPassing = (reply: Reply): boolean =>
  reply instanceof Failure &&
  reply.code !== null &&
  reply.code !== "reply-forgotten" &&
  reply.code !== "session-expired" &&
  isWorthRetrying(reply.code);

const lowestOpen = ({ open, next }: Session): number => open.values().next().value ?? next;

export class OwnSessions {
  readonly #node: SessionHost;
  readonly #clock: Clock;
  readonly #sessions = new Map<GroupId, Session>();

  constructor(node: SessionHost, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  /** At most once. A definite failure means that it was not done. */
  write(write: Write, done: (reply: Reply) => void): void {
    const { call, options } = write;
    const groups = databaseKeysOf(call).map(({ key, database }) => this.#node.groupOfKey(key, database));
    if (groups.includes(null)) return this.#node.execute(call, options, done);
    // The last shard decides, as in any transaction.
    const group = (groups as GroupId[]).reduce((a, b) => (a > b ? a : b));
    const session = this.#sessionAt(group);
    const sequence = session.next++;
    session.open.add(sequence);
    let doubt: Failure | null = null;

    const answered = (reply: Reply): void => {
      const passing = isPassing(reply);
      if (passing && !isDefinite(reply as Failure)) doubt ??= reply as Failure;
      if (passing && write.persists(doubt !== null)) return void this.#clock.setTimer(SOON.retryAfter, send);
      session.open.delete(sequence);
      const code = reply instanceof Failure ? reply.code : null;
      // A migration that replaces the shard ends its sessions too.
      const expired =
        code === "session-expired" ||
        (code === "wrong-shard" &&
          databaseKeysOf(call).every(({ key, database }) => this.#node.groupOfKey(key, database) !== group));
      if (expired && this.#sessions.get(group) === session) this.#sessions.delete(group);
      if (expired && doubt === null) this.write(write, done);
      else done(passing || expired ? (doubt ?? reply) : reply);
    };
    const sendIn = (token: number): void => {
      const envelope = { kind: "session", token, sequence, acknowledged: lowestOpen(session) } as const;
      // A spread would give each of these objects a hidden class of its own.
      const inSession: CallOptions = Object.assign({}, options, { envelope, decider: group });
      if (groups.every((other) => other === group)) this.#node.execute(call, inSession, answered);
      else
        this.#node.transaction([call], [], inSession, (replies) =>
          answered(Array.isArray(replies) ? (replies as readonly Reply[])[0]! : replies),
        );
    };
    const send = (): void =>
      this.#open(group, session, (opened) => {
        if (typeof opened === "number") sendIn(opened);
        // Whatever became of the opening, the write has not been sent.
        else answered(isDefinite(opened as Failure) ? opened : failureReply("no-leader"));
      });
    send();
  }

  /** A session whose window is full is left to its current writes, and then expires. */
  #sessionAt(group: GroupId): Session {
    const known = this.#sessions.get(group);
    if (known !== undefined && known.next < lowestOpen(known) + SESSION_WINDOW) return known;
    const session: Session = { token: null, waiting: [], next: 1, open: new Set() };
    this.#sessions.set(group, session);
    return session;
  }

  #open(group: GroupId, session: Session, opened: (reply: Reply) => void): void {
    if (session.token !== null) opened(session.token);
    else if (session.waiting.push(opened) === 1)
      this.#node.executeOn(group, internalCall(".session-open"), {}, (reply) => {
        if (typeof reply === "number") session.token = reply;
        for (const each of session.waiting.splice(0)) each(reply);
      });
  }
}
