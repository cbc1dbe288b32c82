/** A merging register. With `conflicts: "siblings"`, concurrent values can be read and resolved. */
import { arrayOf, bytesOf } from "../../api/types/replies.ts";
import type { Caller } from "../calls/caller.ts";
import { Operation } from "../calls/operation.ts";
import type { MergingReadOptions, MergingWriteOptions } from "../calls/options.ts";
import type { Values } from "../schema/values.ts";
import type { Names } from "../schema/names.ts";
import { RegisterKeyspace } from "./register.ts";

export interface Siblings<T> {
  /** The concurrent values, latest first; `get` returns the first. Empty if the key is missing. */
  readonly values: readonly T[];
  /** The causal context to pass to `resolve`. */
  readonly token: Uint8Array;
}

export class SiblingRegisterKeyspace<In, Out = In> extends RegisterKeyspace<In, Out> {
  readonly #values: Values<In, Out>;

  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, names, values);
    this.#values = values;
  }

  siblings(key: string, options?: MergingReadOptions): Promise<Siblings<Out>> {
    return this.reading(
      ({ names }) =>
        new Operation("read", ".siblings", names.inside(key), [], (reply) => {
          const [token, values] = arrayOf(reply);
          return {
            token: bytesOf(token!),
            values: arrayOf(values!).map((value) => this.#values.decode(bytesOf(value))),
          };
        }),
      options,
    );
  }

  /** Not retried by default: a retry at another node would create a sibling of the first write. */
  resolve(key: string, token: Uint8Array, value: In, options?: MergingWriteOptions): Promise<void> {
    return this.writing(
      ({ names }) => {
        const bytes = this.#values.encode(value);
        const rest = bytes instanceof Promise ? bytes.then((ready) => [token, ready]) : [token, bytes];
        return new Operation("write", ".resolve", names.inside(key), rest, () => undefined);
      },
      options,
      "additive",
    );
  }
}
