/** The shop's processes, which come back when they are killed. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { freePorts } from "../web/ports.ts";
import { HOST } from "../web/site.ts";

export type Role = "node" | "relay" | "worker";

/** Long enough to see on the page. */
const DOWN_MS = 1500;
const NODES = ["n1", "n2", "n3"];

interface Member {
  readonly role: Role;
  readonly child: ChildProcess;
  restart?: NodeJS.Timeout;
}

export class Cluster {
  readonly #members = new Map<string, Member>();

  /** Answers the URL for clients. */
  async startNodes(directory: string): Promise<string> {
    const ports = await freePorts(2 * NODES.length);
    const nodes = NODES.map((name, i) => ({ name, peerPort: ports[2 * i]!, respPort: ports[2 * i + 1]! }));
    const initial = nodes.map(({ name, peerPort }) => `${name}=${HOST}:${peerPort}`);
    for (const node of nodes)
      this.start("node", { ...node, initial, dataDir: join(directory, node.name) }, `node ${node.name}`);
    return `kvorum://${nodes.map(({ respPort }) => `${HOST}:${respPort}`).join(",")}`;
  }

  start(role: Role, assignment: object, name: string = role): void {
    const env = { ...process.env, SHOP_ASSIGNMENT: JSON.stringify(assignment) };
    // Detached, so that Ctrl-C reaches only the parent, which ends things in their order.
    const member: Member = {
      role,
      child: fork(new URL(`${role}.js`, import.meta.url), { env, detached: true }),
    };
    member.child.once("exit", () => {
      member.restart = setTimeout(() => this.start(role, assignment, name), DOWN_MS);
    });
    this.#members.set(name, member);
  }

  /** `pid` is null for one that is down. */
  get processes(): { readonly name: string; readonly pid: number | null }[] {
    return [...this.#members].map(([name, { child, restart }]) => ({
      name,
      pid: restart ? null : child.pid!,
    }));
  }

  async kill(role: Role): Promise<void> {
    const running = this.#of(role).filter(({ restart }) => restart === undefined);
    for (const { child } of running) child.kill("SIGKILL");
    await Promise.all(running.map(({ child }) => once(child, "exit")));
  }

  /** For good. */
  async stop(role: Role): Promise<void> {
    const cancelRestarts = (): void => this.#of(role).forEach(({ restart }) => clearTimeout(restart));
    cancelRestarts();
    await this.kill(role);
    cancelRestarts();
  }

  #of(role: Role): Member[] {
    return [...this.#members.values()].filter((member) => member.role === role);
  }
}
