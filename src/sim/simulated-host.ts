/** A simulated machine: a disk that outlives processes, and at most one process that runs a node. */
import { type GroupId, SYSTEM_GROUP } from "../core/ids.ts";
import type { Site } from "../core/replication/mesh.ts";
import { type Address, type Logger, PEER_VERSION, type World, OLDEST_PEER_VERSION } from "../core/world.ts";
import type { NodeAddresses } from "../node/catalog/state.ts";
import { loadIdentity } from "../node/cluster/identity.ts";
import { Node } from "../node/node.ts";
import type { InitialMember } from "../node/options.ts";
import {
  DEFAULT_INTEGRITY,
  DEFAULT_MEMBERSHIP,
  DEFAULT_NODE_LIMITS,
  DEFAULT_PLACEMENT,
  DEFAULT_TIMINGS,
  type IntegrityOptions,
  type MembershipOptions,
  type NodeLimits,
  type NodeOptions,
  type PlacementOptions,
  type ReplicaEvent,
} from "../node/options.ts";
import type { RaftTimings } from "../node/replicas/host.ts";
import {
  type BlackBox,
  DEFAULT_QUARANTINE,
  type QuarantineOptions,
} from "../node/replicas/quarantine/black-box.ts";
import { BALLAST_FILE } from "../node/replicas/storage/ballast.ts";
import type { Scheduler } from "./scheduler.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import type { SimulatedRandom } from "./simulated-random.ts";
import { countNetwork } from "./world/counted-network.ts";
import { NO_DISK_FAULTS, type DiskFaults } from "./world/disk-faults.ts";
import { gateDisk } from "./world/gated-disk.ts";
import { withLaggingGroup } from "./world/lagging-group.ts";
import { type Killer, SimulatedBox } from "./world/simulated-box.ts";
import { SimulatedDisk } from "./world/simulated-disk.ts";
import type { SimulatedNetwork } from "./world/simulated-network.ts";
import { SimulatedStoreDisk } from "./world/simulated-store.ts";

/** What a cluster gives each of its machines, beside the options that all share. */
interface HostSetup {
  readonly name: string;
  readonly scheduler: Scheduler;
  readonly random: SimulatedRandom;
  readonly network: SimulatedNetwork;
  readonly log: Logger;
  /** Called at each start, because addresses change. */
  readonly initial: () => readonly InitialMember[];
  readonly join: () => readonly Address[];
  readonly observe: (event: ReplicaEvent) => void;
  readonly onDurable: (bytes: Uint8Array) => void;
}

export interface HostOptions {
  /** The peer version that all hosts commit to. Default: the current one. */
  readonly peerVersion?: number;
  readonly siteOf?: (host: string) => Site;
  readonly disk?: Partial<DiskFaults>;
  /**
   * A write to the log and its sync are one operation, as on Linux. Default: two, between which a host can
   * crash.
   */
  readonly writesDurably?: boolean;
  readonly limits?: Partial<NodeLimits>;
  readonly raft?: Partial<RaftTimings>;
  readonly membership?: Partial<MembershipOptions>;
  readonly placement?: Partial<PlacementOptions>;
  readonly integrity?: Partial<IntegrityOptions>;
  /** Default: off, so that an exception in a command fails the simulation. */
  readonly quarantine?: Partial<QuarantineOptions>;
  readonly killer?: Killer;
  /** Runs the real peer transport over simulated sockets. Default: a model of it. */
  readonly realLink?: boolean;
  /** The number of shards of the keyspace `default`. */
  readonly defaultShards?: number;
  readonly node?: Pick<
    NodeOptions,
    "defaultKeyspace" | "merging" | "tracer" | "maxClockSkew" | "fixedTimes" | "teachesBroadcast" | "rejoins"
  >;
  /** Milliseconds that a request may take. Default: 2000. */
  readonly requestTimeout?: number;
}

/** Small enough that segments change, logs are compacted and snapshots are cut within a short run. */
export const SMALL_LIMITS: Partial<NodeLimits> = {
  logSegmentBytes: 64 * 1024,
  logRetainBytes: 512 * 1024,
  compactAtBytes: 16 * 1024,
  compactForcedAtBytes: 48 * 1024,
  snapshotChunkBytes: 2 * 1024,
};

