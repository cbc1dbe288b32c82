/** Checks that a version identifies one state of its key forever, even where acknowledged writes are lost. */
import type { Operation } from "../history/event.ts";
import { ACCEPTED, refused, type Verdict } from "./verdict.ts";

/** Checks the reads and writes that report a version. Every write must have a unique value. */
export function checkVersions(operations: readonly Operation[]): Verdict {
  const values = new Map<string, string>();
  for (const { f, key, input, output, outcome, version } of operations) {
    if (outcome !== "ok" || version === undefined) continue;
    const name = `version ${version} of ${String(key)}`;
    const value = String(f === "write" ? input : output);
    const known = values.get(name) ?? value;
    if (known !== value) return refused(`${name} was given to two values, ${known} and ${value}`);
    values.set(name, value);
  }
  return ACCEPTED;
}
