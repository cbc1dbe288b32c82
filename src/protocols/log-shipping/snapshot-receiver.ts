/**
 * The receiving side of a snapshot transfer: one snapshot at a time, its pieces in order, each stored by the
 * host before the next is requested. The last piece replaces the state. Until then the log is kept, since
 * others may need it, and an `installing` record is written first: after a crash, the state's index shows
 * whether the snapshot was installed.
 */
import { sameBytes } from "../../core/bytes.ts";
import type { NodeId, WriteId } from "../../core/ids.ts";
import type { SnapshotChunk, SnapshotId } from "../../core/replication/machine.ts";
import { sameSnapshot, START } from "../ordered/snapshots.ts";
import { confirm } from "./following.ts";
import type { MessageOf } from "./messages.ts";
import type { IncomingSnapshot, ShippingReplica } from "./shipping-replica.ts";

export function onSnapshot(r: ShippingReplica, from: NodeId, m: MessageOf<"snapshot">): void {
  if (!r.acceptsSource(from) || r.installing) return;
  if (!r.follows) {
    r.out.sendAfterState(from, { type: "lost", term: r.term });
    return;
  }
  if (!r.needsSnapshot && r.log.lastIndex >= m.snapshot.index) {
    // No longer needed.
    confirm(r, from);
    return;
  }
  const incoming = expected(r, m);
  if (incoming === null || m.chunk === null || !sameBytes(m.chunk.cursor, incoming.cursor)) {
    if (incoming?.storing !== true) expect(r, from, m.snapshot, incoming?.cursor ?? START);
    return;
  }
  if (incoming.storing) return;
  incoming.storing = true;
  if (m.chunk.next !== null) r.out.emit({ type: "snapshot-store", snapshot: m.snapshot, chunk: m.chunk });
  else install(r, incoming, m.chunk);
}

/** The transfer that the piece continues or starts; null if it does neither. */
function expected(r: ShippingReplica, m: MessageOf<"snapshot">): IncomingSnapshot | null {
  if (r.incoming !== null && sameSnapshot(r.incoming.snapshot, m.snapshot)) return r.incoming;
  if (m.chunk === null || m.chunk.cursor.length > 0) return null;
  r.incoming = {
    snapshot: m.snapshot,
    runs: m.runs,
    cursor: START,
    storing: false,
    installing: false,
    announced: null,
  };
  return r.incoming;
}

function expect(r: ShippingReplica, to: NodeId, snapshot: SnapshotId, cursor: Uint8Array): void {
  r.out.sendAfterState(to, { type: "snapshot-response", term: r.term, snapshot, cursor });
}

function install(r: ShippingReplica, incoming: IncomingSnapshot, chunk: SnapshotChunk): void {
  const { snapshot, runs } = incoming;
  incoming.installing = true;
  if (r.needsSnapshot) r.out.emit({ type: "snapshot-store", snapshot, chunk });
  else {
    incoming.announced = {
      write: r.out.record({ type: "installing", index: snapshot.index, runs }),
      chunk,
    };
  }
}

export function onSnapshotAnnounced(r: ShippingReplica, upTo: WriteId): void {
  const { incoming } = r;
  if (incoming === null || incoming.announced === null || incoming.announced.write > upTo) return;
  const { chunk } = incoming.announced;
  incoming.announced = null;
  r.out.emit({ type: "snapshot-store", snapshot: incoming.snapshot, chunk });
}

/** The host has stored a piece, or, with the last one, replaced the state. */
export function onSnapshotStored(
  r: ShippingReplica,
  snapshot: SnapshotId,
  next: Uint8Array | null,
  installed: boolean,
): void {
  const { incoming } = r;
  if (incoming === null || !sameSnapshot(incoming.snapshot, snapshot)) return;
  if (!installed && next !== null) {
    incoming.storing = false;
    incoming.cursor = next;
    if (r.follows && r.source !== null) expect(r, r.source, snapshot, next);
    return;
  }
  r.incoming = null;
  // If the host could not install it, the sender will probe and start over.
  if (installed) r.installSnapshot(snapshot.index, incoming.runs);
  r.applyCommitted();
  if (installed && r.follows && r.source !== null) confirm(r, r.source);
}