const USUAL_DISK: Partial<DiskFaults> = {
  syncLatency: { min: 0.05, max: 2 },
  writeLatency: { min: 0.01, max: 0.2 },
};

const RESP_PORT = 7410;
const HTTP_PORT = 7411;
const PEER_PORT = 7412;
/** The port offset added by each move. */
const STRIDE = 10;

/** The kinds of crash points at which a process can be killed. */
export const CRASH_MOMENTS = ["effect", "callback", "boundary"] as const;

export type CrashMoment = (typeof CRASH_MOMENTS)[number];

interface ArmedCrash {
  readonly moment: CrashMoment;
  left: number;
  readonly done: () => void;
}

/** Milliseconds by which two clocks may move apart in a millisecond, without any fault. */
export const CLOCK_DRIFT = 2e-3;

export class SimulatedHost {
  readonly name: string;
  readonly #setup: HostSetup;
  readonly #options: HostOptions;
  readonly box = new SimulatedBox();
  #disk: SimulatedDisk;
  #store: SimulatedStoreDisk;
  #clock: SimulatedClock | null = null;
  #leap = 0;
  #node: Node | null = null;
  #starts = 0;
  #moves = 0;
  /** Milliseconds of this process's clock per millisecond, before any drift that a fault adds. */
  #rate = 1;
  #armed: ArmedCrash | null = null;
  /** The minimum reported event loop lag, in milliseconds. Turns take no virtual time; only pauses do. */
  loopLag = 0;
  /** The share of its time that it reports as spent working. */
  busyShare = 0;
  /** How many callbacks its processes have run. */
  callbacks = 0;
  /** While set, the node hears nothing from the system group. */
  isCatalogLagging = false;
  /** Otherwise it hears nothing from this group. */
  laggingShard: GroupId | null = null;
  /** The version that it announces from its next start on. */
  peerVersion: number;
  /** From its next start on a write to the log and its sync are one operation. */
  writesDurably: boolean;
  /** Its zone and mesh from its next start on. */
  site: Site;
  /** Change it to say that the files of the data directory were copied, rather than the blocks of its volume. */
  directoryCreatedAt = 1;
  driveId: string | undefined;
  /** The cluster that it must belong to, from its next start on. */
  clusterId: string | undefined;
  holdUpgrade = false;
  /** The lowest cluster version that it serves, from its next start on. At first it serves the one that it founds. */
  floor: number;
  /** For its next start. */
  plausibleTime: NodeOptions["plausibleTime"];
  /** Why the last start failed. */
  refusal: string | null = null;

  constructor(setup: HostSetup, options: HostOptions) {
    this.name = setup.name;
    this.#setup = setup;
    this.#options = options;
    this.peerVersion = options.peerVersion ?? PEER_VERSION;
    this.floor = Math.min(OLDEST_PEER_VERSION, this.peerVersion);
    this.writesDurably = options.writesDurably ?? false;
    this.site = options.siteOf?.(setup.name) ?? {};
    this.#store = this.#makeStore();
    this.#disk = this.#makeDisk();
  }

  /** The node, while its process runs (or is paused). */
  get node(): Node | null {
    return this.#node;
  }

  get clock(): SimulatedClock | null {
    return this.#clock;
  }

  get disk(): SimulatedDisk {
    return this.#disk;
  }

  get store(): SimulatedStoreDisk {
    return this.#store;
  }

  get isUp(): boolean {
    return this.#clock !== null;
  }

