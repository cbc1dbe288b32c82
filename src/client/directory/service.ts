/** The options and handlers of a server in a directory. */
import { DEFAULT_HANDOVER_MS, DEFAULT_TTL_MS } from "../../api/types/directory/limits.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { uniqueName } from "../calls/name-text.ts";
import type { RealAbortSignal } from "../calls/abort-signal.ts";
import type { OptionNames } from "../calls/check-options.ts";
import { optionalNameText } from "../calls/name-text.ts";
import type { Fence } from "../calls/options.ts";
import { type Codec, json } from "../schema/codec.ts";
import type { ReleaseReason } from "./holdings.ts";
import type { HotKeys, MemberTerms, ServingStatus } from "./member.ts";

export interface ServeOptions<State = unknown> {
  /** Where clients reach this server. Kvorum only passes it on. */
  readonly url: string;
  /**
   * Default: the URL. A server that joins under a name in use replaces the one that has it. If that still
   * runs, it hands over its keys.
   */
  readonly name?: string;
  /** Its share of new keys, and of the load, relative to the others. Default 1. */
  readonly weight?: number;
  /** Its location, which clients see. Default: the client's. */
  readonly zone?: string;
  /**
   * The load to report with each renewal, in any unit that all servers share. Without it, rebalancing counts
   * keys.
   */
  readonly load?: number | ((requestsPerSecond: number) => number);
  /**
   * The lease in milliseconds, and so how long a dead server's keys are unserved: 100 to a day. Default 5000.
   */
  readonly ttl?: Millis;
  /**
   * Milliseconds before expiry at which an unrenewed lease counts as lost: at most half of `ttl`. Default: a
   * tenth.
   */
  readonly margin?: Millis;
  /**
   * Milliseconds allowed for a key's running requests and `released`; then it moves without its state.
   * Default 5000. The requests get half of it.
   */
  readonly handover?: Millis;
  /** Milliseconds without `handle`, `use` or `pin` after which a key is forgotten. Default: never. */
  readonly idle?: Millis;
  /** Allows keys with several owners: on request, or also by themselves when they are hot. */
  readonly share?: boolean | HotKeys;
  /** Encodes the states that are handed over. Default: a `Uint8Array` after a zero byte, anything else as JSON. */
  readonly codec?: Codec<State>;
}

export const SERVE_OPTIONS: OptionNames<ServeOptions> = {
  url: "address",
  name: "",
  weight: "",
  zone: "",
  load: "",
  ttl: "lease expiresIn",
  margin: "",
  handover: "",
  idle: "idleTimeout",
  share: "",
  codec: "",
};

/** This server's ownership of one key. */
export interface Ownership {
  /** Higher than that of any earlier owner of the key. */
  readonly token: number;
  /**
   * Pass as `{ fence }` to writes. Valid until `released` or the lease ends. A shared key's fence admits no
   * write.
   */
  readonly fence: Fence;
  /** The key has other owners too: only read. */
  readonly shared: boolean;
  /** Aborts when the lease may be lost, and before `released`. Reading this property checks the clock. */
  readonly signal: RealAbortSignal;
}

export interface ServeHandlers<State = unknown> {
  /**
   * Called when the server gets a key; requests wait for it. `state` is what the previous owner's `released`
   * returned, or undefined for a new key and after a crash. If it throws, the key and its state go to another
   * server; after three failures in a row, the key is forgotten.
   */
  acquired?(key: string, state: State | undefined, ownership: Ownership): unknown;
  /**
   * Called when the key's requests have ended. Returns the state for the next owner. With `moved`, `drained`
   * and `forgotten`, the fence is still valid. With `lost` and `closed`, requests may still be running, and
   * the key may already have a new owner.
   */
  released?(key: string, reason: ReleaseReason, ownership: Ownership): State | void | Promise<State | void>;
  /** Called when the status changes. `joining`: the server has lost its lease, and rejoins by itself. */
  status?(status: ServingStatus): void;
  /** Errors of handlers, and lost leases. Default: `console.error`. */
  error?(error: unknown): void;
}

/** Marks a state as raw bytes: no JSON text begins with it. */
const BYTES_MARK = 0;

export function jsonOrBytes<State>(): Codec<State> {
  const { encode, decode } = json<State>();
  return {
    encode(state) {
      if (!(state instanceof Uint8Array)) return encode(state);
      const marked = new Uint8Array(1 + state.length).fill(BYTES_MARK, 0, 1);
      marked.set(state, 1);
      return marked;
    },
    decode: (bytes) =>
      bytes[0] === BYTES_MARK ? (new Uint8Array(bytes.subarray(1)) as State) : decode(bytes),
  };
}

function demand(holds: boolean, detail: string): void {
  if (!holds) throw new KvorumError("bad-request", detail);
}

function checkedLoad(load: number): number {
  demand(load >= 0 && load <= 1e15, `A load is a number from 0 to 1e15, not ${load}.`);
  return load;
}

/** Checks what the directory does not. `guarded` runs the service's code, and reports what that throws. */
export function termsOf<State>(
  options: ServeOptions<State>,
  guarded: <T>(run: () => T) => T | undefined,
  instance = uniqueName(),
): MemberTerms {
  const { url, name, zone, weight, idle, load = 0, share = false } = options;
  const { ttl = DEFAULT_TTL_MS, margin = ttl / 10, handover = DEFAULT_HANDOVER_MS } = options;
  demand(typeof url === "string", "A server needs a url, as a string.");
  for (const [option, value] of Object.entries({ ttl, handover, idle }))
    demand(
      value === undefined || (typeof value === "number" && value > 0),
      `${option} is a number of milliseconds above 0.`,
    );
  demand(margin >= 0 && margin <= ttl / 2, `margin must be from 0 to half of the ttl, ${ttl / 2} ms.`);
  demand(
    typeof share === "boolean" || share.above > 0,
    "share.above is a number of requests per second above 0.",
  );
  if (typeof load !== "function") checkedLoad(load);
  return {
    url,
    name: optionalNameText(name, "A server's name"),
    zone,
    weight,
    ttl,
    margin,
    handover,
    idle,
    instance,
    shares: share !== false,
    hotKeys:
      typeof share === "boolean"
        ? undefined
        : {
            above: share.above,
            keys: (key) => share.keys === undefined || Boolean(guarded(() => share.keys!(key))),
          },
    load: (rate) => (typeof load === "function" ? guarded(() => checkedLoad(load(rate))) : load),
  };
}
