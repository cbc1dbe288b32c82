/** Waiting for a cluster whose nodes come and go. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus } from "../../api/status.ts";
import type { CliContext } from "../context.ts";
import { urlOfHost } from "../remote/http-client.ts";
import { waitingLine } from "../progress/waiting.ts";

const POLL_MS = 500;

/** The URLs of the other nodes, to ask about one that is about to stop. */
export const urlsBeside = ({ nodes }: NodeStatus, name: string): string[] =>
  nodes.filter((info) => info.name !== name && info.http !== "").map(({ http }) => urlOfHost(http));

/** Polls until there is no blocker, and returns null. Returns the last blocker on timeout. */
export async function poll(
  blocker: () => Promise<string | null>,
  timeoutMs: number,
  onBlocker?: (found: string) => void,
): Promise<string | null> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const found = await blocker();
    if (found === null || performance.now() >= deadline) return found;
    onBlocker?.(found);
    // Jitter, so that two operators who block each other do not stay in lockstep.
    await sleep(POLL_MS * (0.5 + Math.random()));
  }
}

/** Like `poll`, but shows what it is waiting for. */
export function waitFor(
  what: string,
  blocker: () => Promise<string | null>,
  timeoutMs: number,
  { stderr, style }: CliContext,
): Promise<string | null> {
  const line = waitingLine(stderr, style);
  return poll(blocker, timeoutMs, (found) => line.update(`${what}: ${found}`)).finally(() => line.clear());
}
