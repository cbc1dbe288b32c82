/** The state of one object: it runs calls, takes them back, and is stored as a snapshot and patches. */
import type { CallContext } from "./context.ts";
import type { Definition } from "./definition.ts";
import type { ErrorRecord } from "./errors.ts";
import type { StateOf } from "./types.ts";

/** How a call ended. One that failed has changed nothing. */
export type Applied =
  | {
      readonly ok: true;
      /** A copy of the result, for `decodeValue`. */
      readonly result: string;
      /** What changed, for `ObjectState.restore`; null if nothing did. */
      readonly patch: string | null;
      /** Takes the call back. Later calls must have been taken back before. */
      readonly undo: () => void;
    }
  | { readonly ok: false; readonly error: ErrorRecord; /** For `errorOf`. */ readonly thrown: unknown };

export declare class ObjectState<T extends object = object> {
  /** Runs the constructor. Throws its error, or a refusal of its fields. */
  static create<T extends object>(definition: Definition<T>, name: string): ObjectState<T>;
  /**
   * Restores a snapshot and the patches of all later calls, in the version that wrote them. Throws `outdated`
   * if that is newer than the definition, and `invalid-value` if they are damaged or a patch is missing.
   */
  static restore<T extends object>(
    definition: Definition<T>,
    name: string,
    snapshot: string,
    patches?: Iterable<string>,
  ): ObjectState<T>;
  /** The version of the class that the state belongs to. Calls need that of the definition: see `migrated`. */
  readonly version: number;
  /** The live state, which refuses writes outside calls. */
  readonly view: StateOf<T>;
  /** An upper bound of the snapshot's bytes, equal on all copies. */
  readonly size: number;
  /** 16 hexadecimal digits that sum up the initial state and every change since. Snapshots keep it. */
  readonly digest: string;
  /** Returns a new state in the definition's version, which needs a new snapshot. Throws if `migrate` does. */
  migrated(): ObjectState<T>;
  /** Runs a synchronous method. `args` is from `encodeCall` or `encodeArguments`. Never throws. */
  apply(method: string, args: string, context: CallContext): Applied;
  /**
   * Runs a method or a hook that may await, one at a time. An array of arguments is passed as it is, for
   * hooks. Check the methods of callers with `definition.checkMethod`. Never rejects.
   */
  applyAsync(method: string, args: string | readonly unknown[], context: CallContext): Promise<Applied>;
  /** Fails the running `applyAsync` with `reason`. Its changes are taken back, and its later ones refused. */
  abort(reason: Error): void;
  /** JSON text. Not while a call runs. */
  snapshot(): string;
}
