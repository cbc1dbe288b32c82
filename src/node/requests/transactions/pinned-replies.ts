/**
 * Keeps the replies of pinned keyspaces out of a decider that lies elsewhere (data/shard/transactions/SPEC.md,
 * T8). Their own shard remembers them under an idempotency key of the attempt, and the decider gets references.
 */
import type { Envelope } from "../../../api/envelope.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { type GroupId, groupId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure, NullArray, type Reply, Status } from "../../../core/reply.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import {
  decodeKept,
  encodeKept,
  maxKeptBytes,
  SESSION_LIFETIME_MS,
} from "../../../data/engine/sessions/remembered.ts";
import type { AttemptId } from "../../../data/engine/log/transaction-steps.ts";
import { pinAllows } from "../../catalog/pins.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import { onEach } from "../../calls/on-each.ts";
import { retryStep, type Shards } from "./shards.ts";

const DIGEST = "pinned\0\0";
const FORGOTTEN = failureReply("reply-forgotten");

/** A reference is an error, so that it is never taken for a value. */
const referenceTo = (group: GroupId, id: AttemptId, place: number): Failure =>
  new Failure(`PINNED ${group} ${id} ${place}`, "reply-forgotten");

function targetOf(reply: Reply): readonly [group: GroupId, id: AttemptId, place: number] | null {
  if (!(reply instanceof Failure) || reply.code !== "reply-forgotten") return null;
  const [tag, group, id, place] = reply.message.split(" ");
  return tag === "PINNED" ? [groupId(Number(group)), id as AttemptId, Number(place)] : null;
}

/** Whether the data of the group `source` may be stored in the group `holder`. */
export type MayHold = (holder: GroupId, source: GroupId) => boolean;

/** Undefined if no pin keeps anything of these groups out of the decider. */
export function pinsOf(
  table: RoutingTable,
  groups: readonly GroupId[],
  decider: GroupId,
): MayHold | undefined {
  const mayHold: MayHold = (holder, source) => pinAllows(table, holder, source);
  return groups.every((group) => mayHold(decider, group)) ? undefined : mayHold;
}

export interface Keeping {
  readonly id: AttemptId;
  readonly envelope: Envelope;
  readonly decider: GroupId;
  readonly deadline: Millis;
  readonly mayHold: MayHold;
  /** The groups that the reply at this place comes from. */
  sourcesOf(place: number): readonly GroupId[];
}

const hasData = (reply: Reply): boolean =>
  reply !== null && !(reply instanceof Status || reply instanceof NullArray);

/** Calls back with the replies as the decider may store them, or with why a shard has not taken its own. */
export function keepPinned(
  shards: Shards,
  { id, envelope, decider, deadline, mayHold, sourcesOf }: Keeping,
  replies: readonly Reply[],
  done: (storable: readonly Reply[] | Failure) => void,
): void {
  const kept = new Map<GroupId, Reply[]>();
  const storable = replies.map((reply, place) => {
    if (!hasData(reply)) return reply;
    const sources = [...new Set(sourcesOf(place))];
    const holder = [decider, ...sources].find((group) => sources.every((source) => mayHold(group, source)));
    if (holder === decider) return reply;
    // A command over keyspaces whose pins exclude each other. A count or an error is no value of either.
    if (holder === undefined)
      return typeof reply === "number" || reply instanceof Failure ? reply : FORGOTTEN;
    if (!kept.has(holder)) kept.set(holder, []);
    return referenceTo(holder, id, kept.get(holder)!.push(reply) - 1);
  });
  const lifetime = SESSION_LIFETIME_MS + (envelope.kind === "idempotency" ? envelope.lifetime : 0);
  onEach(
    [...kept],
    ([group, own], next) => exchange(shards, { group, id, lifetime, deadline }, own, next),
    (answers) => done(answers.find((answer) => answer instanceof Failure) ?? storable),
  );
}

/** Replaces the references in what a decider has remembered. */
export function resolvePinned(
  shards: Shards,
  remembered: Reply,
  deadline: Millis,
  done: (reply: Reply) => void,
): void {
  const replies = Array.isArray(remembered) ? (remembered as readonly Reply[]) : [remembered];
  const targets = replies.map(targetOf);
  const holders = [
    ...new Map(targets.flatMap((target) => (target === null ? [] : [[target[0], target[1]] as const]))),
  ];
  if (holders.length === 0) return done(remembered);
  return onEach(
    holders,
    ([group, id], next) => exchange(shards, { group, id, lifetime: 1, deadline }, [], next),
    (answers) => {
      // The request may have been done, so no definite failure may become its reply.
      if (answers.some((answer) => answer instanceof Failure)) return done(failureReply("unknown"));
      const kept = new Map(holders.map(([group], at) => [group, answers[at] as readonly Reply[]]));
      const resolved = targets.map((target, at) =>
        target === null ? replies[at]! : (kept.get(target[0])![target[2]] ?? FORGOTTEN),
      );
      return done(
        resolved.includes(FORGOTTEN) ? FORGOTTEN : Array.isArray(remembered) ? resolved : resolved[0]!,
      );
    },
  );
}

interface Exchange extends Pick<Keeping, "id" | "deadline"> {
  readonly group: GroupId;
  readonly lifetime: Millis;
}

/** Has the shard remember the replies unless it has some of this attempt, and calls back with those that it has. */
function exchange(
  shards: Shards,
  { group, id, lifetime, deadline }: Exchange,
  replies: readonly Reply[],
  done: (kept: Reply) => void,
): void {
  const envelope = { kind: "idempotency", key: binaryBytes(DIGEST + id), lifetime } as const;
  const receipt = {
    envelope,
    digest: DIGEST,
    reply: decodeKept(encodeKept("", replies, maxKeptBytes(true)), 0),
    places: [],
  };
  retryStep(
    shards,
    group,
    { type: "refuse", receipt },
    (answer) => done(answer instanceof Failure ? answer : Array.isArray(answer[1]) ? answer[1] : []),
    deadline,
  );
}
