/** The commands of a ledger keyspace. Their replies are untrusted until `keyspace.ts` verifies them. */
import {
  type Appended,
  type Extension,
  type Inclusion,
  inclusionOf,
} from "../../api/types/ledger/replies.ts";
import type { LedgerHead } from "../../api/types/ledger/verify.ts";
import * as ledgerCalls from "../../api/types/ledger/calls.ts";
import { type Args, checkedCount, type Operation, word } from "../calls/operation.ts";
import { encodedAll, withValues } from "../keyspaces/encoded.ts";
import { KeyOperations } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import type { Values } from "../schema/values.ts";
import type { OptionNames } from "../calls/check-options.ts";

export interface LedgerCondition {
  /** Appends only if the ledger has exactly this many entries; otherwise a definite `conflict`. */
  readonly ifSize?: number;
}

const CONDITION: OptionNames<LedgerCondition> = { ifSize: "size expectedSize ifLength" };

const checked = (count: number | undefined) => (count === undefined ? count : checkedCount(count));

/** Builds the operations of a `batch`, which do what the methods of `LedgerKeyspace` do. */
export class LedgerOperations<In, Out = In> extends KeyOperations {
  /** @internal */
  readonly values: Values<In, Out>;

  constructor(names: Names, values: Values<In, Out>) {
    super(names);
    this.values = values;
  }

  append(key: string, value: In, condition?: LedgerCondition): Operation<Appended> {
    return this.appendEncoded(key, encodedAll([value], this.values.encode), condition);
  }

  /** @internal */
  appendEncoded(
    key: string,
    data: Args | Promise<Args>,
    condition: LedgerCondition = {},
  ): Operation<Appended> {
    const ifSize = checked(condition.ifSize);
    const call = withValues(data, (entries) => ledgerCalls.append(entries, ifSize));
    return this.write(key, call).taking(condition, CONDITION);
  }

  size(key: string): Operation<number> {
    return this.read(key, ledgerCalls.head(), ({ size }) => size);
  }

  /** @internal */
  inclusion(key: string, from: number, count: number, size: number): Operation<Inclusion> {
    const call = ledgerCalls.inclusion(from, { count: checked(count), size: checked(size) });
    // A missing entry becomes a proof that fails verification.
    return this.read(key, call, (found) => found ?? inclusionOf(null));
  }

  /** @internal */
  extension(key: string, from: number, size?: number): Operation<Extension> {
    return this.read(key, ledgerCalls.extension(checkedCount(from), checked(size)));
  }

  drop(key: string, { root }: LedgerHead): Operation<boolean> {
    return this.write(key, ledgerCalls.drop(word(root)));
  }
}
