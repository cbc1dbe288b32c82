/** A page that is logged in: who its visitor is, and the checks that its calls and subscriptions have to pass. */
import { keyOfUser } from "../../api/objects/served.ts";
import { sha256 } from "../../api/types/ledger/sha256.ts";
import { encodeText } from "../../client/calls/utf8.ts";
import { readable } from "../../client/user-code.ts";
import { isTransient } from "../../client/watch/waiting.ts";
import { binaryString } from "../../core/bytes.ts";
import { PAGE_ORIGIN } from "../classes/visit-calls.ts";
import type { VisitorIdentity } from "../views/identity.ts";
import type { GatewayCore } from "./core.ts";
import type { Creation, Exposed } from "./exposed.ts";
import { hiddenFailure, outdated, Refusal, shownFailure, UNREACHABLE } from "./failures.ts";
import type { Failure, GatewayMessage, Hello } from "../protocol/messages.ts";
import type { Quota, Quotas } from "./quota.ts";

/** What may wait for one object besides open calls: presence, and calls whose time has passed. */
const SPARE_QUEUED_REQUESTS = 256;

/** What a session needs of its connection. */
export interface PageLink {
  /** The server itself acts for the visitor, and has no other gateway to turn to. */
  readonly isLocal: boolean;
  readonly idempotencyKey: string | undefined;
  readonly quotas: Quotas;
  /** Whether views, results and items have to wait. */
  readonly isCongested: boolean;
  readonly isEnded: boolean;
  isRevoked(): boolean;
  send(message: GatewayMessage | string): void;
  wake(): void;
  inTime<R>(what: string, code: () => R | Promise<R>, timeoutMs?: number): R | Promise<R>;
  guard(step: () => unknown): void;
  end(error: Failure, retry: boolean): void;
}

export class Session {
  readonly core: GatewayCore;
  readonly quota: Quota;
  /** Identifies the page's calls at the objects. */
  readonly origin: string;
  /** Identifies the page among those present. */
  readonly key: string;
  /** Whether the page names this gateway's release, so that no gateway of another one would take it. */
  readonly hasRelease: boolean;
  identity: VisitorIdentity;
  readonly link: PageLink;
  /** For each object, how many requests are being admitted, and the last of them. */
  readonly #queues = new Map<string, { length: number; last?: Promise<void> }>();

  /** Throws a `Refusal` if the visitor has too many connections. */
  constructor(
    core: GatewayCore,
    link: PageLink,
    identity: VisitorIdentity,
    { session: secret, release }: Hello,
  ) {
    this.hasRelease = release !== undefined && release === core.settings.release;
    this.core = core;
    this.identity = identity;
    this.link = link;
    this.origin = this.originOf(secret);
    this.key = this.#digestOf(secret).slice(22, 38);
    this.quota = link.quotas.acquire(identity.visitor.id);
  }

  /** Identifies the calls of this visitor's page with that secret. */
  originOf(secret: string): string {
    return PAGE_ORIGIN + this.#digestOf(secret).slice(0, 22);
  }

  /** Each visitor has keys of their own, under a name that no user of the cluster can have. */
  get idempotencyKey(): string | undefined {
    const key = this.link.idempotencyKey;
    return key && keyOfUser("", this.#digestOf(key));
  }

  /** With the visitor's id in it, even a stolen secret opens no other visitor's session. */
  #digestOf(secret: string): string {
    const { identity } = this;
    return btoa(binaryString(sha256(encodeText(JSON.stringify([identity.visitor.id, secret])))));
  }

  /** Throws a `Refusal` if `inOrder` has no room, as behind a `join` that finds no server. */
  checkQueue(key: string): void {
    const limit = this.core.settings.limits.openCalls + SPARE_QUEUED_REQUESTS;
    if ((this.#queues.get(key)?.length ?? 0) >= limit)
      throw new Refusal("throttled", `${limit} requests of this page wait for this object. Try again later.`);
  }

  /** Admits the requests for one object one after the other, however long `allow` takes. */
  inOrder(key: string, admit: () => Promise<void>): void {
    const queue = this.#queues.get(key) ?? { length: 0 };
    this.#queues.set(key, queue);
    queue.length++;
    queue.last = (queue.last?.then(admit) ?? admit()).finally(() => {
      if (--queue.length === 0) this.#queues.delete(key);
    });
    this.link.guard(() => queue.last);
  }

  /** Throws a `Refusal`. */
  checkRate(bucket: "requests" | "opens" | "presence", isThrottled: boolean): void {
    if (!isThrottled && this.quota[bucket].take(this.core.clock.now())) return;
    if (!isThrottled && bucket === "opens")
      throw new Refusal("throttled", "This visitor opens views too fast.");
    const limit = isThrottled ? "bytesPerSecond" : "rate";
    throw new Refusal(
      "throttled",
      `This visitor exceeds limits.${limit} (${this.core.settings.limits[limit]}).`,
    );
  }

  /** Returns the verdict of a function `allow`, or a promise of it. Only `true` allows. */
  askAllow({ allow }: Exposed, name: string, method: string | undefined, view?: string): unknown {
    return this.link.inTime("allow", () => allow(this.identity.visitor, name, method, view));
  }

  checkCreation(exposed: Exposed, name: string): Promise<Creation> {
    return exposed.checkCreation(name, this.identity.visitor.id, this.link.quotas.createdObjects);
  }

  /**
   * Closes a view that this gateway's build cannot give. The page asks again, at another gateway if `sendsOn`, and calls
   * `onOutdated` if that does not help.
   */
  closeOutdated(id: number, sendsOn: boolean): void {
    const error = outdated().failure;
    this.link.send({ type: "closed", id, error, retry: true });
    if (sendsOn && !this.link.isLocal) this.link.end(error, true);
  }

  /** Returns what the page may know of an error, and reports what it may not. */
  failureOf(what: string, keyspace: string, thrown: unknown): Failure {
    const shown = shownFailure(thrown);
    if (shown !== null) return shown;
    const hidden = hiddenFailure(thrown);
    // A mistyped name is the visitor's mistake.
    if (hidden.code === "no-object") return hidden;
    // The page repeats the calls of an ended connection on its next one, and learns their outcomes there.
    if (!this.link.isEnded || hidden.code !== "unknown") this.core.reportRequest(what, keyspace, thrown);
    if (this.link.isLocal) return hidden;
    // Another gateway may have the newer class, or reach the cluster. The page keeps its calls for that one.
    if (hidden.code === "outdated") this.link.end(hidden, true);
    else if (this.core.isFailing && isTransient(readable(thrown))) this.link.end(UNREACHABLE, true);
    return hidden;
  }
}
