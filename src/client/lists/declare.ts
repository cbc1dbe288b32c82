/** Declares a keyspace of lists. */
import { COMMAND_IDS } from "../../api/command-ids.ts";
import type { OfAck } from "../calls/options.ts";
import type {
  AckedOptions,
  CheckedOptions,
  EncodedOptions,
  Opened,
  OrderedOptions,
  TypedOptions,
} from "../schema/keyspaces.ts";
import type { InputOf, OutputOf, StandardSchema } from "../schema/standard-schema.ts";
import { type ValueOptions, valuesOf } from "../schema/values.ts";
import { ListKeyspace } from "./keyspace.ts";
import { checkDeclared } from "../schema/declared-options.ts";
import type { FitsJson } from "../schema/json-type.ts";

export type ListOf<In, Out = In, Choices = unknown> = Opened<ListKeyspace<In, Out, Choices>>;

/** Declares a keyspace with a double-ended list of values for each key. */
export function list<S extends StandardSchema>(
  options: CheckedOptions<S, AckedOptions>,
): ListOf<InputOf<S>, OutputOf<S>, OfAck>;
export function list<T>(options: TypedOptions<T, AckedOptions>): ListOf<NoInfer<T>, NoInfer<T>, OfAck>;
export function list<S extends StandardSchema>(options: CheckedOptions<S>): ListOf<InputOf<S>, OutputOf<S>>;
export function list<T>(options: EncodedOptions<T>): ListOf<T>;
export function list<T>(this: FitsJson<T>, options?: TypedOptions<T>): ListOf<NoInfer<T>>;
export function list<In, Out>(given: OrderedOptions & ValueOptions<In, Out> = {}): Opened<object> {
  checkDeclared(given);
  const { schema: _schema, codec: _codec, ...options } = given;
  return {
    kind: "opened",
    options,
    commandIds: COMMAND_IDS,
    open: (caller, names) => new ListKeyspace(caller, names, valuesOf(given)),
  };
}
