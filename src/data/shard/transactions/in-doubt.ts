/** Lists a shard's in-doubt transactions (prepared but not finished), for operators. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { noKeys, readCommand } from "../../engine/define.ts";
import { stepSize } from "../../engine/keys/scan-steps.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import type { Prepared } from "../../engine/transactions/open-transactions.ts";
import type { AttemptId } from "../../engine/log/transaction-steps.ts";

/** How many held keys are listed for a part, and how many bytes of each. */
export const SHOWN = { keys: 10, keyBytes: 256 };

export interface PreparedPart {
  readonly id: AttemptId;
  readonly decider: GroupId;
  /** How many keys it holds, and how many of them for writing. */
  readonly held: number;
  readonly written: number;
  /** The first of them; those that it writes come first. */
  readonly keys: readonly Uint8Array[];
}

type Fields = readonly [Uint8Array, GroupId, number, number, readonly Uint8Array[]];

function fieldsOf(id: AttemptId, { decider, claim }: Prepared): Fields {
  const held = new Set(claim.writes);
  const written = held.size;
  for (const key of claim.reads) held.add(key);
  const keys = [...held].slice(0, SHOWN.keys).map((key) => binaryBytes(key.slice(0, SHOWN.keyBytes)));
  return [binaryBytes(id), decider, held.size, written, keys];
}

export const preparedOf = (reply: Reply): PreparedPart[] =>
  (reply as readonly Fields[]).map(([id, decider, held, written, keys]) => ({
    id: binaryString(id) as AttemptId,
    decider,
    held,
    written,
    keys,
  }));

/** `.prepared from count`: in the order of their ids, which begin with the time. */
export const preparedCommand: CommandSpec = readCommand({
  id: 701,
  name: ".prepared",
  ignoresHolds: true,
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 3,
  keys: noKeys,
  run(_records, args, { shard }: ShardContext) {
    const [from, count] = [keyArg(args, 0), stepSize(args[1]!)];
    if (count instanceof Failure) return count;
    const { prepared } = shard.transactions;
    const ids = [...prepared.keys()].filter((id) => id >= from).sort();
    return ids.slice(0, count).map((id) => fieldsOf(id, prepared.get(id)!));
  },
});
