/**
 * Renaming with retries. Windows refuses to replace a file or move a folder while it is open, and virus
 * scanners and indexers briefly open every new file. On other systems these are Node's own functions.
 */
import * as fs from "node:fs";
import { isHeldByOthers } from "./files.ts";

/** 2.5 s in all. Missing permissions have the same error codes, and are reported after that. */
const RETRY_DELAYS_MS = [10, 20, 40, 80, 160, 320, 640, 1_280];

/** Undefined: the error is final. */
const retryDelay = (error: unknown, attempt: number): number | undefined =>
  isHeldByOthers(error) ? RETRY_DELAYS_MS[attempt] : undefined;

export function renameThen(from: string, to: string, done: fs.NoParamCallback): void {
  const run = (attempt: number): void =>
    fs.rename(from, to, (error) => {
      const delay = retryDelay(error, attempt);
      if (delay === undefined) done(error);
      else setTimeout(run, delay, attempt + 1);
    });
  run(0);
}

export const rename = (from: string, to: string): Promise<void> =>
  new Promise((done, failed) => renameThen(from, to, (error) => (error === null ? done() : failed(error))));

export function renameSync(from: string, to: string): void {
  for (let attempt = 0; ; attempt++) {
    try {
      return fs.renameSync(from, to);
    } catch (error) {
      const delay = retryDelay(error, attempt);
      if (delay === undefined) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delay);
    }
  }
}
