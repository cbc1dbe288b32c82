/**
 * Finds out how much the nodes' disks can spare for copies (catalog/planner/fit.ts), and remembers the copies that found nothing.
 *
 * When a node has nothing left to spare, a migration, a take-over, an import or a restore fails, and can be
 * repeated. The move of a range is called off, a resharding goes back, and a replica goes elsewhere or waits.
 *
 * - Estimates lack the latest writes, and nodes that share a volume each count all of its free space. A copy that
 *   runs out of spare space all the same goes to another node, except in `primary`, `chain` and `active` keyspaces
 *   and for read replicas, where it waits.
 */
import type { StoppedCopy } from "../../../api/status.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { StateStore } from "../../../io/storage/state/state-store.ts";
import { arrivalsOf } from "../../catalog/planner/steps.ts";
import { whyLessTolerant } from "../../catalog/planner/tolerance.ts";
import type { NodeContext } from "../../context.ts";
import { askEach } from "../../network/peers/questions.ts";
import { type CopyRoom, type MeasuredDisk, whyNoRoom } from "../../catalog/planner/fit.ts";
import type { Space } from "./space.ts";

/** Asks a node for its spare bytes. */
const ROOM_TOPIC = "sizes-room";
/** Asks a node for the sizes of some replicas. That takes a while, so it answers with a `STORED_TOPIC`. */
const ASK_STORED_TOPIC = "sizes-ask-stored";
const STORED_TOPIC = "sizes-stored";

const MEASURE_TIMEOUT_MS = 2000;
/** A copy that waits asks again sooner than this. */
const WAITING_MS = 6000;
const REMEMBERED_MS = 600_000;

type Stored = MeasuredDisk["stored"];

interface Question {
  readonly asker: NodeId;
  readonly id: string;
  readonly groups: readonly GroupId[];
}

interface Stopped extends Omit<StoppedCopy, "waits"> {
  readonly resumes: boolean;
  readonly at: Millis;
}

export class Copies implements CopyRoom {
  readonly #node: NodeContext;
  readonly #space: Space;
  /** By keyspace and `resumes`. */
  readonly #stopped = new Map<string, Stopped>();
  readonly #awaited = new Map<string, (stored: Stored) => void>();
  #questions = 0;

  constructor(node: NodeContext, space: Space, state: Pick<StateStore, "sizeOf">) {
    const { inquiries } = node;
    this.#node = node;
    this.#space = space;
    inquiries.serve(ROOM_TOPIC, () =>
      Math.min(space.spareAt(node.self) + space.trimmableBytes, Number.MAX_SAFE_INTEGER),
    );
    inquiries.serve<{ id: string; stored: Stored }>(STORED_TOPIC, ({ id, stored }) =>
      this.#awaited.get(id)?.(stored),
    );
    inquiries.serve<Question>(ASK_STORED_TOPIC, ({ asker, id, groups }) => {
      askEach<GroupId, number>(
        groups.filter((group) => node.replicas.get(group) !== undefined),
        (group, answer) => state.sizeOf(group, (error, bytes) => answer(error === null ? bytes! : null)),
        (sizes) =>
          inquiries.ask(asker, STORED_TOPIC, { id, stored: Object.fromEntries(sizes) }, () => undefined),
      );
      return true;
    });
  }

  whyNotNow(keyspace: string, groups: readonly GroupId[], resumes = false): string | null {
    const { isUp } = this.#node;
    const table = this.#node.table();
    const holders = new Set(
      groups.flatMap((id) => {
        const { replicas = [], readers = [] } = table.group(id) ?? {};
        return [...replicas, ...readers];
      }),
    );
    return this.#judge(keyspace, resumes, (id) => holders.has(id) && isUp(id));
  }

  whyNotMove(keyspace: string, source: GroupId, target: GroupId, resumes: boolean): string | null {
    const { table, isUp, clock } = this.#node;
    const reason = whyLessTolerant(table().catalog, source, target, isUp);
    if (reason === null) return this.whyNotNow(keyspace, [target], resumes);
    this.#stopped.set(`${keyspace} ${resumes}`, {
      keyspace,
      reason,
      resumes,
      at: clock.now(),
      lacksReplicas: true,
    });
    return reason;
  }

  /** Whether those of the nodes that are getting a new replica of the group can take more. Repairs never wait. */
  hasRoomFor(id: GroupId, nodes: readonly NodeId[]): boolean {
    const { table, isUp } = this.#node;
    const group = table().group(id);
    if (group === undefined) return true;
    const arrivals = arrivalsOf(group).filter((node) => nodes.includes(node) && isUp(node));
    return (
      arrivals.length === 0 || this.#judge(group.keyspace, true, (node) => arrivals.includes(node)) === null
    );
  }

  measure(...[nodes, groups, done]: Parameters<CopyRoom["measure"]>): void {
    const { inquiries, isUp } = this.#node;
    askEach<NodeId, MeasuredDisk>(
      nodes.filter(isUp),
      (node, answer) =>
        inquiries.ask<number>(node, ROOM_TOPIC, null, (spare) =>
          spare === null
            ? answer(null)
            : this.#askStored(node, groups, (stored) => answer({ spare, stored })),
        ),
      done,
    );
  }

  describe(): StoppedCopy[] {
    const now = this.#node.clock.now();
    for (const [key, { resumes, at }] of this.#stopped)
      if (now - at >= (resumes ? WAITING_MS : REMEMBERED_MS)) this.#stopped.delete(key);
    return Array.from(this.#stopped.values(), ({ resumes: _resumes, at, ...copy }) => ({
      ...copy,
      waits: now - at < WAITING_MS,
    }));
  }

  #judge(keyspace: string, resumes: boolean, isAffected: (node: NodeId) => boolean): string | null {
    const reason = whyNoRoom(
      this.#node
        .table()
        .catalog.nodes.filter(({ id }) => isAffected(id))
        .map(({ id, name }) => ({ node: name, spare: this.#space.spareAt(id), bytes: 0 })),
    );
    const key = `${keyspace} ${resumes}`;
    if (reason === null) this.#stopped.delete(key);
    else this.#stopped.set(key, { keyspace, reason, resumes, at: this.#node.clock.now() });
    return reason;
  }

  #askStored(node: NodeId, groups: readonly GroupId[], done: (stored: Stored) => void): void {
    if (groups.length === 0) return done({});
    const { clock, inquiries, self, epoch } = this.#node;
    const id = `${epoch}.${this.#questions++}`;
    const end = (stored: Stored): void => {
      timer.cancel();
      if (this.#awaited.delete(id)) done(stored);
    };
    const timer = clock.setTimer(MEASURE_TIMEOUT_MS, () => end({}));
    this.#awaited.set(id, end);
    return inquiries.ask(node, ASK_STORED_TOPIC, { asker: self, id, groups }, (isKnown) => {
      if (isKnown === null) end({});
    });
  }
}
