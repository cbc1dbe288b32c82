/** The class of the workloads' objects, as `checkers/features/objects.ts` expects it. */
import { context } from "../../../objects/classes/context.ts";

/** A whole number from 0 to `limit - 1`. `Math.random` is virtual in an application. */
export const below = (limit: number): number => Math.floor(Math.random() * limit);

export const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)]!;

export const sleep = (milliseconds: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, milliseconds));

/** The message of the only error that a method should throw. */
export const ON_PURPOSE = "on purpose";

export class Journal {
  ids: number[] = [];
  /** The checksum of all calls so far, with the time and the random number that each was given. */
  checksum = 0;
  /** The number of ids again, in a typed array, whose writes are found only by comparing. */
  count = new Uint32Array(1);

  append(id: number): number {
    const { now, random } = context();
    for (const part of [id, now % 2 ** 30, random() * 2 ** 30])
      this.checksum = Math.imul(this.checksum, 31) ^ part;
    this.ids.push(id);
    return ++this.count[0]!;
  }

  appendAndThrow(id: number): number {
    this.append(id);
    throw new Error(ON_PURPOSE);
  }

  read(): [length: number, checksum: number] {
    return [this.ids.length, this.checksum];
  }

  list(): number[] {
    return this.ids;
  }
}
