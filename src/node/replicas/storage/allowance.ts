/**
 * Bounds what is added to a full disk by scripts that also free space or take a job: a worker has to note
 * that it has a job before it can delete it. What they free pays that back.
 */
export class Allowance {
  readonly #bytes: number;
  /** By `Trial.account`, of which there are as few as commands. */
  readonly #debts = new Map<string, number>();

  constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** An account may owe as much as stays unused, so one that only ever adds leaves half to the others. */
  take(account: string, bytes: number): boolean {
    const debt = (this.#debts.get(account) ?? 0) + bytes;
    const used = [...this.#debts.values()].reduce((sum, each) => sum + each, bytes);
    if (debt > this.#bytes - used) return false;
    this.#debts.set(account, debt);
    return true;
  }

  /** The smallest debts go first, as they are the least likely to be of an account that only adds. */
  repay(bytes: number): void {
    for (const [account, debt] of [...this.#debts].sort(([, a], [, b]) => a - b)) {
      this.#debts.set(account, Math.max(0, debt - bytes));
      bytes = Math.max(0, bytes - debt);
    }
  }
}
