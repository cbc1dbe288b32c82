/** Keeps the disks of this node and its peers from filling up, by deciding which writes are accepted. */
import type { ErrorCode } from "../../../core/errors.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import { majorityOf, waitsForAll } from "../../../core/replication/in-sync.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock, Disk } from "../../../core/world.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import type { NodeContext } from "../../context.ts";
import { encodeRoomFrame, type RoomReport } from "../../network/peers/frames.ts";
import type { Persister } from "../hosting/persister.ts";
import { NO_OPERATION, type Request } from "../request.ts";
import { Ballast } from "./ballast.ts";
import { DiskSpace } from "./disk-space.ts";
import type { OpenStorage } from "./open-storage.ts";
import { SpaceAdmission } from "./space-admission.ts";
import { headroomOf, reserveOf } from "./volume.ts";
import { needsRoom } from "./without-room.ts";

/** The log keeps the segment that it writes, the next one, and often the one before. */
const KEPT_SEGMENTS = 3;

export class Space {
  readonly admission: SpaceAdmission;
  readonly #node: NodeContext;
  readonly #state: OpenStorage["state"];
  readonly #persister: Persister;
  readonly #own: DiskSpace;
  readonly #peers: PeerRoom;
  readonly #headroom: number;
  readonly #trimmable: () => number;

