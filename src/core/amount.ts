/** How much of some long work is done. */
export interface Amount {
  readonly done: number;
  /** Unknown where it is absent or has been passed: then the count and the rate are shown, without a bar. */
  readonly total?: number | undefined;
  /** In the singular. Amounts of `byte` are shown as sizes. */
  readonly unit: string;
}
