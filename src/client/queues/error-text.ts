/** Formats what a handler threw as the error text stored with its job. */
import { MAX_NOTE_BYTES } from "../../api/types/queue/limits.ts";

/** The maximum number of nested errors to include. */
const MAX_ERRORS = 12;
const UNPRINTABLE = "An object was thrown that JSON cannot show.";

interface Entry {
  readonly heading: string;
  readonly frames: readonly string[];
}

/** Checks the shape: `instanceof` fails for errors of other realms, such as Node's own modules under Jest. */
const isError = (value: unknown): value is Error & Record<string, unknown> =>
  value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";

/**
 * Formats the error with its stack, then its `cause` and `errors` with theirs. Messages get the byte budget
 * first, so that neither a long stack nor one long message hides a cause. Never throws.
 */
export function errorText(thrown: unknown): string {
  let entries: readonly Entry[];
  try {
    entries = entriesOf(thrown);
  } catch {
    // A getter or a proxy has thrown. The job must fail all the same.
    return UNPRINTABLE;
  }
  const headings = entries.map(({ heading }) => heading);
  let room = MAX_NOTE_BYTES - (entries.length - 1);
  // Shortest first, so that the unused part of an equal share goes to the longer headings.
  const bySize = [...headings.keys()].sort((a, b) => headings[a]!.length - headings[b]!.length);
  for (const [done, at] of bySize.entries()) {
    headings[at] = cut(headings[at]!, Math.floor(room / (headings.length - done)));
    room -= sizeOf(headings[at]);
  }
  const stacks = entries.map(() => "");
  for (let depth = 0; room > 0 && entries.some(({ frames }) => depth < frames.length); depth++)
    for (const [at, { frames }] of entries.entries()) {
      const line = depth < frames.length ? `\n${frames[depth]}` : "";
      room -= sizeOf(line);
      if (room >= 0) stacks[at] += line;
    }
  return headings.map((heading, at) => heading + stacks[at]).join("\n");
}

function entriesOf(thrown: unknown): Entry[] {
  const entries: Entry[] = [];
  const seen = new Set<unknown>();
  let isCut = false;
  const visit = (value: unknown, label: string): void => {
    if (seen.has(value)) return;
    if (entries.length === MAX_ERRORS) return void (isCut = true);
    if (!isError(value)) return void entries.push({ heading: label + valueText(value), frames: [] });
    seen.add(value);
    entries.push({ heading: label + headingOf(value), frames: framesOf(value) });
    const { cause, errors, name } = value;
    if (cause !== undefined) visit(cause, "Caused by: ");
    if (Array.isArray(errors))
      for (const [at, one] of errors.entries()) visit(one, `Error ${at + 1} of ${errors.length}: `);
    // What `using` throws when both its block and the disposal have failed.
    if (name === "SuppressedError") {
      visit(value["error"], "Caused by: ");
      visit(value["suppressed"], "Suppressed: ");
    }
  };
  visit(thrown, "");
  return isCut ? [...entries, { heading: "… and more errors", frames: [] }] : entries;
}

/**
 * The start of the stack, unless the message was changed since. An error without a message shows its code.
 */
function headingOf(error: Error & Record<string, unknown>): string {
  const { stack, message, code } = error;
  const isCurrent = typeof stack === "string" && stack.includes(message);
  const heading = isCurrent && message !== "" ? stack.slice(0, headingEnd(error)) : String(error);
  return message === "" && typeof code === "string" ? `${heading}: ${code}` : heading;
}

/** Where the frames begin; 0 if the stack lacks the message, as it does in Firefox and Safari. */
function headingEnd({ stack = "", message }: Error): number {
  const at = stack.indexOf(message);
  return at < 0 ? 0 : `${stack}\n`.indexOf("\n", at + message.length);
}

const framesOf = (error: Error): string[] =>
  typeof error.stack === "string"
    ? error.stack
        .slice(headingEnd(error))
        .split("\n")
        .filter((line) => line !== "")
    : [];

function valueText(value: unknown): string {
  if (typeof value !== "object") return String(value);
  const seen = new Set<unknown>();
  const shown = (_name: string, part: unknown): unknown => {
    if (typeof part === "bigint") return String(part);
    if (typeof part !== "object" || part === null) return part;
    if (seen.has(part)) return "[shown before]";
    seen.add(part);
    return isError(part) ? { error: headingOf(part), cause: part.cause, errors: part["errors"] } : part;
  };
  try {
    return JSON.stringify(value, shown) ?? UNPRINTABLE;
  } catch {
    return UNPRINTABLE;
  }
}

const sizeOf = (text: string): number => new TextEncoder().encode(text).length;

/** Truncates at a character boundary. */
const cut = (text: string, bytes: number): string =>
  text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
