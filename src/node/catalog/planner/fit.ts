/**
 * Decides whether a copy of data fits. Copies stop short of a node's reserve, so that they never cost clients their
 * writes: what they may take is the node's *spare* space (`Space.spareAt`).
 */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { formatBytes } from "../../../core/text/quantities.ts";

export interface Need {
  /** Its name. */
  readonly node: string;
  /** Negative once the node is too near its reserve. */
  readonly spare: number;
  /** 0: a copy that is under way asks for its next piece. */
  readonly bytes: number;
}

export interface MeasuredDisk {
  /** Includes the log that the node would trim. */
  readonly spare: number;
  /** The bytes of the replicas that were asked for. */
  readonly stored: Readonly<Record<GroupId, number>>;
}

export interface CopyRoom {
  /**
   * For a copy under way: why the running holders of these groups cannot take more now. The status repeats it. Once
   * the copy asks no more, the status says that it was given up, unless it `resumes` without an operator.
   */
  whyNotNow(keyspace: string, groups: readonly GroupId[], resumes?: boolean): string | null;
  /** The same for keys that move between two shards, which must also survive as many failures there. */
  whyNotMove(keyspace: string, source: GroupId, target: GroupId, resumes: boolean): string | null;
  /** For a copy that is to begin. Leaves out the nodes that do not answer. */
  measure(
    nodes: readonly NodeId[],
    groups: readonly GroupId[],
    done: (disks: ReadonlyMap<NodeId, MeasuredDisk>) => void,
  ): void;
}

/** How long a copy waits before it gives up. Meanwhile the node trims its log and reclaims deleted records. */
export const ROOM_WAIT_MS = 5000;
export const ROOM_POLL_MS = 100;
export const ROOM_ADVICE = "Enlarge the volume or delete data.";

export const fits = (bytes: number, spare: number): boolean => bytes <= spare;

/** Null: everything fits. */
export function whyNoRoom(needs: readonly Need[]): string | null {
  const short = needs.find(({ bytes, spare }) => !fits(bytes, spare));
  if (short === undefined) return null;
  const { node, spare, bytes } = short;
  return bytes === 0
    ? `the disk of ${node} has no room to spare`
    : `the disk of ${node} has ${formatBytes(Math.max(0, spare))} to spare, and the copy needs about ${formatBytes(bytes)}`;
}

/** The part of a keyspace's shards that the node holds, as a voter or as a read replica. */
export function shareOf(
  shards: readonly { readonly replicas: readonly NodeId[]; readonly readers?: readonly NodeId[] }[],
  node: NodeId,
): number {
  const held = shards.filter(
    ({ replicas, readers = [] }) => replicas.includes(node) || readers.includes(node),
  );
  return held.length / shards.length;
}
