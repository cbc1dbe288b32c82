/**
 * Unique entries are appended to ledgers, alone, several at once, at a given size and in transactions, while
 * others ask for proofs.
 */
import type { Call } from "../../api/types/call.ts";
import * as ledgerCalls from "../../api/types/ledger/calls.ts";
import { checkStepOf } from "../../api/types/ledger/replies.ts";
import type { RawEntry } from "../../api/types/ledger/verify.ts";
import { checkLedgers, type SeenEntry } from "../checkers/features/ledgers.ts";
import type { HistoryValue } from "../history/event.ts";
import {
  byEitherClient,
  commandCall,
  type RandomSource,
  Generations,
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  textOf,
  commandOf,
  operationOf,
  setCommand,
} from "../operations/workload.ts";

const seen = ({ index, time, previous, hash, data }: RawEntry): SeenEntry => [
  index,
  time,
  previous,
  hash,
  textOf(data)!,
];

const asking = <R>(
  f: string,
  key: string,
  value: HistoryValue,
  call: Call<R>,
  output: (result: R) => HistoryValue,
): PlannedOperation =>
  operationOf(f, key, value, commandOf(key, call), (reply) => output(call.decode(reply)));

export const ledgers: MakeWorkload = (prefix) => {
  // Generations keep each ledger within one page, which the last read needs.
  const generations = new Generations(prefix);
  /** Each ledger's last acknowledged size. */
  const sizes = new Map<string, number>();

  function append(random: RandomSource, key: string, unique: number): PlannedOperation {
    const values = Array.from({ length: pick(random, [1, 1, 1, 3]) }, (_, i) =>
      `${unique}.${i}`.padEnd(random.next() < 0.02 ? 1100 : 0),
    );
    const ifSize = random.next() < 0.3 ? (sizes.get(key) ?? 0) : null;
    const call = ledgerCalls.append(values, ifSize ?? undefined);
    const operation = asking("append", key, [values, ifSize], call, ({ index, hash }) => {
      sizes.set(key, index + 1);
      return [index, hash];
    });
    if (ifSize !== null || random.next() < 0.8) return operation;
    return {
      ...operation,
      calls: [...operation.calls, setCommand(`${prefix}beside${unique % 7}`, "x")],
    };
  }

  function plan(random: RandomSource, key: string, unique: number): PlannedOperation {
    const kind = random.next();
    const size = sizes.get(key) ?? 0;
    const from = Math.floor(random.next() * size);
    if (size === 0 || kind < 0.55) return append(random, key, unique);
    if (kind < 0.6)
      return operationOf(
        "verify",
        key,
        null,
        commandCall("ledger.verify", key),
        (reply) => checkStepOf(reply).problem,
      );
    if (kind < 0.8)
      return asking("extend", key, from, ledgerCalls.extension(from), ({ head, proof }) => [
        head.size,
        head.root,
        proof,
        [],
      ]);
    const call = ledgerCalls.inclusion(from, { count: pick(random, [1, 3]) });
    return asking("include", key, from, call, (found) => {
      const { head, proof, entries } = found!;
      return [head.size, head.root, proof, entries.map(seen)];
    });
  }

  return {
    name: "ledgers",
    model: null,
    get keys() {
      return generations.prefixes.flatMap((each) => numberedKeys(each, 2));
    },
    pause: 60,
    comparesReplicas: true,
    plan(random, unique) {
      const key = pick(random, numberedKeys(generations.prefixOf(unique), 2));
      return byEitherClient(random, plan(random, key, unique), key);
    },
    lastRead: (key) =>
      asking("read", String(key), null, ledgerCalls.range(0, -1), (entries) => entries.map(seen)),
    verdicts: (operations) => [checkLedgers(operations)],
  };
};
