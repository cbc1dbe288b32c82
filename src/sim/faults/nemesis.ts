/**
 * The nemesis injects a schedule of faults into a simulated cluster, skipping those that its data could not
 * be expected to survive.
 */
import { unreachable } from "../../core/assert.ts";
import { majorityOf } from "../../core/in-sync.ts";
import { promisesOf } from "../../core/replications.ts";
import { describeStrike, type Strike } from "./schedule.ts";
import { leapOf } from "./clock-leaps.ts";
import { MembershipFaults } from "./membership.ts";
import { NetworkFaultsInTime } from "./network.ts";
import { shardHolders } from "./shard-holders.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import type { SimulatedRandom } from "../simulated-random.ts";

export interface StrikeReport {
  /** Its place in the schedule, from 1. */
  readonly number: number;
  /** Virtual milliseconds since the simulation began. */
  readonly time: number;
  readonly text: string;
}

/**
 * Minimum time between disk losses. The first machine must recover its replicas, or a majority would be lost.
 */
const DISK_LOSS_INTERVAL_MS = 20_000;
/** A crash that waits for a crash point happens anyway after this time. */
const MOMENT_LIMIT_MS = 3000;
const RESTART_RETRY_MS = 300;

/**
 * At most a minority of the machines is faulty at a time, except in blackouts and outages (partitions come on
 * top). A second disk or member is lost only after the first has been replaced, since losing a majority's
 * disks loses data in any system. Strikes that would break these rules are skipped.
 */
export class Nemesis {
  readonly done: StrikeReport[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #schedule: readonly (Strike & { readonly number: number })[];
  readonly #random: SimulatedRandom;
  readonly #network: NetworkFaultsInTime;
  readonly #membership: MembershipFaults;
  readonly #hurt = new Set<SimulatedHost>();
  #lastingPartitions = 0;
  #outages = 0;
  #lostDisks = 0;
  #lastDiskLoss = Number.NEGATIVE_INFINITY;
  /** Machines with an injected write or sync failure that have not restarted since. */
  readonly #erring = new Set<SimulatedHost>();
  #running = false;

  /** `keep`: the numbers of the strikes to carry out, from 1; all of them when it is not given. */
  constructor(cluster: SimulatedCluster, schedule: readonly Strike[], keep?: readonly number[]) {
    this.#cluster = cluster;
    this.#schedule = schedule
      .map((strike, index) => ({ ...strike, number: index + 1 }))
      .filter(({ number }) => keep === undefined || keep.includes(number));
    this.#random = cluster.random.fork("nemesis");
    this.#network = new NetworkFaultsInTime(cluster);
    this.#membership = new MembershipFaults(cluster);
  }

  start(): void {
    this.#running = true;
    for (const strike of this.#schedule) {
      this.#cluster.scheduler.after(strike.at, () => {
        if (this.#running) this.#strike(strike);
      });
    }
  }

  /** Ends every fault: links heal and lose nothing any more, disks work, machines run. */
  heal(): void {
    this.#running = false;
    this.#network.heal();
    for (const host of this.#cluster.hosts) {
      host.clock?.resume();
      host.leapBy(0);
      host.healDisk();
      host.disarm();
      // A node that hit a disk error stays stopped until its operator restarts it.
      if (host.node?.status().storage.healthy === false) host.crash("process");
      else if (this.#erring.has(host)) this.#awaitError(host, 50);
      this.#restart(host);
    }
    this.#hurt.clear();
  }

  /** A disk operation that was set to fail before healing reports its error only on completion. */
  #awaitError(host: SimulatedHost, looks: number): void {
    if (host.node?.status().storage.healthy === false) {
      host.crash("process");
      this.#restart(host);
    } else if (looks > 0) this.#cluster.scheduler.after(10, () => this.#awaitError(host, looks - 1));
  }

  /** Whether all nodes that were told to leave have left. */
  get settled(): boolean {
    return this.#membership.settled;
  }

