/** Combines a schema and a codec: writes are validated and encoded, reads are decoded. */
import { invalidValue, InvalidValueError } from "../errors.ts";
import { type Codec, json } from "./codec.ts";
import type { StandardIssue, StandardResult, StandardSchema } from "./standard-schema.ts";

/**
 * Values are validated when written, and the schema's output is stored. Reads are decoded but not validated
 * again, since a transforming schema would transform twice.
 */
export interface Values<In, Out> {
  readonly codecName: string;
  /** Returns a promise only for an asynchronous schema. Throws, or rejects with, `InvalidValueError`. */
  readonly encode: (value: In) => Uint8Array | Promise<Uint8Array>;
  /** Throws `InvalidValueError`. */
  readonly decode: (bytes: Uint8Array) => Out;
}

export interface ValueOptions<In, Out> {
  readonly schema?: StandardSchema<In, Out>;
  readonly codec?: Codec<Out>;
}

export function valuesOf<In, Out>({ schema, codec = json<Out>() }: ValueOptions<In, Out>): Values<In, Out> {
  const codecName = codec.name ?? "its codec";
  const encode = (value: Out): Uint8Array =>
    wrapped(() => codec.encode(value), `${codecName} cannot encode this value`);
  return {
    codecName,
    encode: (value) => {
      // Without a schema, In is Out.
      if (schema === undefined) return encode(value as unknown as Out);
      const result = schema["~standard"].validate(value);
      return result instanceof Promise
        ? result.then((settled) => encode(accepted(settled)))
        : encode(accepted(result));
    },
    decode: (bytes) =>
      wrapped(() => codec.decode(bytes), `The stored value cannot be decoded as ${codecName}`),
  };
}

export function accepted<Out>(result: StandardResult<Out>): Out {
  if (result.issues === undefined) return result.value;
  throw new InvalidValueError(result.issues.map(({ message, path }) => ({ message, path: plain(path) })));
}

const plain = (path: StandardIssue["path"]): readonly PropertyKey[] =>
  (path ?? []).map((step) => (typeof step === "object" ? step.key : step));

function wrapped<T>(run: () => T, what: string): T {
  try {
    return run();
  } catch (error) {
    if (error instanceof InvalidValueError) throw error;
    const why = error instanceof Error ? error.message : String(error);
    throw invalidValue(`${what}: ${why}`);
  }
}
