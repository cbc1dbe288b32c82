/** Waiting for a cluster whose nodes come and go. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus } from "../../node/api.ts";
import type { CliContext } from "../context.ts";
import { urlOfHost } from "../http-client.ts";
import { waitingLine } from "../text/waiting.ts";

const POLL_MS = 500;

/** Where to ask about a node that is about to go. */
export const urlsBeside = ({ nodes }: NodeStatus, name: string): string[] =>
  nodes.filter((info) => info.name !== name && info.http !== "").map(({ http }) => urlOfHost(http));

/** Asks until there is no obstacle. Returns the last one if the time is over first, else null. */
export async function poll(
  obstacle: () => Promise<string | null>,
  timeoutMs: number,
  onObstacle?: (found: string) => void,
): Promise<string | null> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const found = await obstacle();
    if (found === null || performance.now() >= deadline) return found;
    onObstacle?.(found);
    // At random, so that two operators who are in each other's way do not stay in step.
    await sleep(POLL_MS * (0.5 + Math.random()));
  }
}

/** The same, and says what it waits for. */
export function waitFor(
  what: string,
  obstacle: () => Promise<string | null>,
  timeoutMs: number,
  { stderr, style }: CliContext,
): Promise<string | null> {
  const line = waitingLine(stderr, style);
  return poll(obstacle, timeoutMs, (found) => line.update(`${what}: ${found}`)).finally(() => line.clear());
}
