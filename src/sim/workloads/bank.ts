/**
 * Transfers between accounts in several shards. Each is recorded in the payer's journal, so that a duplicate
 * shows even though the sum is unchanged.
 */
import { type Audit, checkBank, type Transfer } from "../checkers/features/conservation.ts";
import { append, entriesOf } from "./appends.ts";
import {
  byEitherClient,
  commandCall,
  type MakeWorkload,
  pickSeveral,
  type PlannedOperation,
  textOf,
  getCommand,
} from "../operations/workload.ts";

/** With eight shards, each shard has one of these tags. */
const TAGS = ["{0}", "{1}", "{2}", "{3}", "{a}", "{b}", "{c}", "{d}"];
const ACCOUNTS = [...TAGS.keys()];

export const bank: MakeWorkload = (prefix) => {
  const balanceOf = (account: number): string => `${prefix}${TAGS[account]!}balance`;
  const journalOf = (account: number): string => `${prefix}${TAGS[account]!}journal`;

  const transfer = (value: Transfer, isBlind: boolean): PlannedOperation => {
    const [id, from, to, amount] = value;
    const keys = [balanceOf(from), balanceOf(to)];
    const writes = (name: string, balances: readonly number[]) => [
      commandCall(name, keys[0]!, String(balances[0]! - amount)),
      commandCall(name, keys[1]!, String(balances[1]! + amount)),
      ...append(journalOf(from), id).calls,
    ];
    const blind: PlannedOperation = {
      f: "transfer",
      key: null,
      value,
      calls: writes("incrby", [0, 0]),
      output: (replies) => replies !== null,
    };
    return isBlind
      ? blind
      : { ...blind, watch: { keys, calls: (texts) => writes("set", texts.map(Number)) } };
  };

  const audit = (withJournals: boolean): PlannedOperation => ({
    f: "audit",
    key: null,
    value: null,
    calls: [...ACCOUNTS.map(balanceOf), ...(withJournals ? ACCOUNTS.map(journalOf) : [])].map((key) =>
      getCommand(key),
    ),
    output(replies): Audit {
      const balances = replies!.map(textOf);
      const journals = balances.splice(ACCOUNTS.length);
      return [balances.map(Number), withJournals ? journals.flatMap(entriesOf) : null];
    },
  });

  return {
    name: "transfers",
    model: null,
    keys: [null],
    pause: 25,
    plan(random, unique) {
      const [from, to] = pickSeveral(random, ACCOUNTS, 2);
      const chance = random.next();
      const operation =
        chance < 0.15 ? audit(false) : transfer([unique, from!, to!, 1 + (unique % 97)], chance < 0.6);
      return byEitherClient(random, operation, balanceOf(to!));
    },
    lastRead: () => audit(true),
    verdicts: (operations) => [checkBank(operations)],
  };
};
