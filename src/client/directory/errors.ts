import { KvorumError } from "../../core/errors.ts";
import type { Owner } from "../../data/types/directory/replies.ts";

/** `not-mine`: definite. The request was not begun. */
export class NotMineError extends KvorumError {
  readonly key: string;
  /** Whose it is; null if the server cannot tell. */
  readonly owner: Owner | null;

  constructor(key: string, owner: Owner | null = null) {
    const whose = owner === null ? "is not served here now" : `is served by ${JSON.stringify(owner.name)}`;
    super("not-mine", `${JSON.stringify(key)} ${whose}.`);
    this.key = key;
    this.owner = owner;
  }
}

const NOT_CONNECTED: readonly unknown[] = [
  "unreachable",
  "ECONNREFUSED",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EAI_AGAIN",
  "UND_ERR_CONNECT_TIMEOUT",
];

/** No connection came about, so the request can be sent again. `fetch` has the reason as its error's cause. */
export function isUnreachable(error: unknown): boolean {
  return [error, (error as Error | null)?.cause].some((one) => {
    const { code, syscall } = (one ?? {}) as { readonly code?: unknown; readonly syscall?: unknown };
    return syscall === "connect" || NOT_CONNECTED.includes(code);
  });
}
