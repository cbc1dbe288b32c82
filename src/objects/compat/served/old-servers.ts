/** What callers and servers do for those of earlier releases (../README.md). */
import {
  type Answer,
  NO_BYTES,
  writeAnswer,
  writeAnswerWithPosition,
} from "../../../api/objects/messages.ts";
import { isRelayed, KEPT_FIELD, versionOf } from "../../../api/objects/served.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import { BATCH } from "../../../api/types/directory/limits.ts";
import type { DirectoryServer } from "../../../api/types/directory/replies.ts";
import { OwnerCache } from "../../../client/directory/cache.ts";
import type { Remote } from "../../../client/directory/remote.ts";
import type { ByteWriter } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Outgoing } from "../../served/caller/outgoing.ts";
import type { PeerNetwork } from "../../served/network/network.ts";
import type { Backend } from "../../served/base/backend.ts";
import type { Fields, StoredFields } from "../../served/base/fields.ts";
import { avoidsOlderServer, checksSignatures } from "./signatures.ts";

/** False for a server of 0.3.0, which reads only plain calls, without a trace context. */
export const readsAllRequests: (server: string) => boolean = isRelayed;

/** A caller of 0.3.0 cannot read the position. */
export const writeAnswerTo = (caller: string, writer: ByteWriter, answer: Answer): void =>
  isRelayed(caller) ? writeAnswerWithPosition(writer, answer) : writeAnswer(writer, answer);

const suitsOldServer = ({ kind = "call", caller, idempotencyKey }: Outgoing): boolean =>
  kind === "call" && caller === undefined && idempotencyKey === undefined;

const outdatedServer = (server: string): KvorumError =>
  new KvorumError(
    "upgrade-pending",
    `The object is at the server ${server}, whose release of Kvorum cannot take this call.`,
    "Upgrade Kvorum in the programs that serve the class.",
  );

/** One of the calls that wait for the same object. */
interface Waiting<Call> {
  readonly outgoing: Outgoing;
  readonly line: { readonly object: string; lastError: KvorumError | null };
  readonly startedAt: Millis;
  readonly isSent: boolean;
  readonly next: Call | null;
}

interface CallSender<Call> {
  /** Forgets the owner of the call's object, and looks it up after a pause. */
  lookUpAgain(call: Call): void;
  fail(call: Call, error: KvorumError): void;
  /** No node tells when a server that gets mail is gone, so this gets the directory's leases when they change. */
  onLeases(leases: ReadonlySet<number>): void;
}

export class OldServers<Call extends Waiting<Call>> {
  readonly #directory: Remote;
  readonly #network: PeerNetwork;
  readonly #sender: CallSender<Call>;
  readonly #moving = new Set<string>();
  #isFollowing = false;
  #newer: readonly DirectoryServer[] | null = null;
  #leases: ReadonlySet<number> | null = null;

  constructor(directory: Remote, network: PeerNetwork, sender: CallSender<Call>) {
    this.#directory = directory;
    this.#network = network;
    this.#sender = sender;
  }

  /** Whether this lease has ended. A look-up may still name its server, and mail to that does not come back. */
  lacks(lease: number): boolean {
    return this.#leases?.has(lease) === false;
  }

  /** Whether the calls from `first` on must not go to this server now. They then wait for a move, or fail. */
  holdsBack(server: string, first: Call, now: Millis): boolean {
    const { onlyCalls, mailbox } = this.#network;
    if (!onlyCalls && mailbox.carries(server)) this.#follow();
    if (checksSignatures(server)) return false;
    const calls: Call[] = [];
    for (let call: Call | null = first; call !== null; call = call.next) calls.push(call);
    const suits = (other: string): boolean =>
      checksSignatures(other) && versionOf(other) >= versionOf(server);
    // Such a server would not ask the class's `allow`, and has no named views.
    const checked = calls.filter(({ outgoing }) => outgoing.allow !== undefined || outgoing.kind === "views");
    const unsuited = isRelayed(server)
      ? checked
      : calls.filter(({ outgoing }) => onlyCalls || !suitsOldServer(outgoing));
    if (unsuited.length > 0) {
      // Nothing is sent, so no answer would tell that the object has moved.
      this.#sender.lookUpAgain(first);
      if (onlyCalls || !this.#moveAway(first, checked.length > 0 ? suits : isRelayed))
        for (const call of unsuited) this.#sender.fail(call, outdatedServer(server));
      return true;
    }
    const isWanted = calls.some(
      (call) => !call.isSent && avoidsOlderServer(call.outgoing, now - call.startedAt),
    );
    if (!isWanted || onlyCalls || !this.#moveAway(first, suits)) return false;
    this.#sender.lookUpAgain(first);
    return true;
  }

  #follow(): void {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    new OwnerCache(this.#directory).followServers((servers) => {
      this.#newer = servers.filter(({ name, status }) => status === "up" && isRelayed(name));
      this.#leases = new Set(servers.map(({ lease }) => lease));
      this.#sender.onLeases(this.#leases);
    });
  }

  /** Tries to move the object to a newer server. Returns false if there is none; else the caller asks again. */
  #moveAway({ line }: Call, suits: (server: string) => boolean): boolean {
    this.#follow();
    if (this.#newer === null || this.#moving.has(line.object)) return true;
    const suited = this.#newer.filter(({ name }) => suits(name));
    const chosen = suited[Math.floor(this.#directory.driver.random.next() * suited.length)];
    if (chosen === undefined) return false;
    this.#moving.add(line.object);
    this.#directory.send(directoryCalls.move(line.object, chosen.name), (result) => {
      this.#moving.delete(line.object);
      if (!result.ok) line.lastError = result.error;
    });
    return true;
  }
}

const OVERDUE_MS = 600;

/** A server of 0.3.0 keeps the named timers and the messages of its objects, but does nothing about them. */
export async function takeFromOldServers(
  host: Backend,
  servers: readonly DirectoryServer[],
  due: readonly { readonly object: string; readonly at: number }[],
): Promise<void> {
  if (servers.every(({ name }) => isRelayed(name))) return;
  const objects = [
    ...new Set(due.flatMap(({ object, at }) => (at < host.time() - OVERDUE_MS ? object : []))),
  ].slice(0, BATCH);
  if (objects.length === 0) return;
  const { keys } = await host.directory.ask(directoryCalls.owners(objects));
  const stuck = objects.filter((_, at) => keys[at]!.owners.some(({ name }) => !isRelayed(name)));
  await Promise.all(stuck.map((object) => host.directory.ask(directoryCalls.move(object, host.server))));
}

/** Has nodes keep a hash with messages, although a server of 0.3.0 that erases its object gives it an expiry. */
export class KeptField {
  #isSet: boolean;

  constructor(stored: StoredFields) {
    this.#isSet = stored.has(KEPT_FIELD);
  }

  save(isKept: boolean, fields: Fields): void {
    if (this.#isSet !== isKept) fields.set(KEPT_FIELD, isKept ? NO_BYTES : null);
    this.#isSet = isKept;
  }
}
