/** What keeps running nodes from serving, from their reports: full disks, hung disks and unanswered requests. */
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import type { NodeStatus } from "../../api/status.ts";
import { SYSTEM_GROUP } from "../../core/ids.ts";
import { majorityOf, waitsForAll } from "../../core/replication/in-sync.ts";
import type { ClusterView, ShardView } from "./cluster-view.ts";
import { alike, listOf, shardsIn } from "./phrases.ts";
import type { ProblemCode } from "./problem-codes.ts";

/** A log that takes this long lets requests time out. */
const HUNG_MS = 3000;

/** Advice for the time in which the nodes with these names do not serve. */
export function whereToSendClients(statuses: readonly NodeStatus[], names: readonly string[]): string {
  return statuses.some(({ name, ready, waiting }) => ready && waiting === null && !names.includes(name))
    ? "Send clients to other nodes meanwhile."
    : "No other node is known to be ready, so clients have to wait.";
}

export class Stoppages {
  readonly hung: ReadonlySet<string>;
  readonly #full: ReadonlySet<string>;
  readonly #view: ClusterView;
  readonly #statuses: readonly NodeStatus[];
  readonly #keyspaces: readonly KeyspaceInfo[];
  /** By group: the nodes at which its requests get no answer. */
  readonly #stalledAt = new Map<number, Set<string>>();

  constructor(view: ClusterView) {
    const statuses = view.nodes.flatMap(({ status }) => status ?? []);
    const named = (holds: (status: NodeStatus) => boolean) =>
      new Set(statuses.filter(holds).map(({ name }) => name));
    this.#view = view;
    this.#statuses = statuses;
    this.hung = named(({ storage: { slow } }) => slow?.part === "log" && slow.milliseconds >= HUNG_MS);
    this.#full = named(({ obstacle }) => obstacle?.problem === "disk-full");
    this.#keyspaces = statuses.flatMap(({ keyspaces }) => keyspaces);
    for (const { name, stalled = [] } of statuses)
      for (const { group } of stalled)
        this.#stalledAt.set(group, (this.#stalledAt.get(group) ?? new Set<string>()).add(name));
  }

  /** Follows the rules by which storage/space.ts refuses writes. A full leader hands over if that helps. */
  lacksRoom({ group, keyspace, voters }: ShardView, working: readonly string[]): boolean {
    if (group === SYSTEM_GROUP || !working.some((node) => this.#full.has(node))) return false;
    const choice = this.#keyspaces.find(({ name }) => name === keyspace);
    const roomy = working.filter((node) => !this.#full.has(node) && voters?.includes(node) !== false);
    if (voters === undefined || choice === undefined || choice.ack === "primary") return roomy.length === 0;
    return roomy.length < (waitsForAll(choice) ? voters.length : majorityOf(voters.length));
  }

  /** Whether requests get no answer at the very nodes that decide them. */
  isStalled({ group, leader }: ShardView, working: readonly string[]): boolean {
    const nodes = this.#stalledAt.get(group);
    return nodes !== undefined && (leader === null ? working : [leader]).every((node) => nodes.has(node));
  }

  /** `outages`: the groups that are reported as unavailable anyway. */
  *warnings(
    outages: ReadonlyMap<number, unknown>,
  ): Iterable<[code: ProblemCode, text: string, advice: string]> {
    for (const { name, storage } of this.#statuses)
      if (storage.slow !== undefined)
        yield [
          "disk-slow",
          `The disk of ${name} hangs or is slow: an operation of its ${storage.slow.part} has taken ${storage.slow.milliseconds} ms`,
          "Check its disk, or replace the node. Nodes with faster disks take over what they can until it recovers.",
        ];
    const stalled = this.#view.shards.filter(
      ({ group }) => this.#stalledAt.has(group) && !outages.has(group),
    );
    for (const shards of alike(stalled, ({ keyspace }) => keyspace)) {
      const names = [...new Set(shards.flatMap(({ group }) => [...this.#stalledAt.get(group)!]))];
      const nodes = listOf(names);
      yield [
        "requests-stalled",
        `${shardsIn(shards)}: requests through ${nodes} have not been served for seconds`,
        `Check the log, disk and network of ${nodes}. ${whereToSendClients(this.#statuses, names)}`,
      ];
    }
  }
}
