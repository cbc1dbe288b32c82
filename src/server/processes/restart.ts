/** The restart contract between a node, its process and the process's supervisor. */

/** "Start me again": EX_TEMPFAIL of sysexits.h. */
export const RESTART_EXIT_CODE = 75;

/** Set by a supervisor that starts the node again after that exit code. */
export const SUPERVISED_VARIABLE = "KVORUM_SUPERVISED";

export interface Restarter {
  /** Why the last restart failed, so that the former process serves again; null: it did not. */
  readonly failure: string | null;
  /** Returns why a new process would fail to start, or null if no problem is known. */
  check(): Promise<string | null>;
  /** Stops the node in order, after the requests in flight are answered. */
  restart(): void;
}
