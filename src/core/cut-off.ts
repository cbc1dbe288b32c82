/**
 * The error that ends a watch on a node that no longer receives its shard's changes. The code is `no-leader`,
 * on which clients of every version try another node; the detail distinguishes it from a node that is
 * starting.
 */
import type { ErrorCode } from "./errors.ts";

const PREFIX = "This node is cut off";

/** `reason` is a clause, such as "it knows no leader of the shard". */
export const cutOffDetail = (reason: string): string => `${PREFIX}: ${reason}.`;

export const isCutOff = (code: ErrorCode, detail: string): boolean =>
  code === "no-leader" && detail.startsWith(PREFIX);
