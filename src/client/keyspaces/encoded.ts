/** Encodes values as command arguments, which takes a promise if their schema is asynchronous. */
import { KvorumError } from "../../core/errors.ts";
import type { CommandName } from "../../api/command-ids.ts";
import type { Call } from "../../api/types/call.ts";
import type { Args, PendingCall } from "../calls/operation.ts";

/** Returns a promise only if a value is validated asynchronously. No values: a definite `bad-request`. */
export function encodedAll<T>(
  values: readonly T[],
  encode: (value: T) => Uint8Array | Promise<Uint8Array>,
): Args | Promise<Args> {
  if (values.length === 0) throw new KvorumError("bad-request", "At least one has to be given.");
  const encoded = values.map(encode);
  return encoded.every((bytes) => bytes instanceof Uint8Array) ? encoded : Promise.all(encoded);
}

/**
 * Builds a call from values that may not be encoded yet. Its name and its decoder are needed at once, so
 * `make` is then called twice: first without the values, on which they do not depend.
 */
export function withValues<R, Name extends CommandName>(
  values: Args | Promise<Args>,
  make: (values: Args) => Call<R, Name>,
): PendingCall<R, Name> {
  if (!(values instanceof Promise)) return make(values);
  return { ...make([]), rest: values.then((ready) => make(ready).rest) };
}

/** Like `withValues`, for one. */
export function withValue<R, Name extends CommandName>(
  value: Uint8Array | Promise<Uint8Array>,
  make: (value: Uint8Array) => Call<R, Name>,
): PendingCall<R, Name> {
  if (!(value instanceof Promise)) return make(value);
  return { ...make(new Uint8Array(0)), rest: value.then((ready) => make(ready).rest) };
}
