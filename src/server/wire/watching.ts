/**
 * The watches of one attached client. Each has at most one page of events in flight, and the next is sent
 * when the client asks for more. So a slow client costs no memory, and blocks neither its other watches nor
 * its requests.
 *
 * ```
 *   watch ──▶ watch-start ──▶ watch-events ──▶ (watch-more) ──▶ watch-events … ──▶ watch-end
 * ```
 */
import type { WatchHandle } from "../../api/watch.ts";
import type { ClientMessage, NodeMessage } from "../../api/wire/messages.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { KvorumNode } from "../../node/api.ts";
import { CATALOG_BEHIND } from "../../node/requests/catalog-reader.ts";

type WatchRequest = Extract<ClientMessage, { readonly type: "watch" }>;

export interface AttachedWatchesHost {
  readonly node: KvorumNode;
  send(message: NodeMessage): void;
  /** Why the client may not read this keyspace now; null: it may. */
  refusal(keyspace: string): "unauthenticated" | "forbidden" | "no-leader" | null;
}

interface Open {
  readonly handle: WatchHandle;
  readonly keyspace: string;
  /** Up to which revision the client has been told. */
  told: number | null;
}

/** The limit on concurrent watches per client. */
const MAX_WATCHES = 512;
/** If nothing matches, progress is reported at this interval of revisions, which bounds the client's lag. */
const QUIET_REVISIONS = 500;
/** Whether a client may still read is asked with each change, and this often while there are none. */
const RECHECK_MS = 2_000;

export class AttachedWatches {
  readonly #host: AttachedWatchesHost;
  readonly #open = new Map<number, Open>();
  #recheck: NodeJS.Timeout | null = null;

  constructor(host: AttachedWatchesHost) {
    this.#host = host;
  }

  /** A number that is in use goes over to the new watch. */
  open({ number, group, from, prefix, crossings, shards = 0 }: WatchRequest): void {
    const { node } = this.#host;
    this.close(number);
    const keyspace = node.shards().find((shard) => shard.group === group)?.keyspace;
    if (keyspace === undefined) {
      node.catalog.confirmMissing(group, (behind) => {
        if (this.#open.has(number)) return;
        if (behind === null) this.#end(number, "unknown-keyspace", `There is no group ${group}.`, from);
        else this.#end(number, "no-leader", CATALOG_BEHIND, from);
      });
      return;
    }
    const refusal = this.#host.refusal(keyspace);
    if (refusal !== null) {
      this.#end(number, refusal, "", from);
      return;
    }
    if (this.#open.size >= MAX_WATCHES) {
      this.#end(number, "overloaded", `A connection has at most ${MAX_WATCHES} watches.`, from);
      return;
    }
    if (crossings !== true && node.keyspaceSpec(Buffer.from(`${keyspace}:`), 0)?.placement === "range") {
      this.#end(
        number,
        "contradiction",
        `"${keyspace}" is placed by range: watching it needs a newer client. Upgrade the library.`,
        from,
      );
      return;
    }
    const handle = node.watch(
      group,
      { prefix, ...(from !== null && { from }), ...(crossings === true && { crossings }), shards },
      {
        onStart: (revision) => {
          open.told = revision;
          this.#host.send({ type: "watch-start", number, revision });
        },
        onEvents: (events, upTo) => {
          if (this.#endIfRefused(number, open)) return;
          if (events.length === 0 && upTo - (open.told ?? 0) < QUIET_REVISIONS) return;
          open.told = upTo;
          handle.pause();
          this.#host.send({ type: "watch-events", number, upTo, events });
        },
        onEnd: (error, detail, resumeFrom) => {
          this.#forget(number);
          this.#end(number, error, detail, resumeFrom);
        },
      },
    );
    const open: Open = { handle, keyspace, told: from };
    this.#open.set(number, open);
    this.#recheck ??= setInterval(() => {
      for (const [each, watch] of this.#open) this.#endIfRefused(each, watch);
    }, RECHECK_MS).unref();
  }

  more(number: number): void {
    this.#open.get(number)?.handle.resume();
  }

  close(number: number): void {
    this.#open.get(number)?.handle.close();
    this.#forget(number);
  }

  /** Tells the client why. */
  endAll(code: ErrorCode): void {
    const numbers = [...this.#open.keys()];
    this.closeAll();
    for (const number of numbers) this.#end(number, code, "", null);
  }

  closeAll(): void {
    for (const number of this.#open.keys()) this.close(number);
  }

  #forget(number: number): void {
    this.#open.delete(number);
    if (this.#open.size > 0 || this.#recheck === null) return;
    clearInterval(this.#recheck);
    this.#recheck = null;
  }

  #endIfRefused(number: number, { keyspace, told }: Open): boolean {
    const refusal = this.#host.refusal(keyspace);
    if (refusal === null) return false;
    this.close(number);
    this.#end(number, refusal, "", told);
    return true;
  }

  #end(number: number, code: ErrorCode, detail: string, resumeFrom: number | null): void {
    const text = detail === "" ? ERRORS[code].sentence : detail;
    this.#host.send({ type: "watch-end", number, code, detail: text, resumeFrom });
  }
}
