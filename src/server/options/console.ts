/** The settings of the web console. */
export const CONSOLE_MODES = ["on", "read-only", "off"] as const;
export const CONSOLE_COLORS = ["gray", "blue", "green", "orange", "red", "purple"] as const;

export interface ConsoleSettings {
  readonly mode: (typeof CONSOLE_MODES)[number];
  /** Null: made of the cluster's id. */
  readonly name: string | null;
  readonly color: (typeof CONSOLE_COLORS)[number];
  /** Under `kvorum dev`: its own port, and whether this is that one. */
  readonly dev?: { readonly port: number; readonly here: boolean };
}

export const DEFAULT_CONSOLE: ConsoleSettings = { mode: "on", name: null, color: "gray" };
