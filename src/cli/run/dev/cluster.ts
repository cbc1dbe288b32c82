/**
 * Manages the processes of a development cluster: starts and monitors them, and executes commands from other
 * terminals.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { renameSync } from "../../../io/world/platform/rename.ts";
import { HAS_SIGNALS } from "../../../io/world/platform/signals.ts";
import { assembleView, type ClusterView, type NodeView } from "../../../node/report/cluster-view.ts";
import { CliError, EXIT, usage } from "../../shared/failure.ts";
import type { Environment } from "../../shared/input/environment.ts";
import {
  nodeLayout,
  HOST,
  nodeNumber,
  portsFit,
  type NodeLayout,
  type Entry,
} from "../../shared/launch/layout.ts";
import { lastWords } from "../../shared/launch/node-log.ts";
import {
  NodeProcess,
  type ExitInfo,
  type NodeProcessSettings,
  type ProcessState,
} from "../../shared/launch/node-process.ts";
import { waitForPorts } from "../../shared/launch/ports.ts";
import { RegionLinks } from "../../shared/launch/regions.ts";
import { whyUnreachable } from "../../shared/remote/endpoint-probe.ts";
import { fetchMembers, fetchReadiness, fetchStatus, LoginRefused } from "../../shared/remote/http-client.ts";
import { isEmpty, nextNumber, regionOfNode, writeMarker, type Marker } from "./directory.ts";

export type DevEvent =
  | {
      readonly type: "died";
      readonly node: NodeLayout;
      readonly exit: ExitInfo;
      readonly lastWords: readonly string[];
    }
  | { readonly type: "started"; readonly node: NodeLayout; readonly pid: number | null }
  | { readonly type: "ready"; readonly node: NodeLayout; readonly afterMs: number }
  | {
      readonly type: "stopped" | "killed" | "paused" | "resumed" | "cut" | "healed" | "removed";
      readonly node: NodeLayout;
    }
  | { readonly type: "link"; readonly name: string; readonly isCut: boolean }
  /** Every shard has a living leader again. */
  | { readonly type: "led"; readonly afterMs: number; readonly view: ClusterView }
  | { readonly type: "leaderless"; readonly groups: number; readonly afterMs: number };

export interface DevClusterSettings {
  readonly directory: string;
  readonly marker: Marker;
  readonly self: readonly [program: string, ...args: string[]];
  readonly env: Environment;
  readonly logLevel: string;
  readonly link: NonNullable<NodeProcessSettings["link"]>;
  readonly onEvent: (event: DevEvent) => void;
}

/** One node as `kvorum dev status` shows it. */
export interface DevNodeView {
  readonly node: NodeLayout;
  readonly state: ProcessState;
  readonly isCut: boolean;
  /** The names of the nodes to which its link is cut; absent if there are none. */
  readonly cutLinks?: readonly string[];
  readonly pid: number | null;
  readonly ageMs: number;
  readonly isReady: boolean;
  readonly exit: ExitInfo | null;
}

/** With users, the status needs a login, which `kvorum dev` may not have. Then only the readiness is known. */
interface Asked extends NodeView {
  readonly isReady: boolean;
}

/** The two ends of a link, the lower number first. */
type Link = readonly [NodeProcess, NodeProcess];

const POLL_MS = 100;
/**
 * The timeout of status requests. It starts at the shortest, and doubles after each timeout up to the
 * longest.
 */
const ASK_MS = { shortest: 800, longest: 10_000 };
const MEMBERSHIP_POLL_MS = 2_000;
const STOP_TIMEOUT_MS = 10_000;
/** How long startup may go without progress. A slow machine may take longer overall. */
const READY_TIMEOUT_MS = 60_000;
const LEADER_TIMEOUT_MS = 15_000;

