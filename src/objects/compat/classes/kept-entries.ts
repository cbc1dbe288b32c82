/** Which published entries have to stay for programs of earlier releases, and for signatures (../README.md). */
import type { Published } from "../../../api/objects/published.ts";
import { parseSignature } from "../../classes/releases/signature.ts";

/** For so long after it has last run, a program may come back in a rollback. */
const ROLLBACK_MS = 30 * 86_400_000;

/** Programs up to 0.6.0 read no history, so they would take a pruned release for one that has never run. */
export const mayOlderProgramsRead = (all: readonly Published[], now: number): boolean =>
  all.some(({ lastByOlder }) => lastByOlder > 0 && now - lastByOlder < ROLLBACK_MS);

/**
 * For each method that is still published, the signature with most arguments. It tells whether any release has ever
 * taken an argument.
 */
export function widestSignatures(all: readonly Published[], recent: readonly Published[]): Published[] {
  const methodOf = ({ entry }: Published): string => entry.split(" ", 1)[0]!;
  const methods = new Set(recent.map(methodOf));
  const widest = new Map<string, { published: Published; count: number }>();
  for (const published of all) {
    const method = methodOf(published);
    if (!methods.has(method) || !published.entry.startsWith(`${method} [`)) continue;
    const [, parameters = 0, rest] = parseSignature(published.entry.slice(method.length + 1)) ?? [];
    const count = rest === "taken" ? Infinity : parameters;
    if (count > (widest.get(method)?.count ?? 0)) widest.set(method, { published, count });
  }
  return Array.from(widest.values(), ({ published }) => published);
}
