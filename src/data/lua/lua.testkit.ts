import { call, compile, createGlobals, run, type RunOptions, type Value } from "./index.ts";

export const AMPLE: RunOptions = { globals: createGlobals(), steps: 1e9, memoryBytes: 3e8 };

export function evaluate(source: string, options: Partial<RunOptions> = {}): readonly Value[] {
  const chunk = compile(source, "test");
  return run({ ...AMPLE, ...options }, () => call(chunk, []));
}
