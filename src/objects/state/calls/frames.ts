/** The stack of a user's error, as it travels to the process that reports the error or raises it again. */
import { scopes } from "./scope.ts";
import { type ErrorRecord, recordOf } from "../errors.ts";
import { utf8Length } from "../values/storable.ts";

/** Bounds the frames as JSON, since they are stored with the reply to their call. */
const MAX_FRAMES_BYTES = 2_048;
const MAX_LINE_LENGTH = 300;
const MAX_CAUSES = 3;
const MAX_FRAMES_OF_CAUSE = 3;

/** The errors that engines throw. */
export const looksLikeBug = ({ name }: ErrorRecord): boolean =>
  /^(?:Type|Reference|Range|Syntax|URI|Assertion)Error$/.test(name);

/** Adds the stack of `thrown` and of its causes, unless the error is an answer for a visitor. Never throws. */
export function withFrames(error: ErrorRecord, thrown: unknown): ErrorRecord {
  if (error.name === "PublicError") return error;
  const lines = linesOf(thrown).map((line) => line.slice(0, MAX_LINE_LENGTH));
  if (lines.length === 0) return error;
  const room = (): number => MAX_FRAMES_BYTES - utf8Length(JSON.stringify(lines.join("\n")));
  while (room() < 0) lines.pop();
  // The sizes of messages shape a simulated run, which must not depend on the paths of the source files.
  const padding = scopes().isSimulating === true ? " ".repeat(room()) : "";
  return { ...error, frames: lines.join("\n") + padding };
}

export const withoutFrames = ({ frames: _frames, ...error }: ErrorRecord): ErrorRecord => error;

function linesOf(thrown: unknown, depth = 0): string[] {
  try {
    const { stack, cause } = Object(thrown) as Partial<Error>;
    // An error from a call of another object has its causes in its stack.
    const frames = String(stack).match(/^ +(?:at|Caused by) .*/gm) ?? [];
    const own = depth === 0 ? frames : frames.slice(0, MAX_FRAMES_OF_CAUSE);
    if (cause === undefined || depth === MAX_CAUSES) return own;
    const { name, message } = recordOf(cause);
    return [...own, `  Caused by ${name}: ${message}`, ...linesOf(cause, depth + 1)];
  } catch {
    // Anything can be thrown, also an object whose getters throw.
    return [];
  }
}
