/** The read with which a load begins. Many loads share its request, and for a small object it is the only one. */
import { crashesKey } from "../../../api/objects/crashes.ts";
import { servedKey, USUAL_FIELDS } from "../../../api/objects/served.ts";
import { isClosedKey } from "../../../client/machine/outcome.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Backend } from "../base/backend.ts";
import type { StoredFields } from "../base/fields.ts";
import type { BatchedReads } from "./batched-reads.ts";

/** The usual fields of a hash at one version. */
export interface UsualFields {
  readonly version: number;
  readonly fields: StoredFields;
  /** The number of other fields in the hash. */
  readonly others: number;
}

export interface FirstRead {
  /** Null if the hash has to be read by itself. */
  readonly usual: UsualFields | null;
  readonly mayHaveCrashes: boolean;
  /** The refusal, if a restore has closed the hash. Further reads would wait for its end. */
  readonly closed: Error | null;
}

/** `values` has the order of `USUAL_FIELDS`, and `size` counts all fields. */
export function usualFields(version: number, size: number, values: readonly Reply[]): UsualFields {
  const fields = new Map<string, Uint8Array>();
  values.forEach((value, at) => value instanceof Uint8Array && fields.set(USUAL_FIELDS[at]!, value));
  return { version, fields, others: size - fields.size };
}

/** Never rejects, since nobody may come to wait for it. After an error, the reads that follow meet it again. */
export function readFirst(
  host: Backend & { readonly loads: BatchedReads },
  name: string,
): Promise<FirstRead> {
  const { names, loads } = host;
  const found: { -readonly [Part in keyof FirstRead]: FirstRead[Part] } = {
    usual: null,
    mayHaveCrashes: true,
    closed: null,
  };
  return new Promise((resolve) => {
    let left = 2;
    loads.read(names.inside(servedKey(name)), (reply) => {
      if (Array.isArray(reply))
        found.usual = usualFields(reply[0] as number, reply[1] as number, reply.slice(2));
      else if (isClosedKey(reply)) found.closed = reply;
      if (--left === 0) resolve(found);
    });
    loads.read(names.inside(crashesKey(name)), (reply) => {
      // The record is a string, for which the reply is null.
      found.mayHaveCrashes = !Array.isArray(reply);
      if (--left === 0) resolve(found);
    });
  });
}
