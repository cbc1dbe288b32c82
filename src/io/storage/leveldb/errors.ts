/** Turns LevelDB's errors, and damage in its files, into `DiskError`s. */
import { join } from "node:path";
import { DiskError } from "../../../core/world.ts";

export interface FileDamage {
  readonly file: string;
  readonly offset: number;
  readonly why: string;
}

export const errorOf = (path: string, { file, offset, why }: FileDamage): DiskError =>
  new DiskError("corrupt", join(path, file), `offset ${offset}: ${why}`);

/**
 * classic-level wraps the reason of a failed open in a `cause`; LevelDB has a code for some kinds and words
 * for the others.
 */
export function diskError(error: unknown, path: string): DiskError {
  if (error instanceof DiskError) return error;
  const parts: string[] = [];
  let code = "";
  let rest: unknown = error;
  while (rest instanceof Error) {
    parts.push(rest.message);
    if ("code" in rest && typeof rest.code === "string") code = rest.code;
    rest = rest.cause;
  }
  const text = parts.join(": ");
  return new DiskError(kindOf(code, text), path, text);
}

function kindOf(code: string, text: string): DiskError["kind"] {
  if (code === "LEVEL_LOCKED") return "locked";
  if (code === "LEVEL_CORRUPTION") return "corrupt";
  if (/No space left on device|ENOSPC|Disk quota exceeded|EDQUOT|not enough space on the disk/.test(text))
    return "full";
  if (/too many open files|file table overflow|No file descriptors available/i.test(text))
    return "descriptors";
  return "io";
}
