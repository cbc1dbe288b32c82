/** Drives the open hand-overs, at the leader of the system group. It keeps nothing durable. */
import type { Millis } from "../../core/machine.ts";
import type { HandoverStatus } from "../../api/status.ts";
import { openHandovers } from "../catalog/handovers.ts";
import { runBackgroundTask } from "../ranges/background-task.ts";
import type { HandoverHost } from "./asking.ts";
import { advance } from "./phases.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import type { NodeContext } from "../context.ts";
import type { Inquiries } from "../peers/inquiries.ts";

/** During a shorter hand-over, requests wait instead of failing. */
const LASTING_MS = 1000;

const COVERS = "covers-context";

interface Asked {
  readonly group: GroupId;
  readonly context: string;
}

/** Whether the local replica has all events of the causal context. If not, it asks a peer for them. */
function coversHere(
  { replicas, table, self, isUp, random }: NodeContext,
  { group, context }: Asked,
): boolean {
  const replica = replicas.get(group);
  if (replica?.kind !== "merging" || !replica.isReady || replica.state.busy) return false;
  if (replica.state.summary.covers(binaryBytes(context))) return true;
  // Rumors get lost, and none carries a large value.
  const holders = table().group(group)?.replicas ?? [];
  const others = holders.filter((node) => node !== self && isUp(node));
  if (others.length > 0 && replica.appliedIndex === replica.machine.lastIndex)
    replica.exchangeWith(others[Math.floor(random.next() * others.length)]!);
  return false;
}

export class HandoverKeeper {
  readonly #host: HandoverHost;
  /** By their ids. */
  readonly #busy = new Set<number>();
  /** The number of keys processed, for each hand-over that this node works on. */
  readonly #keys = new Map<number, number>();
  /** When this node learned of each open one, also if it does not lead. */
  #knownSince: ReadonlyMap<number, Millis> = new Map();

  constructor(node: NodeContext, inquiries: Inquiries) {
    inquiries.serve<Asked>(COVERS, (asked) => coversHere(node, asked));
    this.#host = {
      ...node,
      covers: (peer, group, context, done) =>
        inquiries.ask(peer, COVERS, { group, context: binaryString(context) }, (covers) =>
          done(covers === true),
        ),
    };
  }

  get #decides(): boolean {
    return !this.#host.isStopped() && this.#host.leadsSystemGroup();
  }

  /** The catalog, or the leader of the system group, may have changed. */
  tend(): void {
    const host = this.#host;
    const all = openHandovers(host.table().catalog);
    this.#knownSince = new Map(all.map(({ id }) => [id, this.#knownSince.get(id) ?? host.clock.now()]));
    for (const { id, name } of all) {
      if (this.#busy.has(id) || !this.#decides) continue;
      const isWanted = (): boolean =>
        this.#decides && openHandovers(host.table().catalog).some((open) => open.id === id);
      this.#busy.add(id);
      runBackgroundTask(
        host,
        advance(host, name, (keys) => this.#keys.set(id, keys)),
        isWanted,
        () => {
          this.#keys.delete(id);
          this.#busy.delete(id);
          this.tend();
        },
      );
    }
  }

  lasting(): readonly HandoverStatus[] {
    const table = this.#host.table();
    const now = this.#host.clock.now();
    return openHandovers(table.catalog)
      .filter(({ id }) => now - (this.#knownSince.get(id) ?? now) >= LASTING_MS)
      .map(({ id, name, phase }) => ({
        keyspace: name,
        phase,
        takesWrites: table.keyspace(name) !== undefined && phase !== "dropping",
        ...(this.#keys.has(id) && { keys: this.#keys.get(id)! }),
      }));
  }
}
