/** One copy's run of an entry, and its stored form, the effects. */
import type { CallTag, Effects, StoredChange, StoredStep } from "../../../api/objects/effects.ts";
import type { Entry } from "../../../api/objects/entry.ts";
import { FORGOTTEN, type Outcome } from "../errors.ts";

export interface Changed {
  /** Never a digest. */
  readonly change: StoredChange;
  /** The digest of the state afterwards. */
  readonly digest: string;
}

export interface Answer {
  /** Null if this copy does not know it. */
  readonly outcome: Outcome | null;
  /** The method did not run: the call was repeated, or refused. */
  readonly isSkipped: boolean;
  /** What the method threw in this process. */
  readonly thrown?: unknown;
}

/** The outcome as the caller gets it, who is told if an error was stored under its idempotency key. */
export function outcomeFor(tag: CallTag | null, { outcome, isSkipped }: Answer): Outcome {
  if (outcome === null) return FORGOTTEN;
  const isStored = isSkipped && tag?.[0][0] === "key" && typeof outcome !== "string" && !outcome.refused;
  return isStored ? { ...outcome, stored: true } : outcome;
}

export type Step = Changed & Answer;

export interface Run {
  /** The number of calls and the digest before it. */
  readonly base: string;
  readonly start: Changed;
  readonly steps: readonly Step[];
}

/** A patch begins with `["`, the digest before it, and `",`, which its reader knows. */
export const changeOf = (patch: string | null): StoredChange => patch && patch.slice(20);
export const patchOf = (change: string, digest: string): string => `["${digest}",${change}`;

export const isDigest = (change: StoredChange): boolean =>
  change !== null && change[0] !== "[" && change[0] !== "{";

export const changesState = ({ start, steps }: Omit<Run, "base">): boolean =>
  start.change !== null || steps.some(({ change }) => change !== null);

/** Taking back the removal of a key takes time in proportion to its collection. */
export const removesKey = ({ change }: Changed): boolean => change?.includes(',"remove",') === true;

export function stepIn(effects: Effects, index: number): Answer & Pick<Changed, "change"> {
  const step = effects[index + 2] as StoredStep;
  return typeof step === "string" || step === null
    ? { change: step, outcome: null, isSkipped: false }
    : { change: step[0], outcome: step[1], isSkipped: step[2] };
}

export const hasOnlyDigests = (effects: Effects): boolean =>
  effects.some((_, at) => at > 0 && isDigest(stepIn(effects, at - 2).change));

/** What effects leave out to fit an entry. `digests` leaves out the patches too. */
export type Detail = "all" | "patches" | "digests";

const BRIEF_LENGTH = 40;

/** Drops a long result, but never the fact that a call has failed. */
function briefly(outcome: Outcome | null): Outcome | null {
  if (outcome === null) return null;
  if (typeof outcome === "string") return outcome.length <= BRIEF_LENGTH ? outcome : null;
  const { name, message, code, refused, mayPass } = outcome;
  return {
    name,
    message: message.slice(0, BRIEF_LENGTH),
    ...(code !== undefined && { code }),
    ...(refused && { refused }),
    ...(mayPass && { mayPass }),
  };
}

const isRefusal = (outcome: Outcome | null): boolean =>
  typeof outcome !== "string" && outcome?.refused === true;

/** Outcomes are stored where another copy than `writer` may have to answer with them. */
export function effectsOf(
  { base, start, steps }: Run,
  entry: Entry,
  writer: string,
  detail: Detail,
): Effects {
  const stored = ({ change, digest }: Changed): StoredChange =>
    detail === "digests" && change !== null ? digest : change;
  const isForOther = entry.writer !== writer && !entry.isOld;
  const storedStep = (step: Step, at: number): StoredStep => {
    const isNeeded = (isForOther && detail !== "digests") || Boolean(entry.tags?.[at]);
    if (!isNeeded)
      return step.isSkipped || isRefusal(step.outcome) ? [stored(step), null, step.isSkipped] : stored(step);
    const outcome = detail === "all" ? step.outcome : briefly(step.outcome);
    return outcome === null && !step.isSkipped ? stored(step) : [stored(step), outcome, step.isSkipped];
  };
  return [base, stored(start), ...steps.map(storedStep)];
}

/** The answer to a call that was repeated, or that Kvorum refused; undefined for any other. */
export function refusalIn(effects: Effects, index: number): Answer | undefined {
  if (!Array.isArray(effects[index + 2])) return undefined;
  const step = stepIn(effects, index);
  return step.isSkipped || step.outcome === null || isRefusal(step.outcome) ? step : undefined;
}

const isSame = (own: Changed, stored: StoredChange): boolean =>
  own.change === stored || (own.change !== null && own.digest === stored);

/** The index of the first call that had another effect in the run; -1 for its start, and null if none. */
export function firstDifference({ start, steps }: Run, effects: Effects): number | null {
  if (!isSame(start, effects[1])) return -1;
  for (let at = 0; at < steps.length; at++) {
    const { change, isSkipped } = stepIn(effects, at);
    if (!isSame(steps[at]!, change) || steps[at]!.isSkipped !== isSkipped) return at;
  }
  return null;
}
