/**
 * Keyspace declarations: the data type, the codec, and the replication and limits that the client relies on.
 * Only declared settings are compared with the cluster's catalog, and not those that belong to the operator.
 */
import { COMMAND_IDS } from "../../api/command-ids.ts";
import type { Caller } from "../calls/caller.ts";
import type { Names } from "./names.ts";
import type { Codec } from "./codec.ts";
import { checkDeclared } from "./declared-options.ts";
import type { FitsJson } from "./json-type.ts";
import type {
  AckedOptions,
  OrderedOptions,
  MergingOptions,
  PerKeyOptions,
  EtcdOptions,
  KeyspaceOptions,
} from "./keyspace-options.ts";
import type { OutputOf, StandardSchema } from "./standard-schema.ts";
import { type ValueOptions, type Values, valuesOf } from "./values.ts";

/** Without a codec values are JSON. */
type Encodable<T> = { readonly codec: object } | FitsJson<T>;

/** Used instead of `never`: if all overloads fail, the compiler explains the last, which has no schema. */
interface MisplacedSchema extends StandardSchema {
  readonly "a schema takes no type argument, and needs { codec: richJson() } for what JSON cannot hold": never;
}

/** Options of values whose type is given: `register<Account>({ … })`. */
export type TypedOptions<T, O = OrderedOptions> = O & {
  readonly codec?: Codec<T>;
  readonly schema?: MisplacedSchema;
} & Encodable<T>;
/** Options of values whose type is the codec's. */
export type EncodedOptions<T, O = OrderedOptions> = O & { readonly codec: Codec<T>; readonly schema?: never };
/** Options of values whose types are the schema's. */
export type CheckedOptions<S extends StandardSchema, O = OrderedOptions> = O & {
  readonly schema: S;
  /** `richJson()` is a `Codec<unknown>` here, since its type is inferred before the schema's. */
  readonly codec?: Codec<OutputOf<S>> | Codec<unknown>;
} & Encodable<OutputOf<S>>;

/** Marks a keyspace whose writes can choose their `ack`. */
export interface Acked {
  readonly options: AckedOptions;
}

export interface Register<In, Out = In> {
  readonly kind: "register";
  readonly options: OrderedOptions | EtcdOptions;
  readonly values: Values<In, Out>;
}

export interface MergingRegister<In, Out = In> {
  readonly kind: "register";
  readonly options: MergingOptions;
  readonly values: Values<In, Out>;
}

export interface Counter {
  readonly kind: "counter";
  readonly options: OrderedOptions | EtcdOptions;
  readonly bigint?: false;
}

export interface BigintCounter {
  readonly kind: "counter";
  readonly options: OrderedOptions | EtcdOptions;
  readonly bigint: true;
}

export interface MergingCounter {
  readonly kind: "counter";
  readonly options: MergingOptions;
  readonly bigint?: false;
}

export interface MergingBigintCounter {
  readonly kind: "counter";
  readonly options: MergingOptions;
  readonly bigint: true;
}

export interface PerKeyRegister<In, Out = In> {
  readonly kind: "register";
  readonly options: PerKeyOptions;
  readonly values: Values<In, Out>;
}

export interface PerKeyCounter {
  readonly kind: "counter";
  readonly options: PerKeyOptions;
  readonly bigint?: false;
}

export interface PerKeyBigintCounter {
  readonly kind: "counter";
  readonly options: PerKeyOptions;
  readonly bigint: true;
}

export interface SetOf<In, Out = In> {
  readonly kind: "set";
  readonly options: OrderedOptions;
  readonly values: Values<In, Out>;
}

export interface MergingSetOf<In, Out = In> {
  readonly kind: "set";
  readonly options: MergingOptions;
  readonly values: Values<In, Out>;
}

export interface MapOf<In, Out = In> {
  readonly kind: "map";
  readonly options: OrderedOptions;
  readonly values: Values<In, Out>;
}

export interface MergingMapOf<In, Out = In> {
  readonly kind: "map";
  readonly options: MergingOptions;
  readonly values: Values<In, Out>;
}

type Ordered =
  | Register<never, unknown>
  | Counter
  | BigintCounter
  | SetOf<never, unknown>
  | MapOf<never, unknown>;
type Merging =
  | MergingRegister<never, unknown>
  | MergingCounter
  | MergingBigintCounter
  | MergingSetOf<never, unknown>
  | MergingMapOf<never, unknown>;
type PerKey = PerKeyRegister<never, unknown> | PerKeyCounter | PerKeyBigintCounter;

/** A declaration that brings the code of its keyspace, so that programs which lack it do not bundle that. */
export interface Opened<Handle> {
  readonly kind: "opened";
  readonly options: KeyspaceOptions;
  /** For `ensure`, unless the options name a number; not compared with the catalog. @internal */
  readonly defaultShards?: number;
  /** False for channels, which the catalog does not know. @internal */
  readonly stored?: false;
  /** @internal */
  open(caller: Caller, names: Names): Handle;
}

export type Descriptor = Ordered | Merging | PerKey | Opened<object>;

// What the declarations share that bring the code of their keyspace.

/** Declares a keyspace that sends more than the basic commands, and so brings the table of all. */
export const openedBy = <Handle>(options: KeyspaceOptions, open: Opened<Handle>["open"]): Opened<Handle> => ({
  kind: "opened",
  options,
  open: (caller, names) => {
    caller.driver.transport.addCommands?.(COMMAND_IDS);
    return open(caller, names);
  },
});

/** Declares a keyspace whose only options of its own are the schema and the codec. */
export function collectionOf<In, Out>(
  Handle: new (caller: Caller, names: Names, values: Values<In, Out>) => object,
  given: KeyspaceOptions & ValueOptions<In, Out>,
): Opened<object> {
  checkDeclared(given);
  const { schema: _schema, codec: _codec, ...options } = given;
  return openedBy(options, (caller, names) => new Handle(caller, names, valuesOf(given)));
}
