/** A run of `simulate` has failed. `cause` is what was thrown in it, if anything. */
export class SimulationError extends Error {
  override readonly name = "SimulationError";
  /** Repeats the failure. */
  readonly seed: number;

  constructor(message: string, seed: number, cause: unknown) {
    super(message, cause === undefined ? {} : { cause });
    this.seed = seed;
  }
}
