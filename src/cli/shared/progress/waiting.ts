/**
 * The "waiting for … (3 s)" line. On a terminal it is redrawn in place; elsewhere it is printed when the
 * reason changes, and again every few seconds.
 */
import type { Output } from "../context.ts";
import type { Style } from "../text/style.ts";
import { cut } from "../text/width.ts";
import { elapsedText, QUIET_MS, RedrawnLine } from "./redrawn-line.ts";

/** In a file: a new reason at most this often, the same one again after five seconds. */
const CHANGE_MS = 1_000;
const REPEAT_MS = 5_000;

export interface WaitingLine {
  /** What is waited for now. To be called often; most calls print nothing. */
  update(reason: string): void;
  /** Removes the line from a terminal. */
  clear(): void;
}

/** `start` and `now` in monotonic milliseconds. Short waits stay silent. */
export function waitingLine(
  output: Output,
  style: Style,
  now: () => number = () => performance.now(),
  prefix = "waiting for ",
): WaitingLine {
  const start = now();
  const line = new RedrawnLine(output);
  let printed: { reason: string; at: number } | null = null;

  return {
    update(reason) {
      const waited = now() - start;
      if (waited < QUIET_MS) return;
      if (!output.isTTY) {
        const quiet = printed === null ? 0 : printed.reason === reason ? REPEAT_MS : CHANGE_MS;
        if (printed !== null && now() - printed.at < quiet) return;
        printed = { reason, at: now() };
        output.write(`${prefix}${reason} (${elapsedText(waited)})\n`);
        return;
      }
      const time = ` (${elapsedText(waited)})`;
      const room = Math.max(output.columns - time.length - prefix.length - 1, 20);
      line.draw(style.dim(`${prefix}${cut(reason, room)}${time}`));
    },
    clear: () => line.erase(),
  };
}
