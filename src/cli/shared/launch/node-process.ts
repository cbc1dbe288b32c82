/** One node of `kvorum dev` or `kvorum chaos` as a supervised process. */
import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { formatAddress } from "../../../io/transport/address.ts";
import type { RegionMap } from "../../../io/transport/wide-area.ts";
import { askToStop, PAUSE_STDIO, pauseChild, resumeChild } from "../../../io/world/platform/children.ts";
import type { Barrier, FromDevNode, ToDevNode } from "../../../server/processes/dev-link.ts";
import { RESTART_EXIT_CODE, SUPERVISED_VARIABLE } from "../../../server/processes/restart.ts";
import type { Environment } from "../input/environment.ts";
import { nodeEnvironment } from "./environment.ts";
import { entryArguments, HOST, hostOf, serveArguments, type NodeLayout, type Entry } from "./layout.ts";
import { rotateLog } from "./node-log.ts";

export type ProcessState = "running" | "paused" | "stopped" | "died";

export interface ExitInfo {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** Whether `kvorum dev` requested the exit. */
  readonly expected: boolean;
}

export interface NodeProcessSettings {
  readonly node: NodeLayout;
  readonly self: readonly [program: string, ...args: string[]];
  readonly env: Environment;
  readonly logLevel: string;
  readonly onExit: (exit: ExitInfo) => void;
  /** Absent under `kvorum chaos`. */
  readonly link?: { readonly port: number; readonly onMessage: (message: FromDevNode) => void };
}

export class NodeProcess {
  readonly node: NodeLayout;
  readonly #settings: NodeProcessSettings;
  #child: ChildProcess | null = null;
  #state: ProcessState = "stopped";
  #since = performance.now();
  #expected = false;
  #isCut = false;
  #cutLinks: readonly NodeLayout[] = [];
  readonly #barriers: (() => void)[] = [];
  #regions: RegionMap | null = null;
  #hasStarted = false;
  #exited: Promise<void> = Promise.resolve();
  #lastExit: ExitInfo | null = null;

  constructor(settings: NodeProcessSettings) {
    this.#settings = settings;
    this.node = settings.node;
  }

  get state(): ProcessState {
    return this.#state;
  }

  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  /** Is there a process, paused or not? */
  get alive(): boolean {
    return this.#state === "running" || this.#state === "paused";
  }

