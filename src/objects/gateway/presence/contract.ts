/** What the gateway asks of presence. The gateway applies limits and schemas, and talks to the pages. */
import type { StandardSchema } from "../../../client/schema/standard-schema.ts";
import type { ObjectAccess } from "../../classes/access.ts";
import type { MethodName } from "../../classes/types.ts";
import type { Present } from "../../protocol/messages.ts";
import type { OpenPage } from "./open-pages.ts";

export interface PresenceOptions<T = Record<string, () => void>, V = { readonly id: string }> {
  /**
   * The named views that make their page present, as opening the object itself does. Default: none, so that a sidebar
   * joins no room.
   */
  readonly views?: readonly MethodName<T>[];
  /** What the others see of a visitor. Default: nothing, not even the `id`. */
  readonly show?: (visitor: V) => unknown;
  /** The schema of what a page may announce about itself, such as its cursor. Default: nothing. */
  readonly state?: StandardSchema;
  /** The schema of the passing messages that a page may emit. Default: none. */
  readonly events?: StandardSchema;
  /**
   * The method that is called when a page opens the object, with the visitor as its caller and the id of this
   * visit as its argument. If it throws, the page is turned away.
   */
  readonly join?: MethodName<T>;
  /** The method that is called in the same way, once for each visit that was not turned away. */
  readonly leave?: MethodName<T>;
}

/**
 * One for each keyspace, made when the gateway starts. Without `options` it only tells operators who is here.
 * `time` is the cluster's. `allow` names the method that has to allow a join.
 */
export type OpenPresence = (
  access: ObjectAccess,
  options: PresenceOptions | null,
  report: (error: unknown, call?: string) => void,
  time: () => number | Promise<number>,
  allow?: string,
) => Presence;

export interface Presence {
  /** At most one for a name is open at a time. */
  room(name: string, listener: RoomListener): Room;
  /** Lists a page for operators, until the result is called. */
  list(name: string, page: OpenPage): () => void;
  /** Before the pages with these keys are sent to other gateways, which continue their visits. Never rejects. */
  handOver(keys: ReadonlySet<string>): Promise<void>;
  /** Resolves when the pages that have lost their connection here are at other gateways, or have left. */
  vacated(): Promise<void>;
  /** Called after all rooms were closed. Never rejects. */
  close(): Promise<void>;
}

export interface RoomListener {
  /** `present()` has changed. Cheap: the gateway reads it once in a turn. */
  onPresent(): void;
  /** From any gateway, this one included. The gateway passes it to all its pages but the sender. */
  onEvent(from: string, data: unknown): void;
}

export interface Room {
  /** Those at all gateways. An entry is never changed, but replaced. */
  present(): readonly Present[];
  /**
   * `key` is public, cannot be forged, and stays when the page connects again, here or elsewhere. Its earlier
   * member may leave after the new one has joined.
   */
  join(key: string, visitor: { readonly id: string }): Member;
  /** Called after all members have left. */
  close(): void;
}

export interface Member {
  /** Resolves when the class's `join` has returned, and rejects with its error. Others see the member from then on. */
  readonly joined: Promise<void>;
  /** Shows the visitor's new fields. Throws what `show` throws. */
  update(visitor: { readonly id: string }): void;
  announce(state: unknown): void;
  emit(data: unknown): void;
  /** `mayReturn`: the connection has ended, but the page did not close the object. */
  leave(mayReturn: boolean): void;
}
