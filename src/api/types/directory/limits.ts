/** The bounds and defaults of directories, which shards enforce and clients plan by. */
export const MAX_SERVERS = 1000;
export const MAX_KEYS = 10_000_000;
export const MAX_KEY_BYTES = 1024;
/** Size limit of names, URLs and zones. */
export const MAX_NAME_BYTES = 256;
/** Owners of a shared key. */
export const MAX_OWNERS = 8;
/** Keys in one command or reply; also the handovers that a drain or a rebalancing has under way. */
export const BATCH = 256;
/**
 * Drains and rebalancings pause while a server has more unconfirmed orders, because the keys in them are not
 * being served.
 */
export const MAX_BACKLOG = 2 * BATCH;
/** A batch ends once it carries so much state. */
export const BATCH_BYTES = 1024 * 1024;
/** The busiest keys of a server, which it reports one by one. */
export const MAX_HOT_KEYS = 16;
/** A cache that falls further behind starts over. */
export const KEPT_CHANGES = 16_384;

/** A server may use what it has read of an object so long before the directory found that asleep (SPEC.md, BU5). */
export const MAX_EARLY_READ_AGE_MS = 1000;

export const MIN_DURATION_MS = 100;
export const MAX_DURATION_MS = 86_400_000;
export const DEFAULT_TTL_MS = 5000;
export const DEFAULT_HANDOVER_MS = 5000;

/**
 * Only an `up` server gets keys; the others hand theirs over. `shunned`: clients cannot reach it. `replaced`:
 * another process has joined under its name.
 */
export const SERVER_STATUSES = ["up", "draining", "shunned", "replaced"] as const;
export type ServerStatus = (typeof SERVER_STATUSES)[number];

export const TOTALS = ["assigned", "moved", "orphaned", "forgotten", "expired", "shunned"] as const;
export type Total = (typeof TOTALS)[number];

export interface DirectorySettings {
  /** Milliseconds between automatic rebalancings; 0, the default: never. */
  readonly rebalanceEvery: number;
  /** The fraction of all keys that one rebalancing may move. Default 0.1. */
  readonly churn: number;
  /** Nothing moves while every server is within this fraction of its share. Default 0.1. */
  readonly tolerance: number;
  /** The weight of reports at which a server is shunned; 0: never. Default 2. */
  readonly shunAt: number;
  /** Milliseconds for which a report counts, and a server stays shunned. Default 30 000. */
  readonly shunFor: number;
}

export const DEFAULT_SETTINGS: DirectorySettings = {
  rebalanceEvery: 0,
  churn: 0.1,
  tolerance: 0.1,
  shunAt: 2,
  shunFor: 30_000,
};
