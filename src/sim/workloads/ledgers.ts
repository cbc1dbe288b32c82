/**
 * Unique entries are appended to ledgers, alone, several at once, at a given size and in transactions, while
 * others ask for proofs.
 */
import type { Reply } from "../../core/reply.ts";
import {
  appendedOf,
  checkStepOf,
  entriesOf,
  extensionOf,
  inclusionOf,
} from "../../api/types/ledger/replies.ts";
import type { RawEntry } from "../../api/types/ledger/verify.ts";
import { checkLedgers, type SeenEntry } from "../checkers/ledgers.ts";
import type { HistoryValue } from "../history/event.ts";
import {
  byEitherClient,
  commandCall,
  type Dice,
  Generations,
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  textOf,
} from "./workload.ts";

const seen = ({ index, time, previous, hash, data }: RawEntry): SeenEntry => [
  index,
  time,
  previous,
  hash,
  textOf(data)!,
];

function asking(
  f: string,
  key: string,
  value: HistoryValue,
  [verb, ...words]: readonly (string | number)[],
  output: (reply: Reply) => HistoryValue,
): PlannedOperation {
  return {
    f,
    key,
    value,
    calls: [commandCall(`ledger.${verb}`, key, ...words.map(String))],
    output: (replies) => output(replies![0]!),
  };
}

export const ledgers: MakeWorkload = (prefix) => {
  // Generations keep each ledger within one page, which the last read needs.
  const generations = new Generations(prefix);
  /** Each ledger's last acknowledged size. */
  const sizes = new Map<string, number>();

  function append(dice: Dice, key: string, unique: number): PlannedOperation {
    const values = Array.from({ length: pick(dice, [1, 1, 1, 3]) }, (_, i) =>
      `${unique}.${i}`.padEnd(dice.next() < 0.02 ? 1100 : 0),
    );
    const ifSize = dice.next() < 0.3 ? (sizes.get(key) ?? 0) : null;
    const words = [
      values[0]!,
      ...(ifSize === null ? [] : ["ifsize", ifSize]),
      ...(values.length > 1 ? ["more", ...values.slice(1)] : []),
    ];
    const operation = asking("append", key, [values, ifSize], ["append", ...words], (reply) => {
      const { index, hash } = appendedOf(reply);
      sizes.set(key, index + 1);
      return [index, hash];
    });
    if (ifSize !== null || dice.next() < 0.8) return operation;
    return {
      ...operation,
      calls: [...operation.calls, commandCall("set", `${prefix}beside${unique % 7}`, "x")],
    };
  }

  function plan(dice: Dice, key: string, unique: number): PlannedOperation {
    const kind = dice.next();
    const size = sizes.get(key) ?? 0;
    const from = Math.floor(dice.next() * size);
    if (size === 0 || kind < 0.55) return append(dice, key, unique);
    if (kind < 0.6) return asking("verify", key, null, ["verify"], (reply) => checkStepOf(reply).problem);
    if (kind < 0.8) {
      return asking("extend", key, from, ["prove", "from", from], (reply) => {
        const { head, proof } = extensionOf(reply);
        return [head.size, head.root, proof, []];
      });
    }
    return asking("include", key, from, ["prove", from, "count", pick(dice, [1, 3])], (reply) => {
      const { head, proof, entries } = inclusionOf(reply);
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
    sendQueueBytes: 1024 * 1024,
    plan(dice, unique) {
      const key = pick(dice, numberedKeys(generations.prefixOf(unique), 2));
      return byEitherClient(dice, plan(dice, key, unique), key);
    },
    lastRead: (key) =>
      asking("read", String(key), null, ["range", 0, -1], (reply) => entriesOf(reply).map(seen)),
    verdicts: (operations) => [checkLedgers(operations)],
  };
};
