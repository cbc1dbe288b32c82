/** Turns the outcomes of methods into answers, and back. */
import type { Backend } from "../base/backend.ts";
import { type Answer, bytesOfText, type Request, textOf } from "../../../api/objects/messages.ts";
import { isNodeCaller } from "../../../api/objects/served.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { CallOutcome } from "../../classes/access.ts";
import { NOT_ALLOWED } from "../../classes/allow.ts";
import type { Applied } from "../../state/calls/applied.ts";
import { isDevelopment } from "../../state/determinism/guard.ts";
import { type ErrorRecord, recordOf, refusal } from "../../state/errors.ts";
import { looksLikeBug, withFrames } from "../../state/calls/frames.ts";

export const returned = (text: string): Answer => ({ kind: "returned", body: bytesOfText(text) });

export const threw = (error: ErrorRecord): Answer => ({
  kind: "threw",
  body: bytesOfText(JSON.stringify(error)),
});

/** A refusal that counts as the call's outcome. */
export const failed = (...reason: ConstructorParameters<typeof KvorumError>): Answer =>
  threw(recordOf(refusal(new KvorumError(...reason))));

export const positioned = ({ kind, body }: Answer, position: number): Answer => ({ kind, body, position });

export const outcomeOf = ({ kind, body, position = 0 }: Answer): CallOutcome =>
  kind === "returned"
    ? { ok: true, result: textOf(body), position }
    : { ok: false, error: JSON.parse(textOf(body)) as ErrorRecord };

interface FailedCall {
  readonly from: string;
  readonly request: Request;
  readonly writes: { readonly count: number };
}

type FailingHost = Pick<Backend, "report" | "definition"> & { readonly awaitingMethods: ReadonlySet<string> };

/** The error as the caller gets it, with what the owner knows of the call's effects (../SPEC.md, EF7). */
export function errorFor(
  call: FailedCall,
  outcome: Extract<Applied, { ok: false }>,
  host: FailingHost,
): ErrorRecord {
  const error = locatedError(call, outcome, host);
  if (call.writes.count > 0) return { ...error, isIndefinite: true };
  const [{ method }, { definition, awaitingMethods }] = [call.request, host];
  return mayAwait(definition, awaitingMethods, method) ? { ...error, awaits: true } : error;
}

/** `seen`: the methods that have returned a promise here. */
export const mayAwait = (
  definition: Backend["definition"],
  seen: ReadonlySet<string>,
  method: string,
): boolean =>
  seen.has(method) ||
  (definition.has(method) && definition.functionOf(method).constructor.name === "AsyncFunction");

/** For a caller that has had no answer from another owner, whose run may have written. */
export function afterLostRun(answer: Answer): Answer {
  const outcome = outcomeOf(answer);
  if (outcome.ok || outcome.error.awaits !== true) return answer;
  return { ...answer, ...threw({ ...outcome.error, isIndefinite: true }) };
}

/**
 * Tells the caller where its method has failed. Callers by HTTP, and those with only the role `call`, get no stack, so
 * for them the server reports bugs itself.
 */
function locatedError(
  { from, request }: FailedCall,
  { error, thrown }: Extract<Applied, { ok: false }>,
  host: Pick<Backend, "report">,
): ErrorRecord {
  const isBug = looksLikeBug(error) || (thrown instanceof Error && "errno" in thrown);
  if (request.user !== undefined || isNodeCaller(from)) {
    if (isBug) host.report(thrown, request.object, request.method);
    return error;
  }
  // A program's own calls may be turned down all the time, as by a rate limit, and each stack would be stored.
  const isRoutine = !isBug && request.origin === "" && request.caller === undefined && !isDevelopment();
  return isRoutine || error.name === NOT_ALLOWED ? error : withFrames(error, thrown);
}
