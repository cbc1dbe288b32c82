/** What a node, its process and whoever supervises that agree on about restarts. */

/** "Start me again": EX_TEMPFAIL of sysexits.h. */
export const RESTART_EXIT_CODE = 75;

/** Set by a supervisor that starts the node again after that exit code. */
export const SUPERVISED_VARIABLE = "KVORUM_SUPERVISED";

export interface Restarter {
  /** Why the last restart failed, so that the former process serves again; null: it did not. */
  readonly failure: string | null;
  /** Why a new process would not start; null: nothing is known against it. */
  check(): Promise<string | null>;
  /** Stops the node in order, after the requests in flight are answered. */
  restart(): void;
}
