/**
 * The states of a live object. Its memory and its ownership change independently, since it may have to leave at any time.
 *
 * ```
 *                        a task comes            claimed
 *   memory    unloaded ───────────────▶ loading ─────────▶ loaded
 *                ▲                         │ failed           │ a commit failed, or another server has written
 *                └─────────────────────────┴──────────────────┘
 *
 *   ownership serving ── stop ──▶ leaving ── the last commit has ended ──▶ gone
 *                └── one of its own steps has thrown, or it stops while idle ──┘
 * ```
 */
import { invariant } from "../../../core/assert.ts";

export type MemoryState = "unloaded" | "loading" | "loaded";
export type Ownership = "serving" | "leaving" | "gone";

const NEXT: Readonly<Record<MemoryState, readonly MemoryState[]>> = {
  unloaded: ["loading"],
  loading: ["loaded", "unloaded"],
  loaded: ["unloaded"],
};

/** Returns `to`, and throws unless the diagram has that step. */
export function nextState(from: MemoryState, to: MemoryState): MemoryState {
  invariant(NEXT[from].includes(to), () => `An object that is ${from} cannot become ${to}.`);
  return to;
}
