/** The commands of a ledger keyspace. Their replies are untrusted until `keyspace.ts` verifies them. */
import {
  type Appended,
  appendedOf,
  type Extension,
  extensionOf,
  headOf,
  type Inclusion,
  inclusionOf,
} from "../../api/types/ledger/replies.ts";
import type { LedgerHead } from "../../api/types/ledger/verify.ts";
import { type Args, checkedCount, type Operation, word } from "../calls/operation.ts";
import { isOne } from "../calls/replies.ts";
import { encodedAll } from "../keyspaces/encoded.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../keyspaces/names.ts";
import type { Values } from "../schema/values.ts";
import type { OptionNames } from "../calls/check-options.ts";

export interface LedgerCondition {
  /** Appends only if the ledger has exactly this many entries; otherwise a definite `conflict`. */
  readonly ifSize?: number;
}

const CONDITION: OptionNames<LedgerCondition> = { ifSize: "size expectedSize ifLength" };

const option = (name: string, count: number | undefined): Args =>
  count === undefined ? [] : [word(name), word(checkedCount(count))];

export class LedgerOperations<In, Out = In> extends KeyOperations {
  readonly values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.values = values;
  }

  append(key: string, value: In, condition?: LedgerCondition): Operation<Appended> {
    return this.appendEncoded(key, encodedAll([value], this.values.encode), condition);
  }

  appendEncoded(
    key: string,
    data: Args | Promise<Args>,
    condition: LedgerCondition = {},
  ): Operation<Appended> {
    const args = ([first, ...more]: Args): Args => [
      first!,
      ...option("ifsize", condition.ifSize),
      ...(more.length > 0 ? [word("more"), ...more] : []),
    ];
    return this.write(
      "ledger.append",
      key,
      data instanceof Promise ? data.then(args) : args(data),
      appendedOf,
    ).taking(condition, CONDITION);
  }

  size(key: string): Operation<number> {
    return this.read("ledger.head", key, [], (reply) => headOf(reply).size);
  }

  inclusion(key: string, from: number, count: number, size: number): Operation<Inclusion> {
    return this.read(
      "ledger.prove",
      key,
      [word(from), ...option("count", count), ...option("size", size)],
      inclusionOf,
    );
  }

  extension(key: string, from: number, size?: number): Operation<Extension> {
    return this.read("ledger.prove", key, [...option("from", from), ...option("size", size)], extensionOf);
  }

  drop(key: string, { root }: LedgerHead): Operation<boolean> {
    return this.write("ledger.drop", key, [word(root)], isOne);
  }
}
