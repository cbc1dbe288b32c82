/** Looks up the command that the first word of `redis.call` names. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";

const MAX_KEPT_NAMES = 1024;
const MAX_NAME_BYTES = 32;

/** Remembers what the first word of a call stands for. `resolve` gets the word in lower case. */
export function byCommandName<T extends object>(resolve: (name: string) => T): (word: string) => T {
  const resolved = new Map<string, T>();
  const learn = (word: string): T => {
    // As the name of a property it is interned like a script's constants, and so compared by its address.
    const start = Object.keys({ [binaryString(binaryBytes(word.slice(0, MAX_NAME_BYTES)))]: 0 })[0]!;
    const found = resolve(start.toLowerCase());
    if (resolved.size === MAX_KEPT_NAMES) resolved.clear();
    resolved.set(start, found);
    return found;
  };
  return (word) => resolved.get(word) ?? learn(word);
}
