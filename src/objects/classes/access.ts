/** What a gateway needs of a keyspace of objects. Replicated and served keyspaces both implement it. */
import type { AbortSignalLike } from "../../client/calls/abort-signal.ts";
import type { Caller } from "../../client/calls/caller.ts";
import type { Names } from "../../client/schema/names.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { ErrorRecord } from "../state/errors.ts";
import type { Definition } from "./definition.ts";

/** Registered, because the gateway and the client may come from different bundles of the package. */
export const ACCESS: unique symbol = Symbol.for("kvorum.objects.access.1");

export interface Accessible {
  [ACCESS](): ObjectAccess;
}

/** Registered as `ACCESS` is. */
export const VERSION: unique symbol = Symbol.for("kvorum.objects.version.1");

/** What a gateway's health check needs of a served keyspace, also of one that pages cannot reach. */
export interface ServedVersion extends Pick<ObjectAccess, "caller" | "names"> {
  readonly version: number;
  /** Whether this client has started a server of the class. */
  isServedHere(): boolean;
  /** Resolves once it has. */
  readonly whenServed: Promise<void>;
}

export interface ObjectAccess {
  readonly caller: Caller;
  readonly names: Names;
  /** Null for a served keyspace that was declared without its class. */
  readonly definition: Definition | null;
  exists(name: string): Promise<boolean>;
  /** Rejects unless this program can load the object's latest state. Only replicated classes have it. */
  load?(name: string): Promise<void>;
  /** Rejects if this build would lose stored data. Only replicated classes have it, since `serve` checks the others. */
  admit?(): Promise<unknown>;
  /**
   * Follows the committed state until `close`, through all failures. It creates no object: one that does not
   * exist has its initial state. `onChange` is called, never from within `follow`, after any property of the
   * follower has changed. Throws `bad-request` for an impossible name.
   */
  follow(name: string, onChange: () => void): ObjectFollower;
  /** Like `follow`, for one visitor's result of a named view, which the owner computes. Absent without owners. */
  watch?(request: WatchRequest, onChange: (hasNewResult: boolean) => void): ViewWatch;
  /**
   * Runs a call at most once, however many clients make it, and resolves to its stored outcome. Calls of one
   * origin to one object run in the order of these invocations. Rejects with a `KvorumError` if there is no
   * outcome; a definite one says only that this invocation did not run the call.
   */
  call(call: AccessCall): Promise<CallOutcome>;
  /**
   * Like `call`, for an async generator method. Yields the encoded items as they are asked for, and is
   * cancelled by the call's signal. Absent where methods cannot stream.
   */
  stream?(call: AccessCall, onRead?: OnCallerRead): AsyncIterator<string, CallOutcome, undefined>;
}

/**
 * Hears, before the items that may depend on them, which fields of its caller a generator has read. Undefined if its
 * server does not say. `caller` is the generator's own, encoded, if an earlier invocation has opened the stream.
 */
export type OnCallerRead = (fields: readonly string[] | undefined, caller?: string) => void;

/** The reason with which to abort a stream that a later invocation may resume. */
export const DETACHED = "detached";

export interface ObjectFollower {
  /** `ObjectState.view`, changed in place or replaced. Null until it is loaded; kept while not current. */
  readonly state: object | null;
  /** Rises with each change. Comparable with `CallOutcome.position`. */
  readonly position: number;
  /** False while changes may be missed: the owner or the log has not been heard for some seconds. */
  readonly isCurrent: boolean;
  /** Why it has stopped for good, such as `outdated`. */
  readonly error: Error | null;
  /** Asks the cluster for a position at which `state` shows all calls completed by now. Only once it is loaded. */
  latestPosition(): Promise<number>;
  /** The highest sequence number among the origin's recent calls whose effects `state` has, or 0. */
  lastCallOf(origin: string): number;
  close(): void;
}

