/** A keyspace with a map of fields to values for each key. */
import { KvorumError } from "../../core/errors.ts";
import * as hashCalls from "../../api/types/hash/calls.ts";
import type { Caller } from "../calls/caller.ts";
import type { Operation } from "../calls/operation.ts";
import type { ConditionalWriteOptions, ReadOptions, WriteOptions } from "../calls/options.ts";
import { invalidValue } from "../errors.ts";
import { decodeText, encodeText } from "../calls/utf8.ts";
import type { Values } from "../schema/values.ts";
import { type ElementOptions, elements } from "./elements.ts";
import { encodedAll, withValue, withValues } from "./encoded.ts";
import { answered, asBigint, asNumber, integer } from "./integers.ts";
import { isOneElement, KEY_READS, KEY_WRITES, KeyOperations, Keyspace, notAString } from "./keyspace.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import type { Names } from "../schema/names.ts";
import { addWithin, scoped, type Scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { nameText } from "../calls/name-text.ts";

/** The reads available in transactions. */
const READS = [...KEY_READS, "get", "getMany", "getAll", "has", "size"] as const;
const WRITES = [...KEY_WRITES, "set", "setMany", "delete", "deleteMany", "increment", "clear"] as const;

/** Builds the operations of a `batch`, which do what the methods of `MapKeyspace` do. */
export class MapOperations<In, Out> extends KeyOperations {
  readonly #values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.#values = values;
  }

  get(key: string, field: string): Operation<Out | undefined> {
    return this.read(key, hashCalls.get(encodeField(field)), this.#decoded);
  }

  getMany(key: string, fields: readonly string[]): Operation<(Out | undefined)[]> {
    const call = withValues(encodedAll(fields, encodeField), hashCalls.getMany);
    return this.read(key, call, (values) => values.map(this.#decoded));
  }

  getAll(key: string): Operation<Map<string, Out>> {
    return this.read(key, hashCalls.getAll(), (pairs) => new Map(pairs.map((pair) => this.pair(...pair))));
  }

  set(key: string, field: string, value: In): Operation<boolean> {
    return this.write(key, this.#setting([[field, value]]), isOneElement);
  }

  setMany(key: string, fields: Readonly<Record<string, In>>): Operation<number> {
    return this.write(key, this.#setting(Object.entries(fields)));
  }

  add(key: string, field: string, value: In): Operation<boolean> {
    const name = encodeField(field);
    const call = withValue(this.#values.encode(value), (bytes) => hashCalls.add(name, bytes));
    return this.write(key, call);
  }

  delete(key: string, field: string): Operation<boolean> {
    return this.write(key, hashCalls.remove([encodeField(field)]), isOneElement);
  }

  deleteMany(key: string, fields: readonly string[]): Operation<number> {
    return this.write(key, withValues(encodedAll(fields, encodeField), hashCalls.remove));
  }

  has(key: string, field: string): Operation<boolean> {
    return this.read(key, hashCalls.has(encodeField(field)));
  }

  size(key: string): Operation<number> {
    return this.read(key, hashCalls.size());
  }

  /** Only for maps of JSON numbers or of `bigint()`. */
  increment(
    this: MapOperations<number, number>,
    key: string,
    field: string,
    by?: number | bigint,
  ): Operation<number>;
  increment(
    this: MapOperations<bigint, bigint>,
    key: string,
    field: string,
    by?: number | bigint,
  ): Operation<bigint>;
  increment(key: string, field: string, by: number | bigint = 1): Operation<number | bigint> {
    const { codecName } = this.#values;
    if (codecName !== "json" && codecName !== "bigint")
      throw new KvorumError("contradiction", `Values in ${codecName} cannot be incremented.`);
    const type = codecName === "json" ? asNumber : asBigint;
    const call = hashCalls.increment(encodeField(field), integer(by));
    return this.write(key, call, (sum) => answered<number | bigint>(sum, type));
  }

  /** @internal */
  pair(field: Uint8Array, value: Uint8Array): [string, Out] {
    return [fieldName(field), this.#values.decode(value)];
  }

  readonly #decoded = (value: Uint8Array | null): Out | undefined =>
    value === null ? undefined : this.#values.decode(value);

  #setting(fields: readonly (readonly [string, In])[]) {
    const names = fields.map(([name]) => encodeField(name));
    const values = encodedAll(
      fields.map(([, value]) => value),
      this.#values.encode,
    );
    return withValues(values, (ready) => hashCalls.set(ready.map((value, i) => [names[i]!, value])));
  }
}

const encodeField = (field: string): Uint8Array => encodeText(nameText(field, "A field"));

function fieldName(field: Uint8Array): string {
  try {
    return decodeText(field);
  } catch {
    throw invalidValue("There is a field whose name is not UTF-8");
  }
}

export class MapKeyspace<In, Out = In, Choices = unknown> extends Keyspace<MapOperations<In, Out>, Choices> {
  constructor(caller: Caller, names: Names, values: Values<In, Out>) {
    super(caller, new MapOperations(names, values), "hash");
  }

  [WITHIN](scope: TransactionScope): Scoped<
    MapOperations<In, Out>,
    (typeof READS)[number],
    (typeof WRITES)[number]
  > & {
    /** Sets the field only if it is missing. Returns false if it exists. */
    readonly add: (key: string, field: string, value: In) => Promise<boolean>;
  } {
    const at = this.operations;
    return Object.assign(scoped(at, scope, READS, WRITES), {
      add: (key: string, field: string, value: In, surplus: object = {}) =>
        addWithin(scope, at.has(key, field), at.add(key, field, value).taking(surplus, {})),
    });
  }

  /** Returns the field's value, or undefined if it is missing. */
  get(key: string, field: string, options?: ReadOptions): Promise<Out | undefined> {
    return this.reading((at) => at.get(key, field), options);
  }

  /** Reads several fields atomically. The values are in the order of `fields`. */
  getMany(key: string, fields: readonly string[], options?: ReadOptions): Promise<(Out | undefined)[]> {
    return this.reading((at) => at.getMany(key, fields), options);
  }

  /** Reads all fields atomically; none for a missing key. A very large map is `too-large`: use `entries`. */
  getAll(key: string, options?: ReadOptions): Promise<Map<string, Out>> {
    return this.reading((at) => at.getAll(key), options);
  }

  /** Sets a field. Returns whether it is new. */
  set(key: string, field: string, value: In, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.set(key, field, value), options);
  }

  /** Sets several fields and keeps the others. Returns how many are new. */
  setMany(
    key: string,
    fields: Readonly<Record<string, In>>,
    options?: WriteOptions & Choices,
  ): Promise<number> {
    return this.writing((at) => at.setMany(key, fields), options);
  }

  /** Sets the field only if it is missing. Returns false if it exists. */
  add(key: string, field: string, value: In, options?: ConditionalWriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.add(key, field, value), options, "conditional");
  }

  /** Deletes a field. Returns whether it existed. Deleting the last field deletes the key. */
  delete(key: string, field: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.delete(key, field), options);
  }

  /** Deletes several fields. Returns how many existed. */
  deleteMany(key: string, fields: readonly string[], options?: WriteOptions & Choices): Promise<number> {
    return this.writing((at) => at.deleteMany(key, fields), options);
  }

  /** Deletes the whole map. Returns whether it existed. */
  clear(key: string, options?: WriteOptions & Choices): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  /** Returns whether the field exists. */
  has(key: string, field: string, options?: ReadOptions): Promise<boolean> {
    return this.reading((at) => at.has(key, field), options);
  }

  /** Returns the number of fields. */
  size(key: string, options?: ReadOptions): Promise<number> {
    return this.reading((at) => at.size(key), options);
  }

  /**
   * Adds to a field and returns the new value; a missing field counts as 0. Only for maps of JSON numbers or
   * of `bigint()`.
   */
  increment(
    this: MapKeyspace<number, number>,
    key: string,
    field: string,
    by?: number | bigint,
    options?: WriteOptions & Choices,
  ): Promise<number>;
  increment(
    this: MapKeyspace<bigint, bigint>,
    key: string,
    field: string,
    by?: number | bigint,
    options?: WriteOptions & Choices,
  ): Promise<bigint>;
  increment(
    key: string,
    field: string,
    by?: number | bigint,
    options?: WriteOptions & Choices,
  ): Promise<number | bigint> {
    // The codec decides at run time between `number` and `bigint`.
    const incremented = (at: unknown) => (at as MapOperations<number, number>).increment(key, field, by);
    return this.writing(incremented, options, "additive");
  }

  /** Iterates over the fields, fetched in pages. A field that exists throughout is returned exactly once. */
  async *entries(key: string, options: ElementOptions = {}): AsyncGenerator<[string, Out], void, undefined> {
    for await (const page of elements(this.caller, ".hscan", this.operations.names, key, options))
      for (let i = 0; i < page.length; i += 2) yield this.operations.pair(page[i]!, page[i + 1]!);
  }

  /** Watches for keys whose fields change, from now or from an earlier revision. Changes carry no values. */
  watch(options?: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }
}
