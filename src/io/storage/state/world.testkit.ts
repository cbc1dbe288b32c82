/** Adapters for tests of storage: callbacks as promises, and bytes as text. */
import type { Done } from "../../../core/world.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";

/** The result of one callback-style call as a promise. Fails when it calls back before it has returned, or twice. */
export function call<T>(start: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    let returned = false;
    let answered = false;
    start((error, value) => {
      if (!returned) reject(new Error("called back before it returned"));
      else if (answered) throw new Error("called back twice");
      answered = true;
      if (error !== null) reject(error);
      else resolve(value as T);
    });
    returned = true;
  });
}

export const bytes = (text: string): Uint8Array => binaryBytes(text);
export const text = (value: Uint8Array | undefined): string | undefined =>
  value === undefined ? undefined : binaryString(value);
