/** What the patched functions of a test build consult. See schemata.ts. */

export class BugSwitch {
  /** The name of the bug that is switched on. */
  active: string | null = null;
  /** The name of the safeguard that is switched off. */
  without: string | null = null;
  /** An exception which shows that the bug's replacement names something that is not there. */
  staleName: Error | null = null;

  isOn(patch: string): boolean {
    return patch === this.active || patch === this.without;
  }

  /** Sees every exception that leaves a patched function, and returns it. */
  note(error: unknown): unknown {
    if (error instanceof ReferenceError || error instanceof TypeError) this.staleName ??= error;
    return error;
  }
}

export const plantedBug = new BugSwitch();