  /** By itself, or with its region. */
  get isCut(): boolean {
    return this.alive && (this.#isCut || this.#regions?.cut.includes(this.#regions.own) === true);
  }

  /** The nodes to which its link is cut. */
  get cutLinks(): readonly NodeLayout[] {
    return this.#cutLinks;
  }

  /** This process has been ready. */
  get hasStarted(): boolean {
    return this.#hasStarted;
  }

  get lastExit(): ExitInfo | null {
    return this.#lastExit;
  }

  /** How long it has been in its state, in milliseconds. */
  get age(): number {
    return performance.now() - this.#since;
  }

  start(entry: Entry): void {
    if (this.alive) return;
    const { node, self, logLevel, link } = this.#settings;
    const args = [
      ...serveArguments(node),
      ...entryArguments(entry),
      "--host",
      hostOf(node),
      "--log-level",
      logLevel,
      ...(node.cluster === undefined ? [] : ["--cluster-port", String(node.cluster)]),
      ...(link === undefined ? [] : ["--dev-port", String(link.port)]),
      ...(node.region === undefined ? [] : ["--region", node.region]),
      ...(node.weight === undefined ? [] : ["--weight", String(node.weight)]),
      ...(this.#regions === null ? [] : ["--dev-regions", JSON.stringify(this.#regions)]),
      // Any other host is on a network that only this machine has: between network namespaces.
      ...(hostOf(node) === HOST ? [] : ["--insecure"]),
    ];
    rotateLog(node.logFile);
    const log = openSync(node.logFile, "a", 0o600);
    try {
      const [program, ...first] = self;
      const child = spawn(program, [...first, ...args], {
        // The log is the node's standard error; standard output is for interactive use. The node gets its own
        // process group, so that Ctrl-C reaches only `kvorum dev`, which stops its nodes in order. The IPC
        // channel tells the node when `kvorum dev` is gone.
        detached: true,
        stdio: ["ignore", "ignore", log, "ipc", ...PAUSE_STDIO],
        env: { ...nodeEnvironment(this.#settings.env), [SUPERVISED_VARIABLE]: "true" },
      });
      this.#follow(child, entry);
      if (this.#cutLinks.length > 0) this.#tellCutLinks();
    } finally {
      closeSync(log);
    }
  }

  /**
   * Stops the node gracefully, and kills it after `timeoutMs` milliseconds. Returns false if it had to be
   * killed.
   */
  async stop(timeoutMs: number): Promise<boolean> {
    if (!this.alive) return true;
    this.#expected = true;
    const graceful = { value: true };
    askToStop(this.#child!);
    // A paused process sees no request until it continues.
    this.resume();
    const timer = setTimeout(() => {
      graceful.value = false;
      this.#child?.kill("SIGKILL");
    }, timeoutMs);
    await this.#exited;
    clearTimeout(timer);
    return graceful.value;
  }

  /** SIGKILL: no goodbye, as in a power cut. */
  async kill(): Promise<void> {
    if (!this.alive) return;
    this.#expected = true;
    this.#child?.kill("SIGKILL");
    await this.#exited;
  }

  pause(): void {
    if (this.#state !== "running") return;
    pauseChild(this.#child!);
    this.#become("paused");
  }

  resume(): void {
    if (this.#state !== "paused") return;
    resumeChild(this.#child!);
    this.#become("running");
  }

  /** Cuts the node off from its peers, but not from clients, until the process ends. */
  setCut(isCut: boolean): void {
    this.#isCut = isCut;
    this.tell({ isCut });
  }

  /** Cuts or heals this end of the link to one peer. Holds for later processes too. */
  setLinkCut(peer: NodeLayout, isCut: boolean): void {
    const others = this.#cutLinks.filter((other) => other !== peer);
    this.#cutLinks = isCut ? [...others, peer] : others;
    this.#tellCutLinks();
  }

  #tellCutLinks(): void {
    this.tell({
      cutLinks: this.#cutLinks.map((node) => formatAddress({ host: hostOf(node), port: node.peer })),
    });
  }

  /** Holds for later processes too. */
  setRegions(regions: RegionMap): void {
    this.#regions = regions;
    this.tell({ regions });
  }

  tell(message: ToDevNode): void {
    // Sending fails only when the process has ended, which `onExit` reports.
    this.#child?.send(message, () => undefined);
  }

  /** Resolves once the node has acted on all that it was told, or does not run. */
  async flush(): Promise<void> {
    if (this.#state === "running")
      await new Promise<void>((done) => this.tell({ barrier: this.#barriers.push(done) - 1 }));
  }

  #become(state: ProcessState): void {
    for (const done of this.#barriers) done();
    this.#state = state;
    this.#since = performance.now();
  }

  #follow(child: ChildProcess, entry: Entry): void {
    this.#child = child;
    this.#expected = false;
    this.#lastExit = null;
    this.#isCut = false;
    this.#hasStarted = false;
    child.on("message", (message: FromDevNode | Barrier) => {
      if ("barrier" in message) return this.#barriers[message.barrier]?.();
      this.#hasStarted = true;
      this.#settings.link?.onMessage(message);
    });
    this.#become("running");
    this.#exited = new Promise((resolve) => {
      const gone = (code: number | null, signal: NodeJS.Signals | null) => {
        if (this.#child !== child) return;
        this.#child = null;
        this.#become(this.#expected && signal !== "SIGKILL" ? "stopped" : "died");
        this.#lastExit = { code, signal, expected: this.#expected };
        resolve();
        if (code === RESTART_EXIT_CODE && !this.#expected) this.start(entry);
        else this.#settings.onExit(this.#lastExit);
      };
      child.once("exit", gone);
      // The process could not be spawned.
      child.once("error", () => gone(null, null));
    });
  }
}
