import { readable } from "../../../client/user-code.ts";
import { withFrames } from "../../state/calls/frames.ts";
import { recordOf } from "../../state/errors.ts";

/** What the `onError` of a server gets for an error of one object. Its `cause` is what was thrown. */
export class ObjectError extends Error {
  override readonly name = "ObjectError";
  readonly keyspace: string;
  readonly object: string;
  /** Undefined if no method was running, as in a load. */
  readonly method: string | undefined;
  /** That of its cause. */
  readonly code: string | number | undefined;

  /** `what` has failed, if that was not the method itself. */
  constructor(thrown: unknown, keyspace: string, object: string, method: string | undefined, what?: string) {
    const cause = readable(thrown);
    const record = recordOf(cause);
    const { message, code } = record;
    const place = `${method ? `${method}() of ` : ""}${JSON.stringify(object)} in ${keyspace}`;
    super(`${place}: ${what === undefined ? "" : `${what} failed: `}${message}`, { cause });
    this.keyspace = keyspace;
    this.object = object;
    this.method = method || undefined;
    this.code = code;
    // Logs and error trackers often show only this stack, which would be the same for every error.
    const { frames } = withFrames(record, cause);
    if (frames !== undefined) this.stack = `${this.name}: ${this.message}\n${frames.trimEnd()}`;
  }
}
