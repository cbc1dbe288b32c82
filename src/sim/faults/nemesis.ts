/**
 * The nemesis injects a schedule of faults into a simulated cluster, skipping those that its data could not
 * be expected to survive.
 */
import { unreachable } from "../../core/assert.ts";
import { fewestDisks } from "../../core/replication/availability.ts";
import { majorityOf } from "../../core/replication/in-sync.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { isMerging, promisesOf } from "../../core/replication/replications.ts";
import { shardSpecOf } from "./shard-spec.ts";
import type { Scheduler } from "../scheduler.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import { regionAround } from "../world/regions.ts";
import { leapOf } from "./clock-leaps.ts";
import { MembershipFaults } from "./membership.ts";
import { NetworkFaultInjector } from "./network.ts";
import { isScaling, ScalingFaults } from "./scaling.ts";
import { describeStrike, type Strike } from "./schedule.ts";

export interface StrikeReport {
  /** Its place in the schedule, from 1. */
  readonly number: number;
  /** Virtual milliseconds since the simulation began. */
  readonly time: number;
  readonly text: string;
  /** The machines that were hit, if not all. */
  readonly where?: string;
}

/**
 * Minimum time between disk losses. The first machine must recover its replicas, or a majority would be lost.
 */
const DISK_LOSS_INTERVAL_MS = 20_000;
/** A crash that waits for a crash point happens anyway after this time. */
const MOMENT_LIMIT_MS = 3000;
const RESTART_RETRY_MS = 300;
/** Long enough for a node to notice the links that were broken when the snapshot was taken. */
const MIN_SNAPSHOT_AGE_MS = 2000;

/**
 * At most a minority of the machines is faulty at a time, except in blackouts, outages and the loss of a
 * region (partitions come on top). A second disk or member is lost only after the first has been replaced,
 * since losing a majority's disks loses data in any system. Strikes that would break these rules are skipped.
 */
export class Nemesis {
  readonly done: StrikeReport[] = [];
  onSlowNode: ((host: SimulatedHost) => void) | null = null;
  readonly #cluster: SimulatedCluster;
  readonly #schedule: readonly (Strike & { readonly number: number })[];
  readonly #random: SimulatedRandom;
  readonly #network: NetworkFaultInjector;
  readonly #membership: MembershipFaults;
  /** Null unless the schedule changes the size of the cluster. */
  readonly #scaling: ScalingFaults | null;
  readonly #faulty = new Set<SimulatedHost>();
  #lastingPartitions = 0;
  #outages = 0;
  #slowDisks = 0;
  #isStarved = false;
  #hadSlowNode = false;
  #isRegionLost = false;
  #lostDisks = 0;
  #lastDiskLoss = Number.NEGATIVE_INFINITY;
  /** Machines with an injected write or sync failure that have not restarted since. */
  readonly #erring = new Set<SimulatedHost>();
  #running = false;

  /** `keep`: the numbers of the strikes to carry out, from 1; all of them when it is not given. */
  constructor(
    cluster: SimulatedCluster,
    schedule: readonly Strike[],
    keyspace: string,
    keep?: readonly number[],
  ) {
    this.#cluster = cluster;
    this.#schedule = schedule
      .map((strike, index) => ({ ...strike, number: index + 1 }))
      .filter(({ number }) => keep === undefined || keep.includes(number));
    this.#random = cluster.random.fork("nemesis");
    this.#network = new NetworkFaultInjector(cluster);
    this.#membership = new MembershipFaults(cluster);
    const onLoss = ({ name }: SimulatedHost): void => {
      this.#lostDisks++;
      cluster.timeline.note({ time: cluster.scheduler.now(), host: null, text: `${name} dies for good` });
    };
    const isHealthy = (): boolean => this.#areAllWell() && this.#hasNoLearners();
    this.#scaling = isScaling(schedule) ? new ScalingFaults(cluster, { keyspace, isHealthy, onLoss }) : null;
  }