  /** Where peers reach it, from its next start on at the latest. */
  get address(): Address {
    return { host: this.name, port: PEER_PORT + this.#moves * STRIDE };
  }

  /** Gives the machine a new address for its next start. */
  move(): void {
    this.#moves++;
  }

  start(): void {
    if (this.#clock !== null) return;
    this.#starts++;
    this.refusal = null;
    this.#rate = 1 + (this.#setup.random.next() - 0.5) * CLOCK_DRIFT;
    const skew = this.#setup.random.next() * 1e6;
    const clock = new SimulatedClock(this.#setup.scheduler, { skew, rate: this.#rate });
    clock.jumpWall(this.#leap);
    clock.onDelivery = () => {
      this.callbacks++;
      this.#count("callback");
    };
    const effect = (): boolean => {
      if (this.#clock === clock) this.#count("effect");
      return !clock.killed;
    };
    const random = this.#setup.random.fork(`start ${this.#starts}`);
    const network = this.#options.realLink
      ? this.#setup.network.realLinkFor(this.name, clock, this.#setup.log)
      : this.#setup.network.forHost(this.name, clock);
    const world: World = {
      clock,
      random,
      log: this.#setup.log,
      disk: gateDisk(this.#disk, clock, effect, this.writesDurably),
      network: withLaggingGroup(countNetwork(network, effect), () =>
        this.isCatalogLagging ? SYSTEM_GROUP : this.laggingShard,
      ),
    };
    this.#clock = clock;
    const die = (): void => {
      if (this.#clock === clock) this.crash("process");
    };
    const box = this.box.forProcess(
      clock,
      (operation, stage) => this.#options.killer?.(operation, this.name, stage) ?? null,
      die,
    );
    const refuse = (error: Error): void => {
      this.refusal = error.message;
      this.#setup.log.error({ node: this.name, problem: error.message }, "the node refuses to start");
      if (this.#clock === clock) this.crash();
    };
    loadIdentity(world.disk, this.name, random, (error, identity) => {
      if (error !== null || identity === undefined) {
        refuse(error ?? new Error("no identity"));
        return;
      }
      Node.start(world, this.#nodeOptions(box), identity, refuse, (startError, node) => {
        if (startError !== null || node === undefined) refuse(startError ?? new Error("no node"));
        else this.#node = node;
      });
    });
  }

  /** SIGTERM: the process exits after its node has finished handing over. */
  stop(done: () => void): void {
    const clock = this.#clock!;
    const node = this.#node!;
    clock.deliver(() =>
      node.close(() => {
        this.box.note = null;
        this.crash("process");
        done();
      }),
    );
  }

  /** kill -9; with `power`, also a power failure, which may lose unsynced data. */
  crash(kind: "process" | "power" = "power"): void {
    this.#clock?.kill();
    this.#setup.network.crashHost(this.name);
    this.#disk.crash(kind);
    this.#store.crash();
    if (kind === "power") this.box.note = null;
    this.#clock = null;
    this.#node = null;
  }

  /**
   * Takes a snapshot of the data directory. The returned function restores it; call it while the node is
   * down.
   */
  copyDirectory(): () => void {
    const parts = [this.#disk.copy(), this.#store.copy()];
    return () => {
      for (const restore of parts) restore();
    };
  }

  /** The machine comes back with an empty disk. */
  wipe(): void {
    if (this.isUp) this.crash();
    this.#store = this.#makeStore();
    this.#disk = this.#makeDisk();
  }

  // --- Faults ---

  /** Cuts the machine's power at the n-th such crash point from now, then calls `done`. */
  crashAt(moment: CrashMoment, n: number, done: () => void): void {
    this.disarm();
    this.#armed = { moment, left: Math.max(1, Math.floor(n)), done };
    if (moment === "boundary") this.#disk.setBoundaryHook(() => this.#count("boundary"));
  }

  /** Cancels a pending crash. Returns true if it had not happened yet. */
  disarm(): boolean {
    const wasArmed = this.#armed !== null;
    this.#armed = null;
    this.#disk.setBoundaryHook(undefined);
    return wasArmed;
  }

  #count(moment: CrashMoment): void {
    const armed = this.#armed;
    if (armed === null || armed.moment !== moment || --armed.left > 0) return;
    this.disarm();
    this.crash();
    armed.done();
  }

  /** From now on the disk has room for so many bytes more, and the state store for none. */
  fillDisk(bytesLeft: number): void {
    this.#disk.setCapacity(this.#disk.used() + bytesLeft);
    this.#store.setFull(true);
  }

  /** Ends the disk's faults. Lost or damaged data stays so. */
  healDisk(): void {
    this.#disk.setFaults({ ...NO_DISK_FAULTS, ...USUAL_DISK, ...this.#options.disk });
    this.#disk.forgetPlans();
    this.#disk.setDelay(0);
    this.#store.setDelay(0);
    this.#store.setFull(false);
    this.#store.failNextWrite(null);
  }

  /**
   * Flips one bit of what is on the disk; `where` in [0, 1). Returns where that was, or null when nothing is
   * there.
   */
  flipBit(where: number, random: SimulatedRandom): string | null {
    // Skip the ballast file: it is never read, and so large that it would take nearly every hit.
    const paths = this.#disk.paths().filter((path) => path !== BALLAST_FILE);
    let offset = Math.floor(where * paths.reduce((sum, path) => sum + this.#disk.sizeOf(path), 0));
    for (const path of paths) {
      const size = this.#disk.sizeOf(path);
      if (offset < size) {
        this.#disk.flipBit(path, offset, random.integer(0, 7));
        return `byte ${offset} of ${path}`;
      }
      offset -= size;
    }
    return null;
  }

  /** By how many milliseconds the machine's wall clock is wrong, whichever process reads it. */
  get leap(): number {
    return this.#leap;
  }

  leapBy(milliseconds: number): void {
    this.#clock?.jumpWall(milliseconds - this.#leap);
    this.#leap = milliseconds;
  }

  /** The clock of the process that runs now goes wrong by this fraction. */
  driftBy(fraction: number): void {
    this.#clock?.setRate(this.#rate * (1 + fraction));
  }

  #nodeOptions(box: BlackBox): NodeOptions {
    const { address } = this;
    const addresses: NodeAddresses = {
      peer: address,
      resp: `${this.name}:${RESP_PORT + this.#moves * STRIDE}`,
      http: `${this.name}:${HTTP_PORT + this.#moves * STRIDE}`,
      ...this.site,
      peerVersion: this.peerVersion,
    };
    return {
      name: this.name,
      version: "simulated",
      listen: address,
      addresses,
      initial: this.#setup.initial(),
      join: this.#setup.join(),
      clusterId: this.clusterId,
      holdUpgrade: this.holdUpgrade,
      floor: this.floor,
      plausibleTime: this.plausibleTime,
      directoryCreatedAt: () => this.directoryCreatedAt,
      driveId: () => this.driveId,
      requestTimeout: this.#options.requestTimeout ?? 2000,
      raft: { ...DEFAULT_TIMINGS, ...this.#options.raft },
      membership: { ...DEFAULT_MEMBERSHIP, ...this.#options.membership },
      placement: { ...DEFAULT_PLACEMENT, ...this.#options.placement },
      integrity: { ...DEFAULT_INTEGRITY, ...this.#options.integrity },
      ...(this.#options.defaultShards === undefined ? {} : { defaultShards: this.#options.defaultShards }),
      quarantine: { ...DEFAULT_QUARANTINE, ...(this.#options.quarantine ?? { enabled: false }) },
      ...this.#options.node,
      box,
      loopLag: () => Math.max(this.loopLag, this.#clock?.stall ?? 0),
      busyShare: () => this.busyShare,
      stalledTime: () => this.#clock?.stalledTime ?? 0,
      observe: this.#setup.observe,
      limits: { ...DEFAULT_NODE_LIMITS, ...SMALL_LIMITS, ...this.#options.limits },
    };
  }

  /** Disks run on virtual time. The process's gate decides when a paused process sees their completions. */
  #machineClock(): SimulatedClock {
    return new SimulatedClock(this.#setup.scheduler);
  }

  #makeStore(): SimulatedStoreDisk {
    return new SimulatedStoreDisk({ clock: this.#machineClock(), random: this.#setup.random.fork("store") });
  }

  #makeDisk(): SimulatedDisk {
    return new SimulatedDisk({
      clock: this.#machineClock(),
      random: this.#setup.random.fork("disk"),
      openStore: (_folder, done) => this.#store.open(done),
      onDurable: this.#setup.onDurable,
      onFolderGone: (folder) => {
        if (folder === "state") this.#store = this.#makeStore();
      },
      faults: { ...USUAL_DISK, ...this.#options.disk },
    });
  }
}
