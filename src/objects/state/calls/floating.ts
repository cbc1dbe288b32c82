/** Runs users' code so that it sees no other request's context, and what it leaves floating ends no server. */
import { inCleanContext } from "../../../client/process/contexts.ts";
import { guardProcess } from "../../../client/process/unhandled.ts";
import { logError } from "../../../client/user-code.ts";
import { asyncStorage, isInMethodBody, type Report, scopes } from "./scope.ts";

export const logFailure: Report = (what, error) => logError(`kvorum: ${what} failed:`, error);

/** Throws `bad-request` where there are no asynchronous contexts. */
export function containRejections(): ReturnType<typeof guardProcess> {
  const storage = asyncStorage();
  scopes().containsRejections = true;
  return guardProcess(storage.getStore.bind(storage), (owner, reason) => {
    const [code, report = logFailure] =
      "context" in owner
        ? [owner.method === undefined ? "a method" : `${owner.method}()`, owner.context.report]
        : [owner.code, owner.report];
    report(`A promise that ${code} did not await`, reason, "context" in owner ? owner.method : undefined);
  });
}

/** Runs users' code other than a served method, whose scope does the same. `code` names it, as in "a view". */
export function contained<R>(code: string, report: Report, body: () => R, inContext = inCleanContext): R {
  const { storage, containsRejections } = scopes();
  return inContext(containsRejections === true ? () => storage!.run({ code, report }, body) : body);
}

/** For an error that is about to be thrown. If it ended the server, the repeated call would end the next one too. */
export function survivable(error: Error, onUncaught = (): void => logError("kvorum:", error)): Error {
  if (scopes().storage !== undefined && !isInMethodBody())
    containRejections().handlers.set(error, onUncaught);
  return error;
}
