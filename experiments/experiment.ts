// What the experiments' `measure` and `render` have in common. scripts/experiment-pages.mjs explains the two.

/** Receives progress messages. */
export type Say = (line: string) => void;

export interface Rendered {
  /** Markdown. */
  readonly page: string;
  /** SVG. */
  readonly plot: string;
}
