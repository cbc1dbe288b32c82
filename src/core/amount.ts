/** The progress of a long-running task. */
export interface Amount {
  readonly done: number;
  /** If absent or exceeded, the total is unknown: the count and the rate are shown without a bar. */
  readonly total?: number | undefined;
  /** In the singular. Amounts of `byte` are shown as sizes. */
  readonly unit: string;
}
