/** Every node's part in a cut: it pauses writes, and holds snapshots for the node that coordinates. */
import { Interruption } from "../../backup/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { EMPTY } from "../../data/keys.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { ShardSnapshot } from "../../node/backup-access.ts";
import { PeerCalls } from "./peer-calls.ts";
import { accessOf, stored } from "./shards.ts";
import { type Chunks, type Content, snapshotChunks } from "./snapshot-chunks.ts";

/** A cut that nobody reads for so long is given up. */
export const IDLE_MS = 300_000;

const NOTICES = "backup-notice";

export type Notice = { readonly cut: string } & (
  | { readonly type: "pause"; readonly groups: readonly GroupId[]; readonly limit: number }
  | { readonly type: "resume" | "keep" | "release" }
);

/** `take` answers the snapshot's meta, and replaces the cut's earlier one of the group. `serial` tells them apart. */
export type Call = { readonly cut: string; readonly group: GroupId; readonly serial: number } & (
  | { readonly type: "take" }
  | { readonly type: "read"; readonly content: Content; readonly index: number }
);

/** Answers the chunk with this index; an empty one after the last. */
export type Reader = (index: number) => Promise<Uint8Array>;

/** A generator that has thrown looks like one that is complete, so nothing is read after a failure, nor out of turn. */
export function readerOf(chunks: Chunks): Reader {
  let expected: number | null = 0;
  return async (index) => {
    if (index !== expected) throw new Interruption("a chunk of the cut was lost");
    expected = null;
    const next = await chunks.next();
    expected = index + 1;
    return next.done === true ? EMPTY : next.value;
  };
}

interface Held {
  readonly serial: number;
  readonly snapshot: ShardSnapshot;
  readonly readers: Partial<Record<Content["type"], Reader>>;
}

export class Holder {
  readonly node: KvorumNode;
  readonly #peers: PeerCalls<Call>;
  readonly #cuts = new Map<string, { readonly held: Map<GroupId, Held>; readonly timer: NodeJS.Timeout }>();

  constructor(node: KvorumNode) {
    this.node = node;
    this.#peers = new PeerCalls(node, (call) => this.#perform(call));
    node.inquiries.serve<Notice>(NOTICES, (notice) => this.#hear(notice));
  }

  /** Null: at this node. */
  call(at: NodeId | null, call: Call): Promise<Uint8Array> {
    return at === null ? this.#perform(call) : this.#peers.call(at, call);
  }

  /** A notice that is lost costs time or an attempt, never correctness. */
  tellAll(notice: Notice): void {
    for (const { id } of this.node.nodes()) this.node.inquiries.ask(id, NOTICES, notice, () => undefined);
  }

  close(): void {
    for (const cut of this.#cuts.keys()) this.#release(cut);
  }

  #hear(notice: Notice): void {
    const { cut } = notice;
    if (notice.type === "pause") this.node.backup?.pause.begin(cut, notice.groups, notice.limit);
    else if (notice.type === "resume") this.node.backup?.pause.end(cut);
    else if (notice.type === "keep") this.#cuts.get(cut)?.timer.refresh();
    else this.#release(cut);
  }

  #release(id: string): void {
    const cut = this.#cuts.get(id);
    this.#cuts.delete(id);
    clearTimeout(cut?.timer);
    for (const { snapshot } of cut?.held.values() ?? []) snapshot.release();
  }

  async #perform(call: Call): Promise<Uint8Array> {
    const { cut, group, serial } = call;
    if (call.type === "read") {
      const held = this.#cuts.get(cut)?.held.get(group);
      if (held?.serial !== serial) throw new Interruption("the snapshot is gone");
      return (held.readers[call.content.type] ??= readerOf(snapshotChunks(held.snapshot, call.content)))(
        call.index,
      );
    }
    const snapshot = await stored<ShardSnapshot>((done) => accessOf(this.node).snapshot(group, done));
    if (!this.#cuts.has(cut))
      this.#cuts.set(cut, { held: new Map(), timer: setTimeout(() => this.#release(cut), IDLE_MS).unref() });
    const { held } = this.#cuts.get(cut)!;
    held.get(group)?.snapshot.release();
    held.set(group, { serial, snapshot, readers: {} });
    return snapshot.meta;
  }
}
