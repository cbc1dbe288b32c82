/** A lesson as a page shows it: plain data. In all texts, `backticks` mark code. */
import type { Action } from "../history.ts";

export interface LessonInfo {
  /** For URLs. */
  readonly id: string;
  readonly title: string;
  readonly question: string;
  /** The visitor may predict the answer before the first step. */
  readonly choices: readonly string[];
  /** How many steps it has. */
  readonly steps: number;
}

export interface StepView {
  readonly text: string;
  /** The step's outcome, with the observed values; null for the current step. */
  readonly outcome: string | null;
  /** Where in the history the step begins. */
  readonly start: Mark;
}

/** A place in a history: at this time, after so many of its actions. */
export interface Mark {
  readonly time: number;
  readonly actions: number;
}

export interface Conclusion {
  /** The index of the correct entry of `choices`. */
  readonly answer: number;
  readonly explanation: string;
  /** The practical consequence for users of Kvorum. */
  readonly inPractice: string;
  readonly tryNext: string;
}

export type Phase =
  /**
   * Time should stand still. The visitor does `actions` on the stage, or all at once by a button with this
   * label.
   */
  | { readonly phase: "act"; readonly button: string; readonly actions: readonly Action[] }
  /** Time should run. `speed`: virtual milliseconds per second at which the step is best watched. */
  | { readonly phase: "watch"; readonly speed: number }
  /** The lesson cannot continue from here until the history is truncated at `back`. */
  | { readonly phase: "strayed"; readonly reason: string; readonly back: Mark }
  | { readonly phase: "done"; readonly conclusion: Conclusion };

export type LessonView = Phase & {
  /** The completed steps, then the current one. */
  readonly steps: readonly StepView[];
  readonly figure: Figure | null;
};

export type Figure = TableFigure | RingFigure | TreeFigure;

export interface TableFigure {
  readonly kind: "table";
  readonly caption: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** Positions are fractions of the circle, clockwise: in their real order, but not to scale. */
export interface RingFigure {
  readonly kind: "ring";
  readonly caption: string;
  /** In order. Only those that decide about a shard. */
  readonly points: readonly { readonly position: number; readonly node: string }[];
  readonly shards: readonly {
    readonly position: number;
    readonly label: string;
    readonly node: string;
    readonly movedFrom: string | null;
  }[];
}

/**
 * A walk down two hash trees, from the root. Each level has the children of the cell that differs in the
 * level above.
 */
export interface TreeFigure {
  readonly kind: "tree";
  readonly caption: string;
  readonly levels: readonly (readonly { readonly hash: string; readonly differs: boolean }[])[];
}
