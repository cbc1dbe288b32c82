/** Asks the person at the terminal before a step that is hard to take back. */
import { createInterface } from "node:readline";
import type { CliContext } from "../context.ts";

export const canAsk = ({ stdin, stderr }: CliContext): boolean => stdin.isTTY === true && stderr.isTTY;

/**
 * False without a terminal, and at the end of the input. A command that handles Ctrl-C itself must pass its `signal`,
 * whose reason is then thrown.
 */
export async function isConfirmed(
  context: CliContext,
  question: string,
  signal?: AbortSignal,
): Promise<boolean> {
  if (!canAsk(context)) return false;
  context.stderr.write(`${question} [y/N] `);
  const lines = createInterface({ input: context.stdin, terminal: false, ...(signal && { signal }) });
  try {
    const first = await lines[Symbol.asyncIterator]().next();
    if (signal?.aborted) context.stderr.write("\n");
    signal?.throwIfAborted();
    return first.done !== true && /^y(es)?$/i.test(first.value.trim());
  } finally {
    lines.close();
  }
}
