/**
 * Operator actions during a run: adding and removing nodes, moving leaders, creating and dropping keyspaces.
 */
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import type { NodeId } from "../../core/ids.ts";
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { setCommand } from "../operations/workload.ts";

const MIN_NODES = 3;
const MAX_NODES = 6;
const POLL_MS = 500;

export class MembershipFaults {
  readonly #cluster: SimulatedCluster;
  /** Machines that were told to leave. */
  readonly #leaving = new Set<SimulatedHost>();
  /** Keyspaces that wait to be dropped. */
  #dropping = 0;
  /** A cluster that starts with more than usual may grow too. */
  readonly #maxNodes: number;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    this.#maxNodes = Math.max(MAX_NODES, cluster.hosts.length + 1);
  }

  get settled(): boolean {
    return this.#leaving.size === 0 && this.#dropping === 0;
  }

  /** Adds a machine and returns its name; null if the cluster is at its maximum size. */
  add(): string | null {
    const { hosts } = this.#cluster;
    if (hosts.length >= this.#maxNodes) return null;
    const host = this.#cluster.addHost();
    host.start();
    return host.name;
  }

  /** Returns false if the removal is skipped. The machine is switched off once it holds no replica. */
  remove(host: SimulatedHost): boolean {
    const id = host.node?.status().id;
    if (this.#cluster.hosts.length <= MIN_NODES || id === undefined || id === null) return false;
    this.#leaving.add(host);
    this.#administer({ type: "node-remove", node: host.name }, host, (result) => {
      if (result?.ok !== true && this.#isListed(host)) this.#leaving.delete(host);
      else this.#retireWhenEmpty(host, id);
    });
    return true;
  }

  moveLeaders(to: SimulatedHost): boolean {
    const shards = to.node?.shards().filter(({ leader }) => leader !== to.node?.status().id) ?? [];
    for (const { group } of shards)
      this.#administer({ type: "transfer-leader", group, to: to.name }, null, () => undefined);
    return shards.length > 0;
  }

  /** Creates a keyspace, writes to it and drops it, while operations on other keyspaces continue. */
  churnKeyspace(through: SimulatedHost, name: string, shards: number, lasts: number): boolean {
    const { node } = through;
    if (node?.ready !== true) return false;
    this.#administer({ type: "keyspace-create", spec: { name, shards } }, null, (result) => {
      if (result?.ok !== true) return;
      for (let i = 0; i < 20; i++)
        through.node?.execute(setCommand(`${name}:k${i}`, "x".repeat(200)), {}, () => undefined);
      this.#dropping++;
      this.#cluster.scheduler.after(lasts, () => this.#drop(name));
    });
    return true;
  }

  #drop(name: string): void {
    this.#administer({ type: "keyspace-drop", name }, null, (result) => {
      const isGone = result?.ok === true || result?.code === "unknown-keyspace";
      if (isGone) this.#dropping--;
      else this.#cluster.scheduler.after(POLL_MS, () => this.#drop(name));
    });
  }

  /** Asks some node that is ready, and not `except`; null when there is none, or no answer came. */
  #administer(
    request: AdminRequest,
    except: SimulatedHost | null,
    done: (result: AdminResult | null) => void,
  ): void {
    const node = this.#cluster.hosts.find((host) => host !== except && host.node?.ready === true)?.node;
    const finish = firstCallOf(done);
    this.#cluster.scheduler.after(GIVE_UP_MS, () => finish(null));
    node?.admin(request, finish);
  }

  /** Whether some node still lists the machine as a member. */
  #isListed(host: SimulatedHost): boolean {
    return this.#cluster.hosts.some(
      (other) =>
        other !== host && other.node?.status().nodes.some((node) => node.name === host.name) !== false,
    );
  }

  #retireWhenEmpty(host: SimulatedHost, id: NodeId): void {
    const others = this.#cluster.hosts.filter((other) => other !== host);
    const isEmpty =
      !this.#isListed(host) &&
      others.every((other) => other.node?.shards().every(({ replicas }) => !replicas.includes(id)) ?? false);
    if (isEmpty) {
      this.#leaving.delete(host);
      this.#cluster.retire(host);
    } else {
      this.#cluster.scheduler.after(POLL_MS, () => this.#retireWhenEmpty(host, id));
    }
  }
}

/** Longer than an administrative request may take. */
const GIVE_UP_MS = 10_000;
