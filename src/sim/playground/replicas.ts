/** Builds a running replica's view for each frame. */
import { binaryString } from "../../core/bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import type { Replication } from "../../core/replication/replications.ts";
import { callsOf } from "../../data/engine/log/batch.ts";
import { decodeBatch } from "../../data/shard/batch-codec.ts";
import type { OrderedReplica } from "../../node/replicas/log/ordered-replica.ts";
import type { Replica } from "../../node/replicas/replica.ts";
import { ShardApplier } from "../../node/replicas/shard-applier.ts";
import { epochOf } from "../../protocols/log-shipping/terms.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { keysOf } from "./command.ts";
import type { EntryView, Facts, ReplicaView, ValueView } from "./frame.ts";
import { shardOfGroup } from "./messages.ts";
import { unlessSame } from "./sharing.ts";
import { ballotText, bytesOf, clip, entryText, keyText, type NameOf, textOf } from "./text.ts";
import { contentText, valueAt } from "./values.ts";
import type { World } from "./world.ts";

/** The fields used from the machines' `status()`; each protocol has a subset. */
interface Status {
  readonly vote?: NodeId | null;
  readonly members?: readonly NodeId[];
  readonly heldBack?: number;
  readonly hintBytes?: number;
  readonly rumors?: { readonly infective: number };
}

const SHOWN_ENTRIES = 24;

/** Nodes use the same few words for all protocols. */
const ROLES: Readonly<Partial<Record<Replication, Readonly<Record<string, string>>>>> = {
  primary: { leader: "primary" },
  chain: { leader: "head" },
  paxos: { holder: "acceptor" },
};

export class ReplicaObserver {
  readonly #world: World;
  readonly #host: SimulatedHost;
  readonly #replica: Replica;
  #view: ReplicaView | undefined;
  #standing: Omit<ReplicaView, "log" | "values"> | undefined;
  /** Log and values are read anew only when one of these has changed. */
  #progress = "";
  #keys: readonly string[] = [];

  constructor(world: World, host: SimulatedHost, replica: Replica) {
    this.#world = world;
    this.#host = host;
    this.#replica = replica;
  }

  look(keys: readonly string[]): ReplicaView {
    const replica = this.#replica;
    const before = this.#view;
    const standing = unlessSame(this.#standing, this.#describe());
    const isReadable =
      replica.failure === null &&
      this.#host.node!.groupOfKey(bytesOf(""), 0) !== null &&
      (replica.kind === "per-key" ||
        (replica.records.isAtRest && (replica.kind === "ordered" || !replica.isOpening)));
    const lastTerm = replica.kind === "ordered" ? replica.machine.log.lastTerm : 0;
    const progress = `${replica.appliedIndex} ${replica.machine.lastIndex} ${lastTerm} ${isReadable}`;
    if (standing === this.#standing && progress === this.#progress && keys === this.#keys) return before!;
    this.#standing = standing;
    this.#progress = progress;
    this.#keys = keys;
    const log = unlessSame(before?.log, replica.kind === "ordered" ? logOf(replica, this.#world.nameOf) : []);
    const values = isReadable ? unlessSame(before?.values, this.#values()) : (before?.values ?? []);
    return (this.#view = unlessSame(before, { ...standing, log, values }));
  }

  #describe(): Omit<ReplicaView, "log" | "values"> {
    const replica = this.#replica;
    const { nameOf, setup } = this.#world;
    const { role, term, leader, voters, learners, commitIndex, merging } = replica.describe();
    const status = replica.machine.status() as Status;
    const isOrdered = replica.kind === "ordered";
    const open = isOrdered && replica.applier instanceof ShardApplier ? replica.applier.transactions : null;
    const facts = {
      "voted for": status.vote && nameOf(status.vote),
      learners: learners.map(nameOf).join(", "),
      root: merging?.root.slice(0, 8),
      "hot rumors": status.rumors?.infective,
      hints: status.hintBytes && `${status.hintBytes} bytes`,
      "held back": status.heldBack,
      prepared: open?.prepared.size,
      decided: open?.committed.size,
      failure: replica.failure?.message,
    };
    return {
      shard: shardOfGroup(replica.group),
      role: ROLES[setup.protocol]?.[role] ?? role,
      leads: role === "leader",
      leader: leader === null ? null : nameOf(leader),
      epoch: !isOrdered
        ? null
        : replica.hasViews
          ? { name: "view", number: epochOf(term) }
          : { name: "term", number: term },
      members: (status.members ?? voters).map(nameOf),
      commitIndex: isOrdered ? commitIndex : 0,
      facts: presentFacts(facts),
    };
  }

  #values(): readonly ValueView[] {
    const replica = this.#replica;
    const { nameOf, setup } = this.#world;
    const keys = this.#keys.filter((key) => this.#host.node!.groupOfKey(bytesOf(key), 0) === replica.group);
    if (replica.kind === "per-key")
      return keys.map((key): ValueView => {
        const slot = replica.store.get(binaryString(bytesOf(key)));
        if (slot === undefined) return { key, value: null, facts: {} };
        const facts = {
          promised: ballotText(slot.promised, nameOf),
          accepted: ballotText(slot.accepted, nameOf),
        };
        return { key, value: slot.value && contentText(slot.value.content), facts };
      });
    const dirty = replica.kind === "ordered" && setup.protocol === "chain" ? unappliedKeys(replica) : [];
    const prepared = replica.kind === "ordered" ? [...replica.applier.prepared.values()] : [];
    const locked = prepared.flatMap(({ claim }) => [...claim.reads, ...claim.writes]).map(keyText);
    return keys.map((key) => {
      const value = valueAt(this.#host, replica, bytesOf(key));
      const facts: Facts = {
        ...(dirty.includes(key) && { dirty: "yes" }),
        ...(locked.includes(key) && { locked: "yes" }),
      };
      return { key, value: value && clip(value), facts };
    });
  }
}

function presentFacts(all: Readonly<Record<string, string | number | null | undefined>>): Facts {
  const facts: Record<string, string> = {};
  for (const name in all) if (all[name]) facts[name] = String(all[name]);
  return facts;
}

/** A cache, because each entry appears in many frames. */
const ENTRY_TEXTS = new WeakMap<LogEntry, string>();

function logOf(
  { machine: { log, commitIndex }, hasViews }: OrderedReplica,
  nameOf: NameOf,
): readonly EntryView[] {
  return log.entries.slice(-SHOWN_ENTRIES).map((entry, i, { length }) => {
    const index = log.lastIndex - length + 1 + i;
    const term = hasViews ? epochOf(entry.term) : entry.term;
    const text = (entry.kind === "command" && ENTRY_TEXTS.get(entry)) || entryText(entry, nameOf);
    ENTRY_TEXTS.set(entry, text);
    return { index, term, kind: entry.kind, text, committed: index <= commitIndex };
  });
}

const unappliedKeys = ({ machine: { log }, appliedIndex }: OrderedReplica): readonly string[] =>
  log.entries
    .slice(Math.max(0, appliedIndex - log.startIndex))
    .flatMap((entry) =>
      entry.kind === "command" ? keysOf(decodeBatch(entry.command).operations.flatMap(callsOf)) : [],
    )
    .map(textOf);
