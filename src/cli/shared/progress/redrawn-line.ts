import { formatDuration } from "../../../core/text/quantities.ts";
import type { Output } from "../context.ts";

/** Shorter work shows no line. */
export const QUIET_MS = 400;

/** The last line of a terminal, which is written again in place. It must be narrower than the terminal. */
export class RedrawnLine {
  readonly #output: Output;
  #shown = "";

  constructor(output: Output) {
    this.#output = output;
  }

  draw(line: string): void {
    if (line !== this.#shown) this.#output.write(`\r${line}\u001b[K`);
    this.#shown = line;
  }

  erase(): void {
    if (this.#shown !== "") this.draw("");
  }
}

/** In whole seconds after the first, so that the line keeps still. */
export function elapsedText(milliseconds: number): string {
  const step = milliseconds < 1_000 ? 100 : 1_000;
  return formatDuration(Math.floor(milliseconds / step) * step);
}
