/** Queues and jobs for a terminal. */
import { JOB_STATES, type JobState } from "../../../api/types/queue/limits.ts";
import type { QueueStats } from "../../../api/types/queue/replies.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import type { JsonBytes } from "../../../server/http/data/inputs.ts";
import type { JsonJob } from "../../../server/http/data/queues/schemas.ts";
import { textOf } from "../../shared/remote/data.ts";
import { oneLine, printable } from "../../shared/text/printable.ts";
import { type Style } from "../../shared/text/style.ts";
import { table } from "../../shared/text/table.ts";
import { width } from "../../shared/text/width.ts";

function cut(text: string, room: number): string {
  const letters = [...oneLine(text.slice(0, 2 * room + 2))];
  return letters.length > room ? `${letters.slice(0, room - 1).join("")}…` : letters.join("");
}

export function queuesText(
  queues: readonly (QueueStats & { readonly name: string })[],
  style: Style,
): string {
  const figures = [...JOB_STATES, "oldest", "running"].map((name) => ({
    title: name.toUpperCase(),
    align: "right" as const,
  }));
  const rows = queues.map((queue) => [
    style.bold(oneLine(queue.name)),
    ...JOB_STATES.map((state) => {
      const count = queue[state].toLocaleString("en-US");
      return state === "dead" && queue.dead > 0 ? style.red(count) : count;
    }),
    queue.waiting === 0 ? "-" : formatDuration(queue.oldestAge),
    queue.oldestActiveId ? formatDuration(queue.oldestActiveAge) : "-",
    notesOf(queue, style),
  ]);
  return table(["QUEUE", ...figures, ""], rows, style);
}

function notesOf({ heldGroups, paused, concurrency, rate, schedules }: QueueStats, style: Style): string {
  return [
    heldGroups > 0 && style.red(`${plural(heldGroups, "group")} held`),
    paused && style.yellow("paused"),
    concurrency !== null && `${concurrency} at a time`,
    rate !== null && `${rate.max} in ${rate.per < 1000 ? `${rate.per} ms` : formatDuration(rate.per)}`,
    schedules > 0 && plural(schedules, "schedule"),
  ]
    .filter((note) => note !== false)
    .join(", ");
}

const TIMES = {
  waiting: ["DUE", "dueAt"],
  delayed: ["DUE", "dueAt"],
  blocked: ["ADDED", "addedAt"],
  active: ["LEASE ENDS", "leaseEndsAt"],
  completed: ["FINISHED", "finishedAt"],
  dead: ["DIED", "finishedAt"],
} as const;

const NARROWEST = 16;

/** A table of jobs in one state. Empty columns are omitted, and long texts share the remaining width. */
export function jobsText(jobs: readonly JsonJob[], state: JobState, lineWidth: number, style: Style): string {
  const [timeTitle, time] = TIMES[state];
  const now = Date.now();
  const relative = (at: number): string =>
    at > now ? `in ${formatDuration(at - now)}` : `${formatDuration(now - at)} ago`;
  const columnsOf = (all: Readonly<Record<string, (job: JsonJob) => JsonBytes | null>>) =>
    Object.entries(all)
      .map(([title, of]) => ({ title, cells: jobs.map((job) => textOf(of(job) ?? "")) }))
      .filter(({ cells }) => cells.some((cell) => cell !== ""));
  const short = columnsOf({
    ID: ({ id }) => oneLine(id),
    [timeTitle]: (job) => relative(job[time]!),
    STARTED: ({ startedAt }) => (state === "active" && startedAt ? relative(startedAt) : null),
    ATTEMPT: ({ attempt, attempts }) => (attempt === 0 ? null : `${attempt}/${attempts}`),
    PRIORITY: ({ priority }) => (priority === 0 ? null : String(priority)),
    GROUP: ({ group, holdsGroup }) => cut(group ?? "", NARROWEST) + (holdsGroup ? " (held)" : ""),
  });
  const long = columnsOf({
    PROGRESS: ({ progress }) => progress,
    DATA: ({ data }) => data,
    RESULT: ({ result }) => result,
    ERROR: ({ error }) => error,
  });
  const taken = ({ title, cells }: (typeof short)[number]): number =>
    Math.max(title.length, ...cells.map(width)) + 2;
  let left = short.reduce((room, column) => room - taken(column), lineWidth);
  for (const [i, column] of long.entries()) {
    const room = Math.max(NARROWEST, Math.floor(left / (long.length - i)));
    column.cells = column.cells.map((cell) => cut(cell, room));
    left -= taken(column);
  }
  const columns = [...short, ...long];
  return table(
    columns,
    jobs.map((_, row) => columns.map(({ cells }) => cells[row]!)),
    style,
  );
}

const LABEL_WIDTH = 18;

/** All of one job. */
export function jobText(job: JsonJob, style: Style): string {
  return Object.entries(job)
    .map(([field, value]) => {
      if (value === null || value === 0 || value === false) return "";
      const label = field.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
      const text =
        value === true
          ? "yes"
          : typeof value !== "number"
            ? textOf(value)
            : field.endsWith("At")
              ? new Date(value).toISOString()
              : String(value);
      return `${style.dim(label.padEnd(LABEL_WIDTH))}${printable(text).replaceAll("\n", `\n${" ".repeat(LABEL_WIDTH)}`)}\n`;
    })
    .join("");
}
