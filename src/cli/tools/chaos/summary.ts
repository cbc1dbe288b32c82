/** The summary that `kvorum chaos` prints at the end of a run. */
import { formatDuration } from "../../../core/text/quantities.ts";
import { formatVerdict } from "../../../sim/checkers/verdict.ts";
import type { Style } from "../../shared/text/style.ts";
import type { ChaosOptions, ChaosResult } from "./run.ts";

/** Shows each violation with the operations that contradict each other, and names what was `wanted` but never happened. */
export function summaryOf(
  result: ChaosResult,
  wanted: Required<Pick<ChaosOptions, "faults" | "changes">>,
  style: Style,
): string {
  const { events, struck, changed, gap, judgements, exitCode } = result;
  const count = (type: string): string =>
    `${events.filter((event) => event.type === type).length.toLocaleString("en")} ${type}`;
  const listed = (counts: ReadonlyMap<string, number>): string =>
    [...counts].map(([name, times]) => `${name} ${times}`).join(", ") || "none";
  const skipped = [
    ...wanted.faults.filter((fault) => !struck.has(fault)),
    ...wanted.changes.filter((change) => !changed.has(change)).map((change) => `changes of ${change}`),
  ].join(", ");
  const lines = [
    "",
    `operations  ${count("ok")}, ${count("fail")}, ${count("info")}`,
    `faults      ${listed(struck)}`,
    `changes     ${listed(changed)}`,
    ...(skipped === "" ? [] : [`skipped     ${skipped}`]),
    `longest time without an acknowledged operation: ${(gap.milliseconds / 1000).toFixed(2)} s ` +
      `(from ${formatDuration(gap.at)} on)`,
  ];
  for (const { property, verdict } of judgements) {
    const mark =
      verdict.ok === true ? "ok       " : verdict.ok === false ? style.red("VIOLATED ") : "unknown  ";
    lines.push(`${mark}   ${property}`);
    if (verdict.ok !== true)
      lines.push(
        ...formatVerdict(verdict)
          .split("\n")
          .map((line) => `  ${line}`),
      );
  }
  const words = { 0: "everything holds", 1: "violated", 3: "undecided, which is not ok" } as const;
  const holds =
    style.bold(words[0]) + (skipped === "" ? "" : style.yellow(`, but this run did not try ${skipped}`));
  lines.push(`verdict     ${exitCode === 0 ? holds : style.red(words[exitCode])}`, "");
  return lines.join("\n");
}
