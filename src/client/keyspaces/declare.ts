/** Declares keyspaces of registers, counters, sets and maps. */
import { KvorumError } from "../../core/errors.ts";
import type { OptionNames } from "../calls/check-options.ts";
import type { Codec } from "../schema/codec.ts";
import { checkDeclared } from "../schema/declared-options.ts";
import type { FitsJson } from "../schema/json-type.ts";
import type {
  AckedOptions,
  EtcdOptions,
  KeyspaceOptions,
  MergingOptions,
  OrderedOptions,
  PerKeyOptions,
} from "../schema/keyspace-options.ts";
import type {
  Acked,
  BigintCounter,
  CheckedOptions,
  Counter,
  Descriptor,
  EncodedOptions,
  MapOf,
  MergingBigintCounter,
  MergingCounter,
  MergingMapOf,
  MergingRegister,
  MergingSetOf,
  PerKeyBigintCounter,
  PerKeyCounter,
  PerKeyRegister,
  Register,
  SetOf,
  TypedOptions,
} from "../schema/keyspaces.ts";
import type { InputOf, OutputOf, StandardSchema } from "../schema/standard-schema.ts";
import { type ValueOptions, valuesOf } from "../schema/values.ts";

type AnyValueOptions = KeyspaceOptions & {
  readonly schema?: StandardSchema;
  readonly codec?: Pick<Codec<never>, "name" | "encode"> & Pick<Codec<unknown>, "decode">;
};

function ofValues(
  kind: "register" | "set" | "map",
  { schema, codec, ...options }: AnyValueOptions,
): Descriptor {
  const values = valuesOf({ schema, codec } as ValueOptions<never, unknown>);
  return { kind, options, values } as Descriptor;
}

/** Declares a keyspace with one versioned value for each key, read and replaced as a whole. */
export function register<S extends StandardSchema>(
  options: CheckedOptions<S, AckedOptions>,
): Register<InputOf<S>, OutputOf<S>> & Acked;
export function register<T>(options: EncodedOptions<T, AckedOptions>): Register<T> & Acked;
export function register<T>(options: TypedOptions<T, AckedOptions>): Register<NoInfer<T>> & Acked;
export function register<S extends StandardSchema>(
  options: CheckedOptions<S, OrderedOptions | EtcdOptions>,
): Register<InputOf<S>, OutputOf<S>>;
export function register<S extends StandardSchema>(
  options: CheckedOptions<S, MergingOptions>,
): MergingRegister<InputOf<S>, OutputOf<S>>;
export function register<T>(options: EncodedOptions<T, OrderedOptions | EtcdOptions>): Register<T>;
export function register<T>(options: EncodedOptions<T, MergingOptions>): MergingRegister<T>;
export function register<T>(options: TypedOptions<T, MergingOptions>): MergingRegister<NoInfer<T>>;
export function register<S extends StandardSchema>(
  options: CheckedOptions<S, PerKeyOptions>,
): PerKeyRegister<InputOf<S>, OutputOf<S>>;
export function register<T>(options: EncodedOptions<T, PerKeyOptions>): PerKeyRegister<T>;
export function register<T>(options: TypedOptions<T, PerKeyOptions>): PerKeyRegister<NoInfer<T>>;
export function register<T>(
  this: FitsJson<T>,
  options?: TypedOptions<T, OrderedOptions | EtcdOptions>,
): Register<NoInfer<T>>;
export function register(options: AnyValueOptions = {}): Descriptor {
  checkDeclared(options);
  return ofValues("register", options);
}

interface AsBigint {
  /**
   * Reads counts as exact `bigint`s. Default: as `number`, where a count beyond 2^53 - 1 is an error. The
   * stored data is the same, and amounts can always be given as `bigint`.
   */
  readonly bigint: true;
}

/** Declares a keyspace with a 64-bit integer for each key. A missing key counts as 0. */
export function counter(options: AckedOptions & AsBigint): BigintCounter & Acked;
export function counter(options: AckedOptions): Counter & Acked;
export function counter(options: MergingOptions & AsBigint): MergingBigintCounter;
export function counter(options: (OrderedOptions | EtcdOptions) & AsBigint): BigintCounter;
export function counter(options: MergingOptions): MergingCounter;
export function counter(options: PerKeyOptions & AsBigint): PerKeyBigintCounter;
export function counter(options: PerKeyOptions): PerKeyCounter;
export function counter(options?: OrderedOptions | EtcdOptions): Counter;
export function counter({ bigint, ...options }: KeyspaceOptions & Partial<AsBigint> = {}): Descriptor {
  checkDeclared(options, { bigint: "" } satisfies OptionNames<AsBigint>);
  return { kind: "counter", options, ...(bigint === true && { bigint }) } as Descriptor;
}

/**
 * Declares a keyspace with a set for each key. Members are compared by their bytes, so JSON members by
 * content.
 */
export function set<S extends StandardSchema>(
  options: CheckedOptions<S, AckedOptions>,
): SetOf<InputOf<S>, OutputOf<S>> & Acked;
export function set<T>(options: EncodedOptions<T, AckedOptions>): SetOf<T> & Acked;
export function set<T>(options: TypedOptions<T, AckedOptions>): SetOf<NoInfer<T>> & Acked;
export function set<S extends StandardSchema>(options: CheckedOptions<S>): SetOf<InputOf<S>, OutputOf<S>>;
export function set<S extends StandardSchema>(
  options: CheckedOptions<S, MergingOptions>,
): MergingSetOf<InputOf<S>, OutputOf<S>>;
export function set<T>(options: EncodedOptions<T>): SetOf<T>;
export function set<T>(options: EncodedOptions<T, MergingOptions>): MergingSetOf<T>;
export function set<T>(options: TypedOptions<T, MergingOptions>): MergingSetOf<NoInfer<T>>;
export function set<T>(this: FitsJson<T>, options?: TypedOptions<T>): SetOf<NoInfer<T>>;
export function set(options: AnyValueOptions = {}): Descriptor {
  // As an unknown option it would only warn, and the keyspace would get another protocol.
  if ((options as { conflict?: unknown }).conflict !== undefined)
    throw new KvorumError(
      "bad-request",
      'There is no option "conflict". For "latest", write { replication: "gossip", conflicts: "timestamps" }.',
    );
  checkDeclared(options);
  return ofValues("set", options);
}

/** Declares a keyspace with a map of fields for each key. Each field is read and replaced on its own. */
export function map<S extends StandardSchema>(
  options: CheckedOptions<S, AckedOptions>,
): MapOf<InputOf<S>, OutputOf<S>> & Acked;
export function map<T>(options: EncodedOptions<T, AckedOptions>): MapOf<T> & Acked;
export function map<T>(options: TypedOptions<T, AckedOptions>): MapOf<NoInfer<T>> & Acked;
export function map<S extends StandardSchema>(options: CheckedOptions<S>): MapOf<InputOf<S>, OutputOf<S>>;
export function map<S extends StandardSchema>(
  options: CheckedOptions<S, MergingOptions>,
): MergingMapOf<InputOf<S>, OutputOf<S>>;
export function map<T>(options: EncodedOptions<T>): MapOf<T>;
export function map<T>(options: EncodedOptions<T, MergingOptions>): MergingMapOf<T>;
export function map<T>(options: TypedOptions<T, MergingOptions>): MergingMapOf<NoInfer<T>>;
export function map<T>(this: FitsJson<T>, options?: TypedOptions<T>): MapOf<NoInfer<T>>;
export function map(options: AnyValueOptions = {}): Descriptor {
  checkDeclared(options);
  return ofValues("map", options);
}
