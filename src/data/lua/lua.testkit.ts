import {
  call,
  calling,
  compile,
  coroutine,
  createGlobals,
  ResumableRun,
  type Routine,
  run,
  type RunOptions,
  type Value,
} from "./index.ts";

export const AMPLE: RunOptions = {
  globals: createGlobals({ coroutine }),
  steps: 1e9,
  memoryBytes: 3e8,
  encodesInHashOrder: true,
};

export function evaluate(source: string, options: Partial<RunOptions> = {}): readonly Value[] {
  const chunk = compile(source, "test");
  return run({ ...AMPLE, ...options }, () => call(chunk, []));
}

/** Evaluates in a resumable run, with another run between its pieces. */
export function inPieces(
  source: string,
  options: Partial<RunOptions> = {},
  pieces = { steps: 50, maxSteps: 1e9 },
): { readonly results: readonly Value[]; readonly pieces: number } {
  const outcome = { results: [] as readonly Value[], pieces: 1 };
  function* main(): Routine {
    outcome.results = (yield calling(compile(source, "test", "resumable"), [])) as readonly Value[];
    return undefined;
  }
  const resumable = new ResumableRun({ ...AMPLE, ...options }, pieces, main());
  for (; !resumable.resume(); outcome.pieces++) run(AMPLE, () => call(OTHER, []));
  return outcome;
}

const OTHER = compile("return math.random(), tostring({})", "other");
