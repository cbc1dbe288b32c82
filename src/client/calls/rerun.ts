/** How the client's writes reach the code that keeps a crash from repeating them (objects/served/SPEC.md, "Effects"). */
import type { ClientOperation } from "../../api/transport.ts";
import type { Reply } from "../../core/reply.ts";
import type { Target } from "../machine/call.ts";
import { contexts } from "../process/contexts.ts";
import type { WriteKind, WriteOptions } from "./options.ts";

export interface UserWrite {
  readonly target: Target;
  readonly operation: ClientOperation;
  readonly kind: WriteKind;
  readonly options: WriteOptions;
  /** False in a merging keyspace. */
  readonly takesKey: boolean;
}

/** The running code of a served object, which runs again after a crash. */
export interface Rerun {
  /** Has `send` make the write with options under which it takes effect once, or rejects with `bad-request`. */
  write(write: UserWrite, send: (options: WriteOptions) => Promise<Reply>): Promise<Reply>;
  onRead(target: Target): void;
  /** For a write with a key of its own that does not pass `write`. */
  onOtherWrite(): void;
  /** Throws `bad-request`, for a write that no key can protect. `step` is what to do instead. */
  refuse(what: string, step: string): never;
}

/** Beside the other contexts, since all copies of the package share it. */
const shared = contexts as { rerun?: () => Rerun | undefined };

/** Undefined unless the writes of the running code must be kept from repeating. */
export const currentRerun = (): Rerun | undefined => shared.rerun?.();

/** For a server of objects. */
export const findRerunsWith = (find: () => Rerun | undefined): void => void (shared.rerun = find);
