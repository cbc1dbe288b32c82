/** The virtual time of a run, what is told about it, and how it fails. */
import { Scheduler } from "../../src/sim/scheduler.ts";
import { CLIENT } from "./plan.ts";

/** Ends a run. The message is one sentence on what the solution did wrong. */
export class Violation extends Error {
  readonly explanation: readonly string[];

  constructor(problem: string, explanation: readonly string[] = [], options?: ErrorOptions) {
    super(problem, options);
    this.explanation = explanation;
  }
}

export interface Line {
  readonly time: number;
  /** A function, because most lines are never shown. */
  readonly text: () => string;
  /** Shown only with `--messages`. */
  isDetail: boolean;
  /** The arrival of a message that made its receiver act. It is shown even if an equal one came before. */
  isCause?: true;
  /** A fault or its end. It is shown however long the history is. */
  readonly isFault?: true;
}

export class Timeline extends Scheduler {
  readonly lines: Line[] = [];
  /** The arrival of the message that a node is handling. */
  cause: Line | undefined;

  say(text: () => string, isDetail = false): void {
    this.lines.push({ time: this.now(), text, isDetail });
  }

  sayFault(text: () => string): void {
    this.lines.push({ time: this.now(), text, isDetail: false, isFault: true });
  }

  showCause(): void {
    if (this.cause === undefined) return;
    this.cause.isDetail = false;
    this.cause.isCause = true;
  }
}

export const nameOf = (node: number): string => (node === CLIENT ? "a client" : `n${node}`);

export const namesOf = (nodes: readonly number[]): string =>
  nodes
    .toSorted((a, b) => a - b)
    .map(nameOf)
    .join(", ")
    .replace(/, (?=[^,]*$)/, " and ");

export const show = (value: unknown): string =>
  JSON.stringify(value, (_, part: unknown) => {
    if (typeof part === "bigint") return String(part);
    return part instanceof Set || part instanceof Map ? [...part] : part;
  });
