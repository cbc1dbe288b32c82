/** `kvorum object waiting --summary`: waiting work, counted by keyspace, method and reason. */
import { plural } from "../../../core/text/plural.ts";
import { formatAge } from "../../../core/text/quantities.ts";
import { oneLine } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";
import type { Listed } from "./waiting.ts";

/** Errors that name their object would each take a line. */
const REASONS_SHOWN = 5;

interface MethodSummary {
  readonly keyspace: string;
  readonly kind: string;
  /** Null if no server has told. */
  readonly method: string | null;
  readonly tasks: number;
  readonly objects: number;
  /** Some of its objects have more tasks than nodes list, so `tasks` may be too low. */
  readonly hasMore: boolean;
  readonly oldestAgeMilliseconds: number;
  readonly reasons: readonly { readonly reason: string; readonly tasks: number; readonly example: string }[];
}

/** The largest first. */
function groupsOf<T>(items: readonly T[], keyOf: (item: T) => string): [T, ...T[]][] {
  const groups = new Map<string, [T, ...T[]]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}

export function sumUp(objects: readonly Listed[]): MethodSummary[] {
  const all = objects.flatMap((object) => object.work.map((task) => ({ ...task, object })));
  return groupsOf(all, ({ object, kind, method = "" }) => `${object.keyspace} ${kind} ${method}`).map(
    (tasks) => ({
      keyspace: tasks[0].object.keyspace,
      kind: tasks[0].kind,
      method: tasks[0].method ?? null,
      tasks: tasks.length,
      objects: new Set(tasks.map(({ object }) => object)).size,
      hasMore: tasks.some(({ object }) => object.hasMore),
      oldestAgeMilliseconds: tasks.reduce((age, task) => Math.max(age, task.ageMilliseconds), 0),
      reasons: groupsOf(tasks, ({ reason }) => reason).map((same) => ({
        reason: same[0].reason,
        tasks: same.length,
        example: same[0].object.name,
      })),
    }),
  );
}

export function summaryText(summary: MethodSummary, style: Style): string {
  const { keyspace, kind, method, tasks, objects, hasMore, oldestAgeMilliseconds, reasons } = summary;
  const title = oneLine(`${keyspace}, ${kind}${method === null ? "" : ` ${method}()`}`);
  const count = `${hasMore ? "at least " : ""}${plural(tasks, "task")} in ${plural(objects, "object")}`;
  const lines = reasons
    .slice(0, REASONS_SHOWN)
    .map((each) =>
      oneLine(`  ${plural(each.tasks, "task")}, as in ${keyspace}:${each.example}: ${each.reason}`),
    );
  if (reasons.length > REASONS_SHOWN)
    lines.push(`  and ${plural(reasons.length - REASONS_SHOWN, "other reason")}, which --json lists`);
  return `${style.bold(title)}: ${count}, for up to ${formatAge(oldestAgeMilliseconds)}\n${lines.join("\n")}\n`;
}
