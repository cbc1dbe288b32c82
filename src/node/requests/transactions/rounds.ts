/**
 * Distributes a transaction's commands to shards. That takes one round, unless a multi-shard command must
 * read some keys before it writes others: its writes then come a round later, as do later commands on its
 * keys.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { DatabaseKey } from "../../../core/keys/databases.ts";
import { tooLarge } from "../../../core/reasons.ts";
import { Failure, type Reply, SetReply } from "../../../core/reply.ts";
import type { CommandCall, Acts, Plan, Planned, Words } from "../../../data/engine/contract.ts";
import { type DatabaseCall, databaseKeysOf, databaseOfCall } from "../../../data/engine/database-call.ts";
import { ofProcess } from "../../../data/engine/limits/cost.ts";
import { withoutPause } from "../../../data/engine/limits/meter.ts";
import { answering } from "../../../data/engine/plans.ts";
import { holdsWholeShard } from "../../../data/engine/transactions/holds.ts";
import { commandNamed } from "../../../data/shard/command-table.ts";
import { claimsOf } from "../../../data/shard/transactions/whole-shards.ts";
import { mergeReplies, partsByShard } from "../../calls/commands.ts";

export type GroupOf = (key: DatabaseKey) => GroupId;

export const keysOf = ({ spec, args }: CommandCall): Uint8Array[] => spec.keys(args).map((at) => args[at]!);

export function spansShards(call: DatabaseCall, groupOf: GroupOf): boolean {
  const keys = databaseKeysOf(call);
  return keys.length > 1 && new Set(keys.map(groupOf)).size > 1;
}

/** For a command with `acrossShards`: the same command at each shard, with the keys that lie there. */
function shardByShard(call: DatabaseCall, groupOf: GroupOf): Plan<Planned> {
  const parts = partsByShard(call, (key, database) => groupOf({ key, database }));
  const commands = parts.map((part): Words => [call.spec.name, ...part.call.args]);
  return { asks: [], acts: () => ({ commands, reply: (replies) => mergeReplies(call, parts, replies) }) };
}

const partOf = ({ spec }: DatabaseCall, [name, key, ...rest]: Words): Words => [
  ".part",
  key!,
  binaryBytes(spec.name),
  binaryBytes(name),
  ...rest,
];

function plannedCall(whole: DatabaseCall, planned: Planned, asWhole: boolean): DatabaseCall {
  const { database, words } =
    "words" in planned ? planned : { database: databaseOfCall(whole), words: planned };
  const [name, ...args] = asWhole ? partOf(whole, words) : words;
  return { spec: commandNamed(name), args, database };
}

/** One shard's calls in a round; `replies` is filled in later. */
export interface Assignment {
  readonly calls: CommandCall[];
  /** For each call, which of the transaction's commands it belongs to. */
  readonly places: number[];
  replies: readonly Reply[];
}

interface Pending {
  readonly place: number;
  readonly call: DatabaseCall;
  /** Null: all its keys are in one shard. */
  plan: Plan<Planned> | null;
  /** Known once the plan's questions are answered. */
  acts: Acts<Planned> | null;
}

export class TransactionRounds {
  /** For each command; null until it is known. */
  readonly replies: Reply[];
  readonly #groupOf: GroupOf;
  #pending: Pending[];
  #collectors: (() => Failure | undefined)[] = [];
  #operandElements = 0;

  constructor(calls: readonly DatabaseCall[], groupOf: GroupOf, isApart: (call: DatabaseCall) => boolean) {
    this.#groupOf = groupOf;
    this.replies = calls.map(() => null);
    this.#pending = calls.flatMap((call, place): Pending[] => {
      if (!isApart(call)) return [{ place, call, plan: null, acts: null }];
      this.replies[place] = call.spec.validate?.(call.args) ?? null;
      if (this.replies[place] !== null) return [];
      const plan = call.spec.apart?.(call.args, call.database) ?? shardByShard(call, groupOf);
      return [{ place, call, plan, acts: plan.asks.length === 0 ? plan.acts([]) : null }];
    });
  }

  /** Commands that are not assigned to shards completely. */
  get left(): readonly DatabaseCall[] {
    return this.#pending.map(({ call }) => call);
  }

  assign(): Map<GroupId, Assignment> {
    const assignments = new Map<GroupId, Assignment>();
    const give = (call: DatabaseCall, place: number): (() => Reply) => {
      const group = this.#groupOf(databaseKeysOf(call)[0]!);
      const assignment = assignments.get(group) ?? { calls: [], places: [], replies: [] };
      assignments.set(group, assignment);
      assignment.places.push(place);
      const at = assignment.calls.push(call) - 1;
      return () => assignment.replies[at] ?? null;
    };
    const unsettled = new Set<string>();
    let areAllUnsettled = false;
    this.#pending = this.#pending.filter((pending) => {
      const { place, call, plan, acts } = pending;
      const giveAll = (commands: readonly Planned[], asWhole = false): (() => Reply[]) => {
        const given = commands.map((planned) => give(plannedCall(call, planned, asWhole), place));
        return () => given.map((reply) => reply());
      };
      const isWhole = holdsWholeShard(call);
      const isBehind = (key: Uint8Array): boolean =>
        isWhole || areAllUnsettled || unsettled.has(binaryString(key));
      if (unsettled.size > 0 && keysOf(call).some(isBehind)) {
        // It waits for an earlier command. Only the first round can claim anything.
        if (isWhole) giveAll(claimsOf(call.args, call.database));
      } else if (plan === null) {
        const reply = give(call, place);
        this.#collectors.push(() => void (this.replies[place] = reply()));
        return false;
      } else if (acts === null) {
        const answers = giveAll(plan.asks);
        this.#collectors.push(() => {
          const planned = this.#refuseMany(answers()) ?? withoutPause(() => plan.acts(answers()));
          if (planned instanceof Failure) pending.acts = answering(planned);
          else if (planned.further === undefined) pending.acts = planned;
          else pending.plan = planned.further;
          return undefined;
        });
      } else {
        const replies = giveAll(acts.commands, acts.asWhole);
        this.#collectors.push(() => this.#conclude(place, acts, replies()));
        return false;
      }
      areAllUnsettled ||= isWhole;
      for (const key of keysOf(call)) unsettled.add(binaryString(key));
      return true;
    });
    return assignments;
  }

  /** On its way from one shard to another, an element takes four times as much of the heap as in a reply. */
  #refuseMany(answers: readonly Reply[]): Failure | null {
    const most = Math.floor(ofProcess.maxReadElements / 4);
    for (const answer of answers) {
      const elements = answer instanceof SetReply ? answer.members : answer;
      if (Array.isArray(elements)) this.#operandElements += elements.length;
    }
    return this.#operandElements > most
      ? tooLarge(
          "collection",
          `: this node's heap holds ${most} elements of several shards. Give the keys one {tag}.`,
        )
      : null;
  }

  #conclude(place: number, acts: Acts<Planned>, replies: readonly Reply[]): Failure | undefined {
    const refusal = replies.find((reply) => reply instanceof Failure);
    if (refusal === undefined) this.replies[place] = acts.reply(replies);
    return refusal;
  }

  /**
   * Takes in the replies of the last round. A failure: one part of a command was refused, so the others must
   * not be done.
   */
  collect(): Failure | undefined {
    for (const collect of this.#collectors.splice(0)) {
      const refusal = collect();
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }
}
