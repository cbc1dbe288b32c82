/** Output shared by `kvorum doctor` and `kvorum recover`. */
import type { ShardReport } from "../../../node/lifecycle/recovery/losses.ts";
import type { Note, Problem } from "../../../node/report/diagnosis.ts";
import { alike, listOf } from "../../../node/report/phrases.ts";
import type { CliContext } from "../../shared/context.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { printable } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";
import { table } from "../../shared/text/table.ts";

/** With more, a keyspace is one row. */
const MAX_ROWS = 40;

/** A finding without a severity is a note. */
export const problemsText = (problems: readonly (Note & Partial<Problem>)[], style: Style): string =>
  problems
    .map(({ severity, code, text, advice }) => {
      const labels = { critical: style.red("critical"), warning: style.yellow("warning ") };
      const label = severity === undefined ? "note    " : labels[severity];
      return `${label}  ${printable(text)} ${style.dim(`[${code}]`)}\n          ${printable(advice)}\n`;
    })
    .join("");

export function shardsText(shards: readonly ShardReport[], style: Style): string {
  const title = ({ keyspace, shard }: ShardReport): string =>
    `${keyspace}/${shards.length > MAX_ROWS ? "*" : shard}`;
  const rows = alike(shards, title).map((same) => {
    const sum = (field: "keys" | "tail" | "left" | "replicas"): string =>
      same.reduce((total, shard) => total + shard[field], 0).toLocaleString("en-US");
    const times = same
      .flatMap(({ lastWrite }) => (lastWrite === null ? [] : new Date(lastWrite).toISOString()))
      .sort();
    return [
      title(same[0]),
      same[0].replication,
      `${sum("left")} of ${sum("replicas")}`,
      printable(listOf([...new Set(same.flatMap(({ sources }) => sources))])) || style.red("lost"),
      sum("keys"),
      sum("tail"),
      times.length > 1 ? `${times[0]!} to ${times.at(-1)!}` : (times[0] ?? "-"),
    ];
  });
  const columns = ["SHARD", "PROTOCOL", "COPIES", "FROM", "KEYS", "TAIL", "LAST WRITE"];
  return table(
    columns.map((name) => ({ title: name, align: name === "KEYS" || name === "TAIL" ? "right" : "left" })),
    rows,
    style,
  );
}

/** Says on standard error what takes so long. `work` may tell how many of its shards are done. */
export const during = <T>(
  task: string,
  context: CliContext,
  work: (onShard: (done: number, total: number) => void) => Promise<T>,
): Promise<T> =>
  withProgress(context, (progress) => {
    progress.update(task);
    return work((done, total) => progress.update(task, { done, total, unit: "shard" }));
  });