export interface WatchRequest {
  readonly name: string;
  /** Empty to ask only the class's `allow`. */
  readonly method: string;
  /** From `encodeValue`, as is `args`. */
  readonly visitor: string;
  readonly args: string;
  /** As in `AccessCall`. */
  readonly allow: string | undefined;
  /** The method is the object's single view, so `allow` is not told its name. */
  readonly isSingle?: true | undefined;
  /** How many rows of a list are wanted at least. Undefined for another view. */
  readonly rows: number | undefined;
  /** The same for the other side of a list that grows both ways. */
  readonly previousRows: number;
  readonly maxBytes: number;
}

interface EndOfList {
  readonly hasMore: boolean;
  readonly limit?: string | undefined;
}

export type ViewResult =
  /** The value is never changed, and shares its unchanged parts with the one before. */
  | {
      readonly value: unknown;
      readonly end?: (EndOfList & { readonly previous?: EndOfList & { readonly rows: number } }) | undefined;
    }
  /** What the view or `allow` threw. Null: `allow` refuses. */
  | { readonly error: ErrorRecord | null };

export interface ViewWatch extends ObjectFollower {
  /** As of `position`. Null until the first has come. */
  readonly state: ViewResult | null;
  /** It has no `state` until an index is built. */
  readonly isWaiting: boolean;
  /** The result stays until that for the new visitor has come. */
  setVisitor(visitor: string): void;
  /** Has a list go on at one of its ends. */
  extend(isPrevious: boolean): void;
}

export interface AccessCall {
  readonly name: string;
  readonly method: string;
  /** From `encodeCall`. */
  readonly args: string;
  /** For `context().caller`, from `encodeValue`. */
  readonly caller: string;
  /** The method of the class that has to allow the call (`allow.ts`). Default: none. */
  readonly allow?: string | undefined;
  /** From `signatureOfCall`. Default: that of this program's class. */
  readonly signature?: string | undefined;
  readonly id: CallId;
  /** The page has sent it before, and had no answer. */
  readonly isRepeated?: boolean | undefined;
  /** From `keyOfUser`. Calls with one key run once, whatever their `id`. */
  readonly idempotencyKey?: string | undefined;
  readonly timeout: Millis;
  readonly signal?: AbortSignalLike;
  /** Lets a stream be resumed: the index of its next item, and a number that is higher for each invocation. */
  readonly resume?: { readonly from: number; readonly epoch: number } | undefined;
}

/**
 * Identifies a call, whichever client repeats it. A call without a stored outcome is refused
 * - as `unknown`, if it is acknowledged, or the object may have forgotten outcomes as recent as its stamp;
 * - as `aborted`, if a call of its origin with a higher sequence number has run.
 */
export interface CallId {
  /** At most 64 characters of ASCII. */
  readonly origin: string;
  /** From 1, rising, with gaps. */
  readonly sequence: number;
  /** The origin has settled its calls of this object with lower numbers, so their outcomes can go. */
  readonly acknowledged: number;
  /** The cluster's time, in whole milliseconds, when the call was first sent. Never replaced. */
  readonly stamp: number;
}

/**
 * The object has answered that a call is too old for it to know the outcome. Unlike after any other `unknown`,
 * repeating the call cannot help.
 */
export class ForgottenCall extends KvorumError {
  constructor(detail: string) {
    super("unknown", detail);
  }
}

export type CallOutcome =
  | {
      readonly ok: true;
      /** For `decodeValue`. */
      readonly result: string;
      /** Followers reach it without a further call, and then show the effect. 0: nothing to wait for. */
      readonly position: number;
    }
  | { readonly ok: false; readonly error: ErrorRecord };

/** None of this sender's copies of a call has run. Its outcome is unknown only because others may have sent it too. */
export class RefusedCopy extends KvorumError {
  readonly refusal: KvorumError;

  constructor(message: string, refusal: KvorumError) {
    super("unknown", message);
    this.refusal = refusal;
  }
}
