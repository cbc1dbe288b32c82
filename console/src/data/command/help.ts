/** Completion and help, from the node's own descriptions of its commands. */
import type { Output } from "../../api/index.ts";

export type Manual = Output<"GET /v1/commands">;

export interface Completion {
  readonly word: string;
  readonly summary: string;
  /** The whole line with this completion applied. */
  readonly line: string;
}

const MAX_COMPLETIONS = 8;

const normal = (line: string): string => line.trimStart().replace(/\s+/g, " ").toUpperCase();

/** Subcommands are sorted behind their command. */
export const entryFor = (manual: Manual, line: string): Manual[number] | undefined =>
  manual.findLast(({ name }) => `${normal(line.slice(0, 100))} `.startsWith(`${name} `));

/** Commands, subcommands, and the options in a command's syntax. */
export function completions(manual: Manual, line: string): readonly Completion[] {
  const typed = normal(line);
  if (typed === "") return [];
  const commands = manual
    .filter(
      ({ name, effect }) =>
        effect !== "connection" && name.startsWith(typed) && !name.includes(" ", typed.length),
    )
    .map(({ name, summary }) => ({ word: name, summary, line: `${name} ` }));
  const begun = /\S+ .* ([A-Z_]+)$/.exec(typed.slice(-200))?.[1];
  if (commands.length > 0 || begun === undefined) return commands.slice(0, MAX_COMPLETIONS);
  return [...new Set(entryFor(manual, line)?.syntax.match(/\b[A-Z_]{2,}\b/g))]
    .filter((word) => word.startsWith(begun))
    .map((word) => ({ word, summary: "", line: `${line.slice(0, -begun.length)}${word} ` }));
}

/** `topic`: a command, `@group`, or nothing. */
export function helpText(manual: Manual, topic: string): string {
  const wanted = normal(topic);
  const entries = manual.filter(
    ({ name, group }) =>
      `${name} `.startsWith(`${wanted} `) || wanted.replace(/^@/, "") === group.toUpperCase(),
  );
  if (entries.length > 0)
    return entries.map(({ name, syntax, summary }) => `${name} ${syntax}\n  ${summary}`).join("\n");
  const groups = [...new Set(manual.map(({ group }) => `@${group}`))].sort().join(" ");
  return `${topic && `There is no command "${topic}".\n`}HELP takes a command, or one of these groups:\n${groups}`;
}
