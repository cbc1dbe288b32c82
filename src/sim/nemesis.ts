/** Carries out a schedule of faults on a simulated cluster, as far as its data can be expected to survive it. */
import { unreachable } from "../core/assert.ts";
import { majorityOf } from "../core/in-sync.ts";
import { promisesOf } from "../core/replications.ts";
import { describeStrike, type Strike } from "./faults/schedule.ts";
import { leapOf } from "./faults/clock-leaps.ts";
import { MembershipFaults } from "./faults/membership.ts";
import { NetworkFaultsInTime } from "./faults/network.ts";
import { shardHolders } from "./faults/shard-holders.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { SimulatedHost } from "./simulated-host.ts";
import type { SimulatedRandom } from "./simulated-random.ts";

export interface StrikeReport {
  /** Its place in the schedule, from 1. */
  readonly number: number;
  /** Virtual milliseconds since the simulation began. */
  readonly time: number;
  readonly text: string;
}

/** Between two losses of a disk the first machine must have got its replicas back: two at once are a lost majority. */
const DISK_LOSS_INTERVAL_MS = 20_000;
/** A crash that waits for its moment comes at last after this time. */
const MOMENT_LIMIT_MS = 3000;
const RESTART_RETRY_MS = 300;

/**
 * At most a minority of the machines is hurt at a time, except in blackouts and outages (partitions come on top). A
 * second disk or member is lost only when the first has been replaced: losing a majority's disks loses data in every
 * system. A strike that must not be carried out is passed over.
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
  /** A write or sync of theirs is to fail, and they have not been restarted since. */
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
      // What has met an error of its disk stays stopped until its owner starts it again.
      if (host.node?.status().storage.healthy === false) host.crash("process");
      else if (this.#erring.has(host)) this.#awaitError(host, 50);
      this.#restart(host);
    }
    this.#hurt.clear();
  }

  /** An operation that was doomed before the disk healed tells so only when it ends. */
  #awaitError(host: SimulatedHost, looks: number): void {
    if (host.node?.status().storage.healthy === false) {
      host.crash("process");
      this.#restart(host);
    } else if (looks > 0) this.#cluster.scheduler.after(10, () => this.#awaitError(host, looks - 1));
  }

  /** Nodes that were told to leave have left. */
  get settled(): boolean {
    return this.#membership.settled;
  }

  get hasLastingFault(): boolean {
    return this.#lastingPartitions + this.#outages > 0;
  }

  /** Frames are slow or lost on every link. */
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
    /** The machine is hurt for a while, then `end` helps it. */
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
        // Nobody helps it.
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
        // More of them at once would mostly leave no majority, and then nothing is promised that could be checked.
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
        // Nobody can tell the time where most clocks are wrong, and nodes compare them only from version 5 on.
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
      // After `heal` everybody is well already.
      if (!this.#running) return;
      this.#hurt.delete(host);
      end();
    });
  }

  /** Starts a machine, again if it fails. One that finds its disk damaged has to help itself. */
  #restart(host: SimulatedHost): void {
    if (!this.#cluster.hosts.includes(host)) return;
    host.start();
    this.#cluster.scheduler.after(RESTART_RETRY_MS, () => {
      if (host.isUp || this.#hurt.has(host) || host.refusal === null) return;
      this.#restart(host);
    });
  }

  /** How many machines have lost their disk, or what was on it. */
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

  /** Where the catalog says who takes part, a single member may have what nobody else has, until the others have caught up. */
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