  start(): void {
    this.#running = true;
    for (const strike of this.#schedule) {
      this.#cluster.scheduler.after(strike.at, () => {
        if (this.#running) this.#strike(strike);
      });
    }
  }

  /** Carries out a strike that is not in the schedule. Returns what it has hit, or null if it is skipped. */
  strikeNow(strike: Strike & { readonly number: number }): string | null {
    const before = this.done.length;
    if (this.#running) this.#strike(strike);
    return this.done[before]?.where ?? null;
  }

  /** Ends every fault: links heal and lose nothing any more, disks work, machines run. */
  heal(): void {
    this.#running = false;
    this.#network.heal();
    this.#scaling?.stop();
    for (const host of this.#cluster.hosts) {
      host.clock?.resume();
      host.isCatalogLagging = false;
      host.leapBy(0);
      host.healDisk();
      host.disarm();
      // A node that hit a disk error stays stopped until its operator restarts it.
      if (host.node?.status().storage.healthy === false) host.crash("process");
      else if (this.#erring.has(host)) this.#awaitError(host, 50);
      this.#restart(host);
    }
    this.#faulty.clear();
  }

  /** A disk operation that was set to fail before healing reports its error only on completion. */
  #awaitError(host: SimulatedHost, polls: number): void {
    if (host.node?.status().storage.healthy === false) {
      host.crash("process");
      this.#restart(host);
    } else if (polls > 0) this.#cluster.scheduler.after(10, () => this.#awaitError(host, polls - 1));
  }

  /** Whether all nodes that were told to leave have left. */
  get settled(): boolean {
    return this.#membership.settled && (this.#scaling?.settled ?? true);
  }

  get hasLastingFault(): boolean {
    return this.#lastingPartitions + this.#outages + this.#slowDisks > 0 || this.#isRegionLost;
  }

  /** Whether frames are being delayed or lost on every link. */
  get isNetworkPoor(): boolean {
    return this.#network.isPoor;
  }

  /** Whether all disks or all processors are slow. */
  get areAllSlow(): boolean {
    return this.#isStarved || this.#slowDisks >= this.#cluster.hosts.length;
  }

  isFaulty(host: SimulatedHost): boolean {
    return this.#faulty.has(host);
  }

  #strike(strike: Strike & { readonly number: number }): void {
    const { fault, lasts, amount } = strike;
    const { hosts, scheduler } = this.#cluster;
    const host = hosts[Math.floor(strike.target * hosts.length)]!;
    const random = this.#random.fork(strike.number);
    const note = (where: string, detail = ""): void => {
      const text = `${describeStrike(strike)}${where === "" ? "" : `, ${where}`}${detail}`;
      this.done.push({ number: strike.number, time: scheduler.now(), text, where });
      scheduler.trace(text);
      this.#cluster.timeline.note({ time: scheduler.now(), host: null, text });
    };
    /** Marks the machine faulty for a while, then calls `end` to repair it. */
    const fail = (end: () => void = () => this.#restart(host)): void => {
      note(host.name);
      this.#failFor(host, lasts, end);
    };
    const mayFail =
      host.isUp && !this.#faulty.has(host) && this.#faulty.size < Math.ceil(hosts.length / 2) - 1;

    switch (fault) {
      case "crash":
      case "power-off":
        if (!mayFail) return;
        host.crash(fault === "crash" ? "process" : "power");
        fail();
        return;
      case "stop":
        if (!mayFail || host.node === null) return;
        note(host.name);
        this.#faulty.add(host);
        host.stop(() => {
          // The faults may be over by now.
          if (this.#running) this.#failFor(host, lasts, () => this.#restart(host));
          else this.#restart(host);
        });
        return;
      case "move":
        if (!mayFail) return;
        host.crash("process");
        host.move();
        fail();
        return;
      case "crash-at-effect":
      case "crash-at-callback":
      case "crash-at-boundary": {
        if (!mayFail) return;
        note(host.name);
        this.#faulty.add(host);
        const end = (): void => {
          note(`${host.name} dies`);
          this.#failFor(host, lasts, () => this.#restart(host));
        };
        host.crashAt(fault.slice("crash-at-".length) as "effect" | "callback" | "boundary", amount, end);
        scheduler.after(MOMENT_LIMIT_MS, () => {
          if (!host.disarm()) return;
          host.crash("power");
          end();
        });
        return;
      }
      case "blackout":
      case "move-all":
        if (this.#faulty.size > 0) return;
        note("");
        for (const each of hosts) {
          each.crash(fault === "blackout" ? "power" : "process");
          if (fault === "move-all") each.move();
          this.#failFor(each, lasts * (0.5 + random.next() / 2), () => this.#restart(each));
        }
        return;
      case "pause":
        if (!mayFail) return;
        host.clock?.pause();
        fail(() => host.clock?.resume());
        return;
      case "freeze": {
        // Whoever chooses leases trusts the clocks.
        if (!mayFail || this.#cluster.usesLeases) return;
        const clock = host.clock!;
        const thaw = clock.freeze();
        this.#network.cutOff([host.name], lasts + amount);
        fail(() => {
          const lost = thaw();
          scheduler.after(amount, () => clock.jumpWall(lost));
        });
        return;
      }
      case "wipe":
        if (!mayFail || !this.admitDiskLoss()) return;
        host.wipe();
        fail();
        return;
      case "rollback": {
        if (!mayFail || !this.admitDiskLoss()) return;
        const restore = host.copyDirectory();
        this.#failFor(host, MIN_SNAPSHOT_AGE_MS + amount, () => {
          // Only nodes that have heard from it since the snapshot can tell this from a crash.
          if (host.node?.nodes().every(({ up }) => up) !== true) return;
          host.crash("power");
          restore();
          fail();
        });
        return;
      }
      case "bit-flip":
        if (!mayFail || !this.admitDiskLoss()) return;
        host.crash("power");
        note(`${host.name}, ${host.flipBit(amount, random) ?? "but its disk is empty"}`);
        this.#failFor(host, lasts, () => this.#restart(host));
        return;
      case "state-damage":
        if (!mayFail || !this.admitDiskLoss()) return;
        host.store.damage();
        // The nemesis does not repair this machine.
        fail(() => undefined);
        return;
      case "misdirect":
        if (!mayFail || !this.admitDiskLoss()) return;
        host.disk.misdirectNextWrite();
        note(host.name);
        this.#failFor(host, amount, () => {
          host.crash("power");
          this.#failFor(host, lasts, () => this.#restart(host));
        });
        return;
      case "disk-full":
        if (!mayFail) return;
        host.fillDisk(Math.floor(amount));
        fail(() => host.healDisk());
        return;
      case "sync-error":
      case "write-error":
      case "store-error":
        if (!mayFail) return;
        if (fault === "sync-error") host.disk.failNextSync();
        else if (fault === "write-error") host.disk.failNextWrite();
        else host.store.failNextWrite();
        this.#erring.add(host);
        fail(() => {
          this.#erring.delete(host);
          host.crash("process");
          this.#restart(host);
        });
        return;
      case "read-error":
        if (!mayFail) return;
        host.disk.setFaults({ readErrorProbability: amount });
        host.crash("process");
        host.start();
        fail(() => {
          host.healDisk();
          this.#restart(host);
        });
        return;
      case "stall":
        if (!mayFail) return;
        host.disk.setFaults({ stall: { probability: 0.3, min: 0, max: amount } });
        fail(() => host.healDisk());
        return;
      case "disk-hangs":
      case "disk-crawls":
      case "store-hangs":
      case "store-crawls":
        if (!mayFail) return;
        note(host.name);
        this.#slowDown(host, strike);
        return;
      case "slow-disk":
      case "slow-process":
        if (!mayFail || this.#hadSlowNode) return;
        this.#hadSlowNode = true;
        if (fault === "slow-disk") {
          const delay = 2 * 15_000 ** amount;
          note(host.name, `, ${Math.round(delay)} ms an operation`);
          this.#slowDown(host, { ...strike, amount: delay });
        } else {
          const period = 10 * 300 ** random.next();
          note(host.name, `, every ${Math.round(period)} ms`);
          this.#failFor(host, lasts, () => this.#restart(host));
          this.#stallRepeatedly(host, period, amount);
        }
        this.onSlowNode?.(host);
        return;
      case "all-disks-slow":
        if (this.#faulty.size > 0) return;
        note("");
        for (const each of hosts) this.#slowDown(each, strike);
        return;
      case "starve": {
        if (this.#faulty.size > 0) return;
        note("");
        this.#isStarved = true;
        scheduler.after(lasts, () => (this.#isStarved = false));
        for (const each of hosts) {
          starve(each, amount, {
            scheduler,
            random,
            isOver: () => !this.#running || !this.#faulty.has(each),
          });
          this.#failFor(each, lasts, () => this.#restart(each));
        }
        return;
      }
      case "isolate":
      case "halves":
      case "one-way":
      case "bridge":
      case "ring":
      case "flapping":
      case "slow":
      case "lossy":
        note(this.#network.strike(strike, host.name, random));
        return;
      case "broken-link":
      case "one-way-link":
      case "lasting-bridge":
      case "lasting-one-way":
      case "lasting-isolation":
        // More simultaneous partitions would usually leave no majority, and so no guarantee to check.
        if (this.#lastingPartitions >= Math.max(1, Math.ceil(hosts.length / 2) - 1)) return;
        this.#lastingPartitions++;
        scheduler.after(lasts, () => this.#lastingPartitions--);
        note(this.#network.strike(strike, host.name, random));
        return;
      case "outage": {
        const { holders } = shardHolders(this.#cluster);
        const working = holders.filter((each) => each.isUp && !this.#faulty.has(each));
        if (holders.length - working.length >= majorityOf(holders.length) || working.length === 0) return;
        const victim = working[Math.floor(strike.target * working.length)]!;
        victim.crash("power");
        note(victim.name);
        this.#outages++;
        this.#failFor(victim, lasts, () => {
          this.#outages--;
          this.#restart(victim);
        });
        return;
      }
      case "wipe-in-outage": {
        const { holders, mayLoseDisk } = shardHolders(this.#cluster);
        if (this.#outages === 0 || this.#lostDisks > 0 || !mayLoseDisk) return;
        const victim = holders[Math.floor(strike.target * holders.length)]!;
        this.#lostDisks++;
        this.#lastDiskLoss = scheduler.now();
        victim.wipe();
        note(victim.name);
        if (!this.#faulty.has(victim)) this.#failFor(victim, lasts, () => this.#restart(victim));
        return;
      }
      case "region-down":
      case "region-cut": {
        if (this.#isRegionLost || this.#faulty.size > 0) return;
        const lost = regionAround(hosts, host);
        const names = lost.map(({ name }) => name);
        note(names.join(" "));
        this.#isRegionLost = true;
        scheduler.after(lasts, () => (this.#isRegionLost = false));
        if (fault === "region-cut") this.#network.cutOff(names, lasts);
        else
          for (const each of lost) {
            each.crash("power");
            this.#failFor(each, lasts, () => this.#restart(each));
          }
        return;
      }
      case "clock-jump":
        note(host.name);
        host.clock?.setWallOffset(host.leap + amount);
        return;
      case "clock-leap":
        // True time is unknowable if most clocks are wrong.
        if (hosts.some(({ leap }) => leap !== 0)) return;
        note(`${host.name} by ${Math.round(leapOf(amount) / 1000)} s`);
        host.leapBy(leapOf(amount));
        scheduler.after(lasts, () => host.leapBy(0));
        return;
      case "clock-drift":
        note(host.name);
        host.driftBy(amount);
        scheduler.after(lasts, () => host.driftBy(0));
        return;
      case "move-leaders":
        if (this.#membership.moveLeaders(host)) note(`to ${host.name}`);
        return;
      case "add-node": {
        const added = this.#isHealthy() ? this.#membership.add() : null;
        if (added !== null) note(added);
        return;
      }
      case "remove-node":
        if (!mayFail || !this.admitDiskLoss() || !this.#membership.remove(host)) return;
        note(host.name);
        return;
      case "keyspace-churn":
        if (this.#membership.churnKeyspace(host, `churn${strike.number}`, Math.floor(amount), lasts))
          note(`through ${host.name}`);
        return;
      case "catalog-lag":
        if (!mayFail) return;
        host.isCatalogLagging = true;
        fail(() => (host.isCatalogLagging = false));
        return;
      case "set-replicas":
        note(this.#scaling!.setReplicas(strike.target, amount));
        return;
      case "scale-out": {
        const added = this.#scaling!.add();
        if (added !== null) note(added);
        return;
      }
      case "scale-in":
        if (this.#scaling!.drain(host)) note(host.name);
        return;
      case "lose-node":
        if (this.#scaling!.lose(strike.target)) note("");
        return;
      case "pin":
        if (this.#scaling!.pin()) note("");
        return;
      default:
        unreachable(fault);
    }
  }

  #stallRepeatedly(host: SimulatedHost, period: Millis, share: number): void {
    if (!this.#faulty.has(host)) return;
    const { scheduler } = this.#cluster;
    const { clock } = host;
    clock?.pause();
    scheduler.after(share * period, () => clock?.resume());
    scheduler.after(period, () => this.#stallRepeatedly(host, period, share));
  }

  #slowDown(host: SimulatedHost, { fault, amount, lasts }: Strike): void {
    const delay = fault === "disk-hangs" || fault === "store-hangs" ? Infinity : amount;
    host.store.setDelay(delay);
    if (fault !== "store-hangs" && fault !== "store-crawls") host.disk.setDelay(delay);
    this.#slowDisks++;
    this.#failFor(host, lasts, () => {
      this.#slowDisks--;
      host.healDisk();
      // Another fault may have ended the process meanwhile.
      this.#restart(host);
    });
  }

  #failFor(host: SimulatedHost, milliseconds: number, end: () => void): void {
    this.#faulty.add(host);
    this.#cluster.scheduler.after(milliseconds, () => {
      // `heal` has already repaired every machine.
      if (!this.#running) return;
      this.#faulty.delete(host);
      end();
    });
  }

  /** Starts a machine, retrying on failure. A machine that finds its disk damaged must recover by itself. */
  #restart(host: SimulatedHost): void {
    if (!this.#cluster.hosts.includes(host)) return;
    host.start();
    this.#cluster.scheduler.after(RESTART_RETRY_MS, () => {
      if (host.isUp || this.#faulty.has(host) || host.refusal === null) return;
      this.#restart(host);
    });
  }

  /** The number of machines that have lost their disk or its contents. */
  get lostDisks(): number {
    return this.#lostDisks;
  }

  #isHealthy(): boolean {
    return this.settled && this.#areAllWell();
  }

  #areAllWell(): boolean {
    return this.#faulty.size === 0 && this.#cluster.hosts.every((host) => host.node?.ready === true);
  }

  /**
   * Where the catalog decides membership, one member may hold the only copy of some data until the others
   * catch up.
   */
  #hasNoLearners(): boolean {
    return this.#cluster.hosts.every(({ node }) => {
      const { keyspaces, replicas } = node!.status();
      const viewed = keyspaces.filter(
        ({ replication }) => promisesOf(replication).views ?? promisesOf(replication).perKey,
      );
      const names = new Set(viewed.map(({ name }) => name));
      return replicas.every(({ keyspace, learners }) => !names.has(keyspace ?? "") || learners.length === 0);
    });
  }

  /** Whether a disk or a member may be lost now. If so, that counts as having happened. */
  admitDiskLoss(): boolean {
    const now = this.#cluster.scheduler.now();
    if (!this.#isHealthy() || !this.#hasNoLearners() || now - this.#lastDiskLoss < DISK_LOSS_INTERVAL_MS)
      return false;
    if (this.#scaling?.admitDiskLoss() === false) return false;
    this.#lastDiskLoss = now;
    this.#lostDisks++;
    return true;
  }
}

const TURN_MS = 2;
/** A turn of so many callbacks adds as much to the wait as it lasts on average. */
const CALLBACKS_PER_WAIT = 200;

/**
 * A machine whose processor is shared with too much else. Its process runs in short turns, and between them
 * stands still: for a random wait, and for the work that it has just done. Timers and messages come late.
 * `wait`: the average time between two turns. It also starves later processes of the machine, until `isOver`.
 */
function starve(
  host: SimulatedHost,
  wait: Millis,
  { scheduler, random, isOver }: { scheduler: Scheduler; random: SimulatedRandom; isOver: () => boolean },
): void {
  const runTurn = (): void => {
    const { clock, callbacks } = host;
    scheduler.after(TURN_MS, () => {
      if (isOver()) return;
      const work = (host.callbacks - callbacks) / CALLBACKS_PER_WAIT;
      clock?.pause();
      scheduler.after(wait * (random.between(0, 2) + work), () => {
        clock?.resume();
        runTurn();
      });
    });
  };
  runTurn();
}

interface ShardHolders {
  readonly holders: readonly SimulatedHost[];
  /**
   * True if the shard's writes are guaranteed to be on more than one disk, or its checkers tolerate a loss.
   */
  readonly mayLoseDisk: boolean;
}

/** The shard at which outages are aimed: the first one of the newest keyspace. */
function shardHolders({ hosts }: SimulatedCluster): ShardHolders {
  const catalog = hosts.find(({ node }) => node?.ready === true)?.node?.running?.context.table().catalog;
  const group = catalog?.keyspaces.at(-1)?.groups[0];
  if (catalog === undefined || group === undefined) return { holders: [], mayLoseDisk: false };
  const shard = shardSpecOf(catalog, group);
  const names = catalog.nodes.flatMap(({ id, name }) => (shard.replicas.includes(id) ? name : []));
  return {
    holders: hosts.filter(({ name }) => names.includes(name)),
    mayLoseDisk: isMerging(shard.choice.replication) || fewestDisks(shard) > 1,
  };
}