export class DevCluster {
  readonly #settings: DevClusterSettings;
  readonly #processes = new Map<number, NodeProcess>();
  readonly #links: RegionLinks;
  #marker: Marker;
  #closing = false;
  /** Newest first wins: an older watch for leaders ends when a newer one begins. */
  #leaderWatch = 0;
  /** Whether leaderless groups were reported, so that their recovery is reported too. */
  #leaderless = false;
  #askMs = ASK_MS.shortest;
  #membershipTimer: NodeJS.Timeout | null = null;

  constructor(settings: DevClusterSettings) {
    this.#settings = settings;
    this.#marker = settings.marker;
    for (const number of settings.marker.nodes) this.#processes.set(number, this.#process(number));
    this.#links = new RegionLinks(this.delayMs, () => [...this.#processes.values()]);
    this.#links.announce();
  }

  /** One way, between two regions. */
  get delayMs(): number {
    return this.#marker.regions?.delayMs ?? 0;
  }

  get #regions(): readonly string[] {
    return [...new Set(this.nodes.flatMap(({ region }) => region ?? []))];
  }

  get nodes(): readonly NodeLayout[] {
    return [...this.#processes.values()].map((process) => process.node);
  }

  get alive(): readonly NodeLayout[] {
    return [...this.#processes.values()].filter((process) => process.alive).map((process) => process.node);
  }

  /**
   * Starts every node, and waits until all are ready and every shard has a leader. A node that dies meanwhile
   * is reported and skipped if the others suffice; otherwise this throws.
   */
  async start(waiting: (reason: string) => void): Promise<ClusterView | null> {
    await waitForPorts(this.nodes, waiting);
    for (const process of this.#processes.values()) {
      if (this.#closing) break;
      process.start(this.#entryOf(process.node));
    }
    const view = await this.#whenReady(waiting);
    this.#remember({ founded: true });
    this.#membershipTimer = setInterval(() => void this.#noticeRemovals(), MEMBERSHIP_POLL_MS);
    return view;
  }

  async #whenReady(waiting: (reason: string) => void): Promise<ClusterView | null> {
    for (;;) {
      this.#refuseHopeless();
      const asked = await this.#askAll();
      const view = viewOf(asked);
      const open = this.#blocker(asked, view);
      if (open === null) {
        // One may have died while the others were asked.
        this.#refuseHopeless();
        return view;
      }
      waiting(open);
      await sleep(POLL_MS);
    }
  }

  /** What is still missing, in words; null when nothing is. */
  #blocker(asked: readonly Asked[], view: ClusterView | null): string | null {
    const running = this.alive.map((node) => node.name);
    const late = asked.filter((node) => running.includes(node.info.name) && !node.isReady);
    const mute = late.filter(({ problem }) => problem !== null);
    if (mute.length > 0) return `${mute.map(({ info }) => info.name).join(", ")} to answer`;
    if (late.length > 0) {
      const reasons = new Map<string, string[]>();
      for (const { info, status } of late) {
        const reason = status?.waiting?.reason ?? "getting ready";
        reasons.set(reason, [...(reasons.get(reason) ?? []), info.name]);
      }
      return [...reasons].map(([reason, names]) => `${names.join(", ")}: ${reason}`).join("; ");
    }
    if (view === null) return null;
    const leaderless = leaderlessShards(view, running);
    if (view.shards.length < 2) return "the default keyspace to be created";
    return leaderless === 0 ? null : `${leaderless} of ${view.shards.length} groups to elect a leader`;
  }

  #refuseHopeless(): void {
    if (this.#closing) throw new CliError("stopped before it was ready", "Start it again with `kvorum dev`.");
    const dead = [...this.#processes.values()].filter((process) => !process.alive);
    const needed = this.#marker.founded ? Math.floor(this.#processes.size / 2) + 1 : this.#processes.size;
    if (this.#processes.size - dead.length >= needed) return;
    const words = dead.flatMap((process) => lastWords(process.node.logFile).slice(0, 1));
    const names = dead.map((process) => process.node.name).join(", ");
    throw new CliError(
      `${names} stopped while starting${words.length === 0 ? "" : `: ${[...new Set(words)].join("; ")}`}`,
      `Their logs say more: ${dead.map((process) => process.node.logFile).join(", ")}`,
      EXIT.failed,
    );
  }

  // Commands from other terminals

  /** The nodes meant by 2, n2, a region or all. Throws when there is no such node. */
  select(words: readonly string[]): NodeProcess[] {
    if (words.length === 0) throw usage("which node?", "Name it by its number, such as 2, or say all.");
    const all = [...this.#processes.values()];
    const regions = this.#regions;
    const meant = words.flatMap((word) => {
      if (word === "all") return all;
      if (regions.includes(word)) return all.filter(({ node }) => node.region === word);
      const process = this.#processes.get(nodeNumber(word) ?? 0);
      if (process !== undefined) return [process];
      const names = this.nodes.map((node) => node.name).join(", ");
      const advice = `The nodes are ${names}; 2 and n2 mean the same.`;
      if (regions.length === 0) throw usage(`there is no node ${word}`, advice);
      throw usage(`there is no node or region ${word}`, `${advice} The regions are ${regions.join(", ")}.`);
    });
    return [...new Set(meant)];
  }

  async kill(processes: readonly NodeProcess[]): Promise<string> {
    const victims = requireAlive(processes, "killed");
    await Promise.all(victims.map((process) => process.kill()));
    for (const { node } of victims) this.#emit({ type: "killed", node });
    this.#watchLeaders();
    return `${list(victims)} killed with SIGKILL. Bring back: npx kvorum dev restart ${numbers(victims)}`;
  }

  async stop(processes: readonly NodeProcess[]): Promise<string> {
    const victims = requireAlive(processes, "stopped");
    const graceful = await Promise.all(victims.map((process) => process.stop(STOP_TIMEOUT_MS)));
    for (const { node } of victims) this.#emit({ type: "stopped", node });
    this.#watchLeaders();
    const forced = graceful.includes(false) ? " (not in time: it had to be killed)" : "";
    return `${list(victims)} stopped${forced}. Bring back: npx kvorum dev restart ${numbers(victims)}`;
  }

  /** Does not wait until they are ready, which without a majority they never are. */
  async relaunch(processes: readonly NodeProcess[]): Promise<void> {
    await Promise.all(processes.map((process) => process.stop(STOP_TIMEOUT_MS)));
    await waitForPorts(
      processes.map((process) => process.node),
      () => undefined,
    );
    if (this.#closing) return;
    for (const process of processes) this.#launch(process);
  }

  async restart(processes: readonly NodeProcess[]): Promise<string> {
    await this.relaunch(processes);
    const before = performance.now();
    await Promise.all(processes.map((process) => this.#untilReady(process)));
    return `${list(processes)} ready again after ${((performance.now() - before) / 1_000).toFixed(1)} s`;
  }

  pause(processes: readonly NodeProcess[]): string {
    const victims = requireAlive(processes, "paused");
    for (const process of victims) {
      process.pause();
      this.#emit({ type: "paused", node: process.node });
    }
    this.#watchLeaders();
    const how = HAS_SIGNALS ? " with SIGSTOP" : "";
    return `${list(victims)} paused${how}. Let go on: npx kvorum dev resume ${numbers(victims)}`;
  }

  resume(processes: readonly NodeProcess[]): string {
    const paused = processes.filter((process) => process.state === "paused");
    if (paused.length === 0)
      throw usage(`${list(processes)} not paused`, "Pause a node with: npx kvorum dev pause 2");
    for (const process of paused) {
      process.resume();
      this.#emit({ type: "resumed", node: process.node });
    }
    if (this.#leaderless) this.#watchLeaders();
    return `${list(paused)} running again`;
  }

  /**
   * A node is cut off from all other nodes. A region is cut off as a whole, so its nodes stay in touch. A link is cut
   * in both directions.
   */
  async cut(words: readonly string[]): Promise<string> {
    const { links, rest, meant } = this.#selectWithLinks(words);
    const regions = this.#regions.filter((region) => rest.includes(region));
    const others = rest.filter((word) => !regions.includes(word));
    const single = others.length === 0 ? [] : requireAlive(this.select(others), "cut off");
    for (const process of single) process.setCut(true);
    for (const region of regions) this.#links.setCut(region, true);
    for (const link of links) this.#setLinkCut(link, true);
    await this.#flush();
    for (const { node, isCut } of meant) if (isCut) this.#emit({ type: "cut", node });
    this.#watchLeaders();
    const parts = [
      ...(single.length === 0 ? [] : [`${list(single)} cut off from the other nodes`]),
      ...regions.map((region) => `${region} is cut off from the other regions`),
      ...links.map((link) => `the link ${linkName(link)} is cut`),
    ];
    const names = [numbers(single), ...regions, ...links.map(linkName)];
    return `${parts.join("; ")}. Reconnect: npx kvorum dev heal ${names.join(" ").trim()}`;
  }

  /** Healing a node heals its region and its links too. */
  async heal(words: readonly string[]): Promise<string> {
    const { links: named, meant } = this.#selectWithLinks(words);
    const links = this.#cutLinks.filter(
      (link) => link.some((end) => meant.includes(end)) || named.map(linkName).includes(linkName(link)),
    );
    const regions = this.#regions.filter(
      (region) => this.#links.isCut(region) && meant.some(({ node }) => node.region === region),
    );
    const cut = this.select(["all"]).filter(({ isCut }) => isCut);
    if (links.length + regions.length === 0 && !meant.some(({ isCut }) => isCut)) {
      if (meant.length > 0)
        throw usage(`${list(meant)} not cut off`, "Cut a node off with: npx kvorum dev cut 2");
      const text = named.map((link) => `the link ${linkName(link)} is not cut`).join("; ");
      throw usage(text, "See what is cut with: npx kvorum dev status");
    }
    for (const region of regions) this.#links.setCut(region, false);
    for (const process of meant) process.setCut(false);
    for (const link of links) this.#setLinkCut(link, false);
    await this.#flush();
    const healed = cut.filter(({ isCut }) => !isCut);
    for (const { node } of healed) this.#emit({ type: "healed", node });
    if (this.#leaderless) this.#watchLeaders();
    const parts = links.map((link) => `the link ${linkName(link)} works again`);
    if (healed.length > 0 || links.length === 0)
      parts.unshift(`${list(healed.length === 0 ? meant : healed)} connected again`);
    return parts.join("; ");
  }

  /** As `select`, but a word may also name a link, as 1-3 or n1-n3. A region of such a name comes first. */
  #selectWithLinks(words: readonly string[]): { links: Link[]; rest: string[]; meant: NodeProcess[] } {
    const rest = words.filter((word) => this.#regions.includes(word) || !/^n?\d+-n?\d+$/.test(word));
    const links = words
      .filter((word) => !rest.includes(word))
      .map((word): Link => {
        const [one, other] = this.select(word.split("-")).sort((a, b) => a.node.number - b.node.number);
        if (other === undefined)
          throw usage(`${word} is not a link`, "Name two different nodes, such as 1-3.");
        return [one!, other];
      });
    return { links, rest, meant: links.length > 0 && rest.length === 0 ? [] : this.select(rest) };
  }

  get #cutLinks(): readonly Link[] {
    return this.select(["all"]).flatMap((one) =>
      one.cutLinks
        .filter(({ number }) => number > one.node.number)
        .map(({ number }): Link => [one, this.#processes.get(number)!]),
    );
  }

  #setLinkCut(link: Link, isCut: boolean): void {
    const [one, other] = link;
    one.setLinkCut(other.node, isCut);
    other.setLinkCut(one.node, isCut);
    this.#emit({ type: "link", name: linkName(link), isCut });
  }

  /** The cut of a region or a link holds only when the nodes on both sides know of it. */
  async #flush(): Promise<void> {
    await Promise.all(this.select(["all"]).map((process) => process.flush()));
  }

  /** One node more, which joins the cluster. Without `region` it goes to the one whose turn it is. */
  async add(region?: string, weight?: number): Promise<string> {
    const number = nextNumber(this.#marker.nodes);
    if (nodeNumber(String(number)) === null || !portsFit(number, this.#marker.basePort)) {
      throw usage("there are no ports left for another node", "Use a lower --base-port.");
    }
    const { regions } = this.#marker;
    if (regions === undefined && region !== undefined)
      throw usage(
        "this cluster has no regions",
        "Start one that has: kvorum dev --fresh --regions eu,us,asia",
      );
    const process = this.#process(number, region, weight);
    await waitForPorts([process.node], () => undefined);
    // A node that joins starts empty, and a removed one may have had its number.
    const { dataDir } = process.node;
    if (!isEmpty(dataDir)) renameSync(dataDir, `${dataDir}-removed-${Date.now()}`);
    this.#processes.set(number, process);
    this.#remember({
      nodes: [...this.#marker.nodes, number],
      ...(weight && { weights: { ...this.#marker.weights, [number]: weight } }),
      ...(regions && {
        regions: { ...regions, chosen: { ...regions.chosen, [number]: process.node.region! } },
      }),
    });
    this.#links.announce();
    this.#launch(process);
    await this.#untilReady(process);
    const { name, resp } = process.node;
    return `${name} joined: redis-cli -p ${resp}. Take a node away with: npx kvorum node remove ${name}`;
  }

  /** Stops everything: gracefully, or at once when `now`. */
  async close(now: boolean): Promise<void> {
    this.#closing = true;
    this.#leaderWatch++;
    if (this.#membershipTimer !== null) clearInterval(this.#membershipTimer);
    const processes = [...this.#processes.values()];
    await Promise.all(processes.map((process) => (now ? process.kill() : process.stop(STOP_TIMEOUT_MS))));
  }

  async nodeViews(): Promise<readonly DevNodeView[]> {
    return Promise.all(
      [...this.#processes.values()].map(async (process) => ({
        node: process.node,
        state: process.state,
        pid: process.pid,
        isCut: process.isCut,
        ...(process.cutLinks.length > 0 && { cutLinks: process.cutLinks.map(({ name }) => name) }),
        ageMs: process.age,
        exit: process.lastExit,
        isReady: process.state === "running" && (await this.#ask(process.node)).isReady,
      })),
    );
  }

  /** The cluster as its running nodes see it; null when none gives its status. */
  async view(): Promise<ClusterView | null> {
    return viewOf(await this.#askAll());
  }

  // Internals

  #process(
    number: number,
    region = regionOfNode(this.#marker, number),
    weight = this.#marker.weights?.[number],
  ): NodeProcess {
    const { directory, self, env, logLevel, link } = this.#settings;
    const node = {
      ...nodeLayout(number, this.#marker.basePort, directory),
      ...(region && { region }),
      ...(weight && { weight }),
    };
    return new NodeProcess({
      node,
      self,
      env,
      logLevel,
      link,
      onExit: (exit) => {
        if (exit.expected || this.#closing) return;
        this.#emit({
          type: "died",
          node,
          exit,
          lastWords: exit.signal === null ? lastWords(node.logFile) : [],
        });
        this.#watchLeaders();
      },
    });
  }

  /** Founders bootstrap together. A later node, or one that lost its directory, joins. */
  #entryOf(node: NodeLayout): Entry {
    const others = this.nodes.filter((other) => other.number !== node.number);
    const founder = node.number <= this.#marker.founders;
    const lost = this.#marker.founded && isEmpty(node.dataDir);
    if ((!founder || lost) && others.length > 0) return { join: others };
    const { basePort, founders } = this.#marker;
    return {
      initial: Array.from({ length: founders }, (_, index) =>
        nodeLayout(index + 1, basePort, this.#settings.directory),
      ),
    };
  }

  #launch(process: NodeProcess): void {
    process.start(this.#entryOf(process.node));
    this.#emit({ type: "started", node: process.node, pid: process.pid });
  }

  async #untilReady(process: NodeProcess): Promise<void> {
    const { node } = process;
    const before = performance.now();
    let changed = before;
    let reason = "it does not answer";
    while (performance.now() - changed < READY_TIMEOUT_MS) {
      if (!process.alive) {
        const [words] = lastWords(node.logFile);
        throw new CliError(
          `${node.name} stopped while starting${words === undefined ? "" : `: ${words}`}`,
          `Its log says more: ${node.logFile}`,
        );
      }
      const { status, isReady } = await this.#ask(node);
      if (isReady) {
        this.#emit({ type: "ready", node, afterMs: performance.now() - before });
        if (this.#leaderless) this.#watchLeaders();
        return;
      }
      const next = status?.waiting?.reason ?? reason;
      if (next !== reason) changed = performance.now();
      reason = next;
      await sleep(POLL_MS);
    }
    const seconds = Math.round((performance.now() - before) / 1_000);
    throw new CliError(
      `${node.name} runs but is not ready after ${seconds} s: it waits for ${reason}`,
      `See ${node.logFile}`,
    );
  }

  /** Tells how long shards were without a leader after something happened. */
  #watchLeaders(): void {
    const mine = ++this.#leaderWatch;
    const before = performance.now();
    const watch = async (): Promise<void> => {
      let open = 0;
      while (mine === this.#leaderWatch && performance.now() - before < LEADER_TIMEOUT_MS) {
        const view = await this.view();
        if (mine !== this.#leaderWatch) return;
        const running = [...this.#processes.values()].filter(
          ({ state, isCut }) => state === "running" && !isCut,
        );
        if (running.length === 0) return;
        if (view !== null) {
          open = leaderlessShards(
            view,
            running.map((process) => process.node.name),
          );
          if (open === 0 && view.shards.length > 0) {
            this.#leaderless = false;
            this.#emit({ type: "led", afterMs: performance.now() - before, view });
            return;
          }
        }
        await sleep(POLL_MS / 2);
      }
      // Without a status, nothing is known of the leaders.
      if (mine === this.#leaderWatch && open > 0) {
        this.#leaderless = true;
        this.#emit({ type: "leaderless", groups: open, afterMs: LEADER_TIMEOUT_MS });
      }
    };
    void watch();
  }

  /** False if some node does not list all of them as members, or does not answer. */
  async #belong(): Promise<boolean> {
    const processes = [...this.#processes.values()];
    const running = processes.filter(({ state }) => state === "running");
    const lists = await Promise.allSettled(
      running.map(({ node }) => fetchMembers(`http://${infoOf(node, true).http}`)),
    );
    return lists.every((list) => {
      if (list.status === "rejected") return false;
      const names = new Set(list.value.members.map(({ name }) => name));
      return processes.every(({ node }) => names.has(node.name));
    });
  }

  async #noticeRemovals(): Promise<void> {
    // Their lists of members are short; what `view` asks for grows with the shards.
    if (await this.#belong()) return;
    const view = await this.view();
    if (view === null || this.#closing) return;
    const reporter = view.nodes.find(({ status }) => status?.ready === true)?.status;
    if (reporter === undefined || reporter === null) return;
    const members = new Set(reporter.nodes.map((info) => info.name));
    for (const process of this.#processes.values()) {
      const { node } = process;
      // A node that is only just joining is not in the catalog yet.
      const own = view.nodes.find(({ info }) => info.name === node.name)?.status;
      const joined = process.state !== "running" || typeof own?.id === "number";
      if (members.has(node.name) || !joined || this.#processes.size === 1) continue;
      await process.stop(STOP_TIMEOUT_MS);
      // A later node may get the same number, and must inherit neither cut links nor a weight.
      for (const link of this.#cutLinks) if (link.includes(process)) this.#setLinkCut(link, false);
      this.#processes.delete(node.number);
      const { nodes, weights } = this.#marker;
      this.#remember({
        nodes: nodes.filter((number) => number !== node.number),
        ...(weights && { weights: { ...weights, [node.number]: undefined } }),
      });
      this.#emit({ type: "removed", node });
    }
  }

  #askAll(): Promise<Asked[]> {
    return Promise.all(
      [...this.#processes.values()].map(async (process) =>
        process.state === "running" ? this.#ask(process.node) : unasked(process),
      ),
    );
  }

  async #ask(node: NodeLayout): Promise<Asked> {
    const info = infoOf(node, true);
    const before = performance.now();
    const timeoutMs = this.#askMs;
    try {
      const url = `http://${info.http}`;
      const status = await fetchStatus(url, timeoutMs).catch((error: unknown) => {
        if (error instanceof LoginRefused) return null;
        throw error;
      });
      const isReady = status?.ready ?? (await fetchReadiness(url, timeoutMs));
      return { info: { ...info, id: status?.id ?? info.id }, status, problem: null, isReady };
    } catch (error) {
      if (performance.now() - before >= timeoutMs)
        this.#askMs = Math.max(this.#askMs, Math.min(2 * timeoutMs, ASK_MS.longest));
      return { info, status: null, problem: whyUnreachable(error), isReady: false };
    }
  }

  #remember(change: Partial<Marker>): void {
    this.#marker = { ...this.#marker, ...change };
    writeMarker(this.#settings.directory, this.#marker);
  }

  #emit(event: DevEvent): void {
    if (!this.#closing) this.#settings.onEvent(event);
  }
}

function infoOf(node: NodeLayout, up: boolean): NodeView["info"] {
  return {
    id: 0 as NodeView["info"]["id"],
    name: node.name,
    resp: `${HOST}:${node.resp}`,
    http: `${HOST}:${node.http}`,
    peer: `${HOST}:${node.peer}`,
    up,
    membership: null,
  };
}

function unasked(process: NodeProcess): Asked {
  return { info: infoOf(process.node, false), status: null, problem: process.state, isReady: false };
}

function viewOf(nodes: readonly NodeView[]): ClusterView | null {
  // A node that is ready knows the catalog best.
  const seen =
    nodes.find(({ status }) => status?.ready === true) ?? nodes.find(({ status }) => status !== null);
  if (seen === undefined) return null;
  return assembleView({ url: `http://${seen.info.http}`, status: seen.status! }, nodes);
}

/** Groups without a running leader. Merging groups have no leader, and are excluded. */
function leaderlessShards(view: ClusterView, running: readonly string[]): number {
  return view.shards.filter(
    ({ leader, merging }) => !merging && (leader === null || !running.includes(leader)),
  ).length;
}

function requireAlive(processes: readonly NodeProcess[], done: string): readonly NodeProcess[] {
  const alive = processes.filter((process) => process.alive);
  if (alive.length > 0) return alive;
  const advice = `Bring back: npx kvorum dev restart ${numbers(processes)}`;
  throw usage(`${list(processes)} not running, so it cannot be ${done}`, advice);
}

function list(processes: readonly NodeProcess[]): string {
  const names = processes.map((process) => process.node.name);
  return `${names.join(", ")} ${names.length === 1 ? "is" : "are"}`;
}

const linkName = ([one, other]: Link): string => `${one.node.number}-${other.node.number}`;

function numbers(processes: readonly NodeProcess[]): string {
  return processes.map((process) => process.node.number).join(" ");
}