  /** `submit` routes a write that has waited for room. */
  constructor(
    node: NodeContext,
    disk: Disk,
    { log, state, sizes }: OpenStorage,
    persister: Persister,
    submit: (request: Request) => void,
  ) {
    const { clock, logger } = node;
    const applied = (): number => state.flushedBytes + state.overlayBytes();
    this.#node = node;
    this.#state = state;
    this.#persister = persister;
    this.#peers = new PeerRoom(clock, applied);
    this.#headroom = headroomOf(sizes);
    this.#trimmable = () => Math.max(0, log.stats().bytes - KEPT_SEGMENTS * sizes.logSegmentBytes);
    this.#own = new DiskSpace(clock, disk, logger, {
      reliefMargin: 2 * this.#headroom,
      ballast: new Ballast(clock, disk, logger, sizes.ballastBytes),
      reserve: () => reserveOf(sizes, state.overlayBytes()) + persister.pendingBytes + state.collectorBytes,
      written: () => state.flushedBytes + persister.appendedBytes,
      isBlocked: () => persister.full || state.problem !== null,
      onMeasured: (free, untilRelief) =>
        state.noteFreeSpace({
          bytes: free,
          isShort: untilRelief + this.#trimmable() < 0,
          refusesWrites: this.isLow,
        }),
      relieve: () => {
        log.relieve();
        state.reclaim();
      },
      onNear: () => this.#tellRoom(),
    });
    this.admission = new SpaceAdmission({
      clock,
      ownRoom: () => (this.isLow ? Math.min(-1, this.room) : this.room),
      othersRoom: (group, amplifies) => (this.#peers.isEmpty ? Infinity : this.#othersRoom(group, amplifies)),
      applied,
      isFlushing: () => state.problem === null && state.overlayBytes() > sizes.flushBytes,
      clusterVersion: () => node.table().clusterVersion,
      submit: (request) => (node.isStopped() ? request.fail("closing") : submit(request)),
    });
  }

  /** Bytes on the volume; null while it is not known. */
  get free(): number | null {
    return this.#own.free;
  }

  /** See `SpaceTrend.lossPerDay`. */
  get lossPerDay(): number {
    return this.#own.trend.lossPerDay;
  }

  /** Free bytes above the reserve; negative below it, and infinite while that is not known. */
  get room(): number {
    return this.#own.room;
  }

  /** The free space is below the reserve. */
  get isLow(): boolean {
    return this.#own.isLow;
  }

  /** False: the log is full, and followers here do not keep up. */
  get canLog(): boolean {
    return !this.#persister.full;
  }

  /** At most deletions can be written here for now. */
  get isFull(): boolean {
    return this.#persister.full || this.#own.isLow;
  }

  /** As `isFull`, for any node, as far as is known here. */
  isFullAt(node: NodeId): boolean {
    return node === this.#node.self ? this.isFull : this.#peers.isFull(node);
  }

  /**
   * The bytes that copies may take at this or another node, as far as is known here: another node reports only near
   * its reserve.
   */
  spareAt(node: NodeId): number {
    if (node !== this.#node.self) return this.#peers.of(node) - this.#headroom;
    return Math.min(this.room, this.isFull ? 0 : Infinity) - this.#headroom;
  }

  /** The part of the log that goes when space is short. */
  get trimmableBytes(): number {
    return this.#trimmable();
  }

  get takesWrites(): boolean {
    return !this.#own.isLow && this.refusesWrite(NO_OPERATION) === null;
  }

  /** As `StateStore.lag`, while waiting helps. Otherwise writes are refused, which need not wait. */
  get storeLag(): number {
    const state = this.#state;
    return state.overloaded || state.problem !== null ? 0 : state.lag;
  }

  /** Why this node does not accept the write for now, or null. */
  refusesWrite(operation: Operation): { error: ErrorCode; detail: string } | null {
    const persister = this.#persister;
    const { isLow } = this.#own;
    if (persister.full || (isLow && needsRoom(operation))) return { error: "disk-full", detail: "" };
    // What does not fit on the disk stays in memory, and only deletions make it less.
    if (this.#state.overloaded && !isLow) {
      return { error: "overloaded", detail: "Applied state waits to be stored (maxOverlayBytes)." };
    }
    if (persister.pendingBytes > this.#node.options.limits.maxUnsyncedBytes) {
      return { error: "overloaded", detail: "The log waits for the disk (maxUnsyncedBytes)." };
    }
    return null;
  }

  onReport(from: NodeId, report: RoomReport): void {
    this.#peers.onReport(from, report);
  }

  /** It may have got room while it was away. If not, it reports again within a second. */
  onPeerUp(peer: NodeId): void {
    this.#peers.forget(peer);
  }

  sweep(): void {
    this.#peers.sweep();
  }

  stop(): void {
    this.#own.stop();
  }

  #tellRoom(): void {
    const { self, isUp, send } = this.#node;
    const table = this.#node.table();
    // With a full log the node takes no more entries, so its memory stops growing.
    const report = this.#peers.report(this.#own.room, this.isLow && this.#state.overloaded && this.canLog);
    if (report === null) return;
    for (const { id } of table.catalog.nodes) if (id !== self && isUp(id)) send(id, encodeRoomFrame(report));
  }

  /**
   * Deletions are acknowledged by the same replicas as other writes, so enough of these must keep their
   * reserve.
   */
  #othersRoom(group: GroupId, amplifies: boolean): number {
    const { replicas, table, self, isUp } = this.#node;
    const voters = replicas.ordered(group)?.configuration.voters;
    const keyspace = table().keyspaceOfGroup(group);
    if (voters === undefined || keyspace === undefined) return Infinity;
    const others = voters.filter((node) => node !== self && isUp(node));
    // A full replica keeps applying into memory, even if the shard can do without it. Ordinary writes fill
    // its log, which stops it, but amplifying ones are too short for that.
    if (amplifies && others.some((node) => this.#peers.isOverloaded(node))) return -1;
    if (keyspace.ack === "primary") return Infinity;
    const needed = waitsForAll(keyspace)
      ? others.length
      : Math.min(others.length, majorityOf(voters.length) - 1);
    return (
      others.map((node) => this.#peers.of(node)).sort((a, b) => Number(a < b) - Number(a > b))[needed - 1] ??
      Infinity
    );
  }
}

const REPORT_EVERY_MS = 1000;
/** A smaller change waits for the next regular report. */
const NOTABLE_BYTES = 1024 * 1024;
/** A node that has been silent for so long has plenty of room again, or is down. */
const FORGOTTEN_MS = 3000;

interface Heard extends RoomReport {
  readonly at: Millis;
  /** `written` when this report came, and when the one before it did. */
  readonly written: number;
  readonly writtenBefore: number;
}

/**
 * Tracks the free disk space of other nodes. A follower cannot refuse its leader's entries, so a node near
 * its reserve tells the others, and they admit no writes that would fill the disks that a shard needs.
 */
class PeerRoom {
  readonly #clock: Clock;
  readonly #written: () => number;
  readonly #heard = new Map<NodeId, Heard>();
  #told: { readonly at: Millis; readonly bytes: number } | null = null;

  /** `written`: the bytes that this node has applied so far, which other replicas apply too. */
  constructor(clock: Clock, written: () => number) {
    this.#clock = clock;
    this.#written = written;
  }

  /** No other node is near its reserve. */
  get isEmpty(): boolean {
    return this.#heard.size === 0;
  }

  /** The report to send to the other nodes now, or null. */
  report(room: number, isOverloaded: boolean): RoomReport | null {
    const [at, bytes, told] = [this.#clock.now(), Math.max(0, Math.floor(room)), this.#told];
    const isNews =
      told === null || Math.abs(bytes - told.bytes) >= NOTABLE_BYTES || (bytes === 0) !== (told.bytes === 0);
    if (!isNews && at - told.at < REPORT_EVERY_MS) return null;
    this.#told = { at, bytes };
    return { bytes, isOverloaded };
  }

  onReport(from: NodeId, report: RoomReport): void {
    const written = this.#written();
    const writtenBefore = this.#heard.get(from)?.written ?? written;
    this.#heard.set(from, { ...report, at: this.#clock.now(), written, writtenBefore });
  }

  forget(node: NodeId): void {
    this.#heard.delete(node);
  }

  /** To be called every now and then. */
  sweep(): void {
    for (const [node, { at }] of this.#heard)
      if (this.#clock.now() - at > FORGOTTEN_MS) this.#heard.delete(node);
  }

  /** The node's free space above its reserve; infinite if it has not reported. */
  of(node: NodeId): number {
    const heard = this.#heard.get(node);
    if (heard === undefined) return Infinity;
    // The node may not have applied yet what this one had when the report came, so count from the report
    // before.
    return heard.bytes === 0 ? -1 : heard.bytes - Math.max(0, this.#written() - heard.writtenBefore);
  }

  isFull(node: NodeId): boolean {
    return this.#heard.get(node)?.bytes === 0;
  }

  isOverloaded(node: NodeId): boolean {
    return this.#heard.get(node)?.isOverloaded === true;
  }
}