  get hasLastingFault(): boolean {
    return this.#lastingPartitions + this.#outages > 0;
  }

  /** Whether frames are being delayed or lost on every link. */
  get isNetworkPoor(): boolean {
    return this.#network.isPoor;
  }

  isHurt(host: SimulatedHost): boolean {
    return this.#hurt.has(host);
  }

  #strike(strike: Strike & { readonly number: number }): void {
    const { fault, lasts, amount } = strike;
    const { hosts, scheduler } = this.#cluster;
    const host = hosts[Math.floor(strike.target * hosts.length)]!;
    const random = this.#random.fork(strike.number);
    const note = (where: string): void => {
      const text = `${describeStrike(strike)}${where === "" ? "" : `, ${where}`}`;
      this.done.push({ number: strike.number, time: scheduler.now(), text });
      scheduler.trace(text);
      this.#cluster.timeline.note({ time: scheduler.now(), host: null, text });
    };
    /** Marks the machine faulty for a while, then calls `end` to repair it. */
    const hurt = (end: () => void = () => this.#restart(host)): void => {
      note(host.name);
      this.#hurtFor(host, lasts, end);
    };
    const mayHurt = host.isUp && !this.#hurt.has(host) && this.#hurt.size < Math.ceil(hosts.length / 2) - 1;

