/**
 * A simulated machine's black box, and the injection point for killers: requests that harm the process that
 * runs them.
 */
import type { Operation } from "../../data/engine/log/batch.ts";
import type { BlackBox, Interrupts, Stage } from "../../node/replicas/quarantine/black-box.ts";
import { PlantedException, type SimulatedClock, Unwinding } from "../simulated-clock.ts";

/**
 * `throw`: an exception. `stall`: computes for five seconds, then completes. `loop`: computes forever.
 * `exhaust`: computes briefly, then dies without a message, as when out of memory. `abort`: dies that way at
 * once. Computing takes no virtual time.
 */
export const KILLS = ["throw", "stall", "loop", "exhaust", "abort"] as const;

export type Kill = (typeof KILLS)[number];

/** Called before every operation that a host runs; returns null for a harmless one. */
export type Killer = (operation: Operation, host: string, stage: Stage) => Kill | null;

const BUSY_MS = { stall: [100, 5000], loop: [100, 5000, 3_600_000], exhaust: [100], abort: [] } as const;

export class SimulatedBox {
  note: string | null = null;
  readonly #kept = new Map<string, string>();

  kept(instance: string): string | null {
    return this.#kept.get(instance) ?? null;
  }

  forProcess(
    clock: SimulatedClock,
    killOf: (operation: Operation, stage: Stage) => Kill | null,
    die: () => void,
  ): BlackBox {
    let lastNote = this.note;
    const harm = (kill: Kill, interrupts: Interrupts): void => {
      if (kill === "throw") throw new PlantedException(die);
      for (const milliseconds of BUSY_MS[kill]) interrupts.onBusy(milliseconds);
      if (kill === "stall") return;
      die();
      throw new Unwinding();
    };
    return {
      enter: (operation, interrupts, stage) => {
        const kill = clock.killed ? null : killOf(operation, stage);
        if (kill !== null) harm(kill, interrupts);
      },
      leave: () => undefined,
      note: (text) => {
        if (!clock.killed) this.note = text;
      },
      takeNote: () => {
        const note = lastNote;
        lastNote = null;
        return note;
      },
      keep: (instance, text) => {
        if (!clock.killed) this.#kept.set(instance, text);
        return !clock.killed;
      },
      kept: (instance) => this.kept(instance),
      end: die,
    };
  }
}