    switch (fault) {
      case "crash":
      case "power-off":
        if (!mayHurt) return;
        host.crash(fault === "crash" ? "process" : "power");
        hurt();
        return;
      case "stop":
        if (!mayHurt || host.node === null) return;
        note(host.name);
        this.#hurt.add(host);
        host.stop(() => {
          // The faults may be over by now.
          if (this.#running) this.#hurtFor(host, lasts, () => this.#restart(host));
          else this.#restart(host);
        });
        return;
      case "move":
        if (!mayHurt) return;
        host.crash("process");
        host.move();
        hurt();
        return;
      case "crash-at-effect":
      case "crash-at-callback":
      case "crash-at-boundary": {
        if (!mayHurt) return;
        note(host.name);
        this.#hurt.add(host);
        const end = (): void => {
          note(`${host.name} dies`);
          this.#hurtFor(host, lasts, () => this.#restart(host));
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
        if (this.#hurt.size > 0) return;
        note("");
        for (const each of hosts) {
          each.crash(fault === "blackout" ? "power" : "process");
          if (fault === "move-all") each.move();
          this.#hurtFor(each, lasts * (0.5 + random.next() / 2), () => this.#restart(each));
        }
        return;
      case "pause":
        if (!mayHurt) return;
        host.clock?.pause();
        hurt(() => host.clock?.resume());
        return;
      case "wipe":
        if (!mayHurt || !this.#mayLoseDisk()) return;
        host.wipe();
        hurt();
        return;
      case "bit-flip":
        if (!mayHurt || !this.#mayLoseDisk()) return;
        host.crash("power");
        note(`${host.name}, ${host.flipBit(amount, random) ?? "but its disk is empty"}`);
        this.#hurtFor(host, lasts, () => this.#restart(host));
        return;
      case "state-damage":
        if (!mayHurt || !this.#mayLoseDisk()) return;
        host.store.damage();
        // The nemesis does not repair this machine.
        hurt(() => undefined);
        return;
      case "misdirect":
        if (!mayHurt || !this.#mayLoseDisk()) return;
        host.disk.misdirectNextWrite();
        note(host.name);
        this.#hurtFor(host, amount, () => {
          host.crash("power");
          this.#hurtFor(host, lasts, () => this.#restart(host));
        });
        return;
      case "disk-full":
        if (!mayHurt) return;
        host.fillDisk(Math.floor(amount));
        hurt(() => host.healDisk());
        return;
      case "sync-error":
      case "write-error":
      case "store-error":
        if (!mayHurt) return;
        if (fault === "sync-error") host.disk.failNextSync();
        else if (fault === "write-error") host.disk.failNextWrite();
        else host.store.failNextWrite();
        this.#erring.add(host);
        hurt(() => {
          this.#erring.delete(host);
          host.crash("process");
          this.#restart(host);
        });
        return;
      case "read-error":
        if (!mayHurt) return;
        host.disk.setFaults({ readErrorProbability: amount });
        host.crash("process");
        host.start();
        hurt(() => {
          host.healDisk();
          this.#restart(host);
        });
        return;
      case "stall":
        if (!mayHurt) return;
        host.disk.setFaults({ stall: { probability: 0.3, min: 0, max: amount } });
        hurt(() => host.healDisk());
        return;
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
        const working = holders.filter((each) => each.isUp && !this.#hurt.has(each));
        if (holders.length - working.length >= majorityOf(holders.length) || working.length === 0) return;
        const victim = working[Math.floor(strike.target * working.length)]!;
        victim.crash("power");
        note(victim.name);
        this.#outages++;
        this.#hurtFor(victim, lasts, () => {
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
        if (!this.#hurt.has(victim)) this.#hurtFor(victim, lasts, () => this.#restart(victim));
        return;
      }
      case "clock-jump":
        note(host.name);
        host.clock?.setWallOffset(host.leap + amount);
        return;
      case "clock-leap":
        // True time is unknowable if most clocks are wrong, and nodes compare clocks only from version 5 on.
        if (hosts.some(({ leap, peerVersion }) => leap !== 0 || (peerVersion ?? 1) < 5)) return;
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
        const added = this.#isWell() ? this.#membership.add() : null;
        if (added !== null) note(added);
        return;
      }
      case "remove-node":
        if (!mayHurt || !this.#mayLoseDisk() || !this.#membership.remove(host)) return;
        note(host.name);
        return;
      case "keyspace-churn":
        if (this.#membership.churnKeyspace(host, `churn${strike.number}`, Math.floor(amount), lasts))
          note(`through ${host.name}`);
        return;
      default:
        unreachable(fault);
    }
  }

  #hurtFor(host: SimulatedHost, milliseconds: number, end: () => void): void {
    this.#hurt.add(host);
    this.#cluster.scheduler.after(milliseconds, () => {
      // `heal` has already repaired every machine.
      if (!this.#running) return;
      this.#hurt.delete(host);
      end();
    });
  }

  /** Starts a machine, retrying on failure. A machine that finds its disk damaged must recover by itself. */
  #restart(host: SimulatedHost): void {
    if (!this.#cluster.hosts.includes(host)) return;
    host.start();
    this.#cluster.scheduler.after(RESTART_RETRY_MS, () => {
      if (host.isUp || this.#hurt.has(host) || host.refusal === null) return;
      this.#restart(host);
    });
  }

  /** The number of machines that have lost their disk or its contents. */
  get lostDisks(): number {
    return this.#lostDisks;
  }

  #isWell(): boolean {
    return (
      this.#hurt.size === 0 &&
      this.#membership.settled &&
      this.#cluster.hosts.every((host) => host.node?.ready === true)
    );
  }

  /**
   * Where the catalog decides membership, one member may hold the only copy of some data until the others
   * catch up.
   */
  #isWhole(): boolean {
    return this.#cluster.hosts.every(({ node }) => {
      const { keyspaces, replicas } = node!.status();
      const viewed = keyspaces.filter(
        ({ replication }) => promisesOf(replication).views ?? promisesOf(replication).perKey,
      );
      const names = new Set(viewed.map(({ name }) => name));
      return replicas.every(({ keyspace, learners }) => !names.has(keyspace ?? "") || learners.length === 0);
    });
  }

  #mayLoseDisk(): boolean {
    const now = this.#cluster.scheduler.now();
    if (!this.#isWell() || !this.#isWhole() || now - this.#lastDiskLoss < DISK_LOSS_INTERVAL_MS) return false;
    this.#lastDiskLoss = now;
    this.#lostDisks++;
    return true;
  }
}
