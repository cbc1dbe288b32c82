/** Carries out the actions of a swarm, and notes in the scene what each is allowed to lose. */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { KeyspaceInfo } from "../../api/keyspaces.ts";
import { binaryString } from "../../core/bytes.ts";
import { type ErrorCode, ERRORS, KvorumError, mayPass } from "../../core/errors.ts";
import { DATABASES, keyspaceOfDatabase } from "../../core/keys/databases.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { isUnderWay } from "../../core/replication/migration.ts";
import type { Reply } from "../../core/reply.ts";
import { OLDEST_PEER_VERSION, PEER_VERSION } from "../../core/world.ts";
import { internalCallOf } from "../../data/shard/internal-call.ts";
import { type Catalog, DEFAULT_KEYSPACE, sameNodes } from "../../node/catalog/state.ts";
import { checkedChoice } from "../checkers/checked-choice.ts";
import type { Reset } from "../checkers/features/resets.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import type { SimulatedRandom } from "../simulated-random.ts";
import type { MachineFaults } from "./faults.ts";
import { auditDatabase } from "./features/databases.ts";
import { askAnyNode, readIds } from "./raw-client.ts";
import { recoverFrom } from "./recovery.ts";
import { DATABASE, KEYSPACES, RAW, type SwarmContext, sleep, until } from "./scene.ts";
import type { Team } from "./team.ts";

/**
 * Backs a keyspace up, and gives a function that restores it under a name. That code is the server's,
 * which the simulator may not import.
 */
export type BackUp = (
  keyspace: string,
) => Promise<{ readonly keys: number; readonly restore: (as: string, replaces?: boolean) => Promise<void> }>;

const PROTOCOLS = ["raft", "primary", "chain", "active"] as const;
/** Refusals that end with a fault or with another action. */
const PASSING: readonly ErrorCode[] = ["unreachable", "config-change-pending", "contended", "disk-full"];
const MAX_SHARDS = 4;
const MAX_REST_MS = 2500;
/** Of creations and drops: so many get a fault of their own, in a window that drawn faults hardly ever hit. */
const AIMED_SHARE = 0.5;
/** The lifetime of a node that joins and dies: its first replicas are on their way by then. */
const MAX_LIFE_MS = 600;
const RETRY_MS = 100;
/** Without faults, every replica has a write on its disk within this time. */
const SPREAD_MS = 500;

const catalogOf = ({ node }: SimulatedHost): Catalog | undefined => node?.running?.context.table().catalog;
const versionAt = (host: SimulatedHost): number => catalogOf(host)?.version ?? -1;

export class SwarmOperator {
  /** What it is waiting for, should that never end. */
  readonly busy = new Set<string>();
  readonly #scene: SwarmContext;
  readonly #faults: MachineFaults;
  readonly #backUp: BackUp;
  readonly #random: SimulatedRandom;
  /** Actions that replace keyspaces or machines wait for it. */
  #isUpgraded: boolean;
  #lastDatabase = 1;
  /** The highest version of the catalog that any node was seen with. */
  #version = 0;

  constructor(scene: SwarmContext, faults: MachineFaults, backUp: BackUp) {
    this.#scene = scene;
    this.#faults = faults;
    this.#backUp = backUp;
    this.#random = scene.cluster.random.fork("operator");
    this.#isUpgraded = !scene.has("upgrade");
  }

  /** Creates the keyspaces that exist from the start. */
  async prepare(): Promise<void> {
    const scene = this.#scene;
    for (const name of scene.keyspaces) {
      if (name === "b" && scene.has("create"))
        scene.absences.push({ keyspace: name, from: 0, until: Infinity });
      else if (name !== "default") await this.#ensure(name);
    }
    await this.#untilAllKnow();
  }

  /** Acts while faults last, and resolves when its last action has ended. */
  async run(databases: Team | undefined): Promise<void> {
    const scene = this.#scene;
    await Promise.all([
      scene.has("upgrade") && this.#rest().then(() => this.#do("upgrade", () => this.#upgrade())),
      scene.has("reshard") && this.#repeat(() => this.#do("reshard", () => this.#reshard())),
      scene.has("split") && this.#repeat(() => this.#do("split", () => this.#allowSplits())),
      scene.has("migrate") && this.#repeat(() => this.#do("migrate", () => this.#migrate())),
      scene.has("rejoin") && this.#rest().then(() => this.#rejoinOnce()),
      scene.has("join") && this.#joinOnce(),
      this.#replaceKeyspaces(databases),
    ]);
  }

  /** These actions come one at a time, so that it is known what each may lose. */
  async #replaceKeyspaces(databases: Team | undefined): Promise<void> {
    const scene = this.#scene;
    if (scene.has("create")) await this.#rest().then(() => this.#createFirst());
    await until(() => this.#isUpgraded);
    const actions = {
      drop: () => this.#dropForAWhile(this.#random.pick(KEYSPACES)),
      restore: () => this.#rollBack("a").then(() => databases && this.#copyDatabase(databases)),
      recover: () => this.#recover(),
    };
    const line = this.#random.shuffle(
      (["drop", "restore", "recover"] as const).filter(
        (each) => scene.has(each) && !scene.actions.some(({ ingredient }) => ingredient === each),
      ),
    );
    await this.#repeat(async () => {
      const next = line.shift();
      if (next === undefined) return;
      await this.#do(next, actions[next]);
      if (next !== "recover") line.push(next);
    });
  }

  /** A creation loses nothing, so the recovery may come in the middle of it. */
  async #createFirst(): Promise<void> {
    const isCutShort = this.#scene.has("recover") && this.#isUpgraded && this.#random.chance(0.5);
    await Promise.all([
      this.#do("create", () => this.#create("b")),
      isCutShort &&
        sleep(this.#random.between(0, 1000)).then(() => this.#do("recover", () => this.#recover())),
    ]);
  }

  async #do<T>(name: string, action: () => Promise<T>): Promise<T> {
    // A recovery ends the cluster that a node is about to join.
    if (name === "recover") while (this.busy.has("rejoin") || this.busy.has("join")) await sleep(RETRY_MS);
    this.busy.add(name);
    const result = await action();
    this.busy.delete(name);
    return result;
  }

  async #repeat(action: () => Promise<void>): Promise<void> {
    const scene = this.#scene;
    for (await this.#rest(); scene.now < scene.faultsFrom + scene.options.duration; await this.#rest())
      await action();
  }

  /** Often ends just before or after a strike, since most actions are over in a moment. */
  #rest(): Promise<void> {
    const aimed = this.#faults.untilNext + this.#random.between(-40, 60);
    const isAimed = this.#random.chance(0.6) && aimed > 0 && aimed < MAX_REST_MS;
    return sleep(isAimed ? aimed : this.#random.between(0, MAX_REST_MS));
  }

  async #create(name: string): Promise<void> {
    const from = this.#scene.now;
    await demandNoStrays(this.#scene, name);
    if (this.#random.chance(AIMED_SHARE))
      this.#faults.aim("catalog-lag", this.#random.integer(0, this.#scene.cluster.hosts.length - 1));
    await this.#ensure(name);
    this.#scene.done("create", [name], from);
  }

  async #ensure(name: string): Promise<void> {
    await this.#insist({ type: "keyspace-create", spec: this.#scene.specOf(name) }, "exists");
    this.#endAbsence(name);
  }

  #endAbsence(name: string): void {
    const { absences, now } = this.#scene;
    for (const absence of absences)
      if (absence.keyspace === name) absence.until = Math.min(absence.until, now);
  }

  #beginReset(keyspace: string, cause: Reset["cause"], keepsBefore: Millis): Reset {
    const period = { keyspace, from: this.#scene.now, until: Infinity };
    const reset = { ...period, cause, keepsBefore };
    this.#scene.absences.push(period);
    this.#scene.resets.push(reset);
    return reset;
  }

  async #drop(reset: Reset): Promise<void> {
    await this.#insist({ type: "keyspace-drop", name: reset.keyspace }, "unknown-keyspace");
    this.#scene.done("drop", [reset.keyspace], reset.from);
    // Replicas that are cut off may serve until their nodes hear of the drop.
    void this.#untilAllKnow().then(() => (reset.until = this.#scene.now));
  }

  async #dropForAWhile(name: string): Promise<void> {
    if (this.#random.chance(AIMED_SHARE)) await this.#cutOffCoordinator();
    await this.#drop(this.#beginReset(name, "drop", 0));
    await this.#rest();
    await this.#create(name);
  }

  /** Leaves the next transaction committed and unfinished, if one comes soon. */
  async #cutOffCoordinator(): Promise<void> {
    const scene = this.#scene;
    const deadline = scene.now + MAX_REST_MS / 2;
    scene.onCommitted = (coordinator) => {
      scene.onCommitted = null;
      this.#faults.aim(
        "isolate",
        scene.cluster.hosts.findIndex(({ node }) => node === coordinator),
      );
    };
    await until(() => scene.onCommitted === null || scene.now > deadline);
    scene.onCommitted = null;
  }

  async #rollBack(name: string): Promise<void> {
    const scene = this.#scene;
    const from = scene.now;
    const { keys, restore } = await scene.withTool(() => this.#backUp(name));
    await this.#rest();
    const reset = this.#beginReset(name, "restore", from);
    const replaces = keys > 0 && this.#random.chance(0.5);
    if (!replaces) {
      await this.#drop(reset);
      await demandNoStrays(scene, name);
    }
    await scene.withTool(() => restore(name, replaces));
    if (replaces) reset.until = scene.now;
    this.#endAbsence(name);
    scene.done("restore", [name], from);
  }

  /** A database cannot be dropped, so it is restored as another one. */
  async #copyDatabase(team: Team): Promise<void> {
    const scene = this.#scene;
    const from = scene.now;
    const copy = ++this.#lastDatabase;
    if (copy >= DATABASES) return;
    await auditDatabase(team, async (key) => {
      await scene.withTool(async () => (await this.#backUp(DATABASE)).restore(keyspaceOfDatabase(copy)));
      scene.done("restore", [DATABASE], from);
      await this.#untilAllKnow();
      return readIds(scene, key, copy);
    });
  }

  #reshard(): Promise<void> {
    const name = this.#random.pick([...KEYSPACES, ...KEYSPACES, "default"]);
    const shards = this.#random.integer(1, MAX_SHARDS);
    return this.#change("reshard", name, "shards", () =>
      this.#ask({ type: "keyspace-alter", name, limits: {}, shards }),
    );
  }

  /** Every shard counts as large here, so the cluster soon splits the keyspaces whose data it can divide. */
  async #allowSplits(): Promise<void> {
    const allow = async (name: string): Promise<void> => {
      await this.#ask({ type: "keyspace-alter", name, limits: {}, shards: "auto" });
      await sleep(MAX_REST_MS);
    };
    await Promise.all(KEYSPACES.map((name) => this.#change("split", name, "shards", () => allow(name))));
  }

  #migrate(): Promise<void> {
    const name = this.#random.pick(this.#scene.keyspaces);
    const to = checkedChoice({ replication: this.#random.pick(PROTOCOLS) });
    return this.#change("migrate", name, "replication", () =>
      this.#ask({ type: "migration-start", name, to }),
    );
  }

  /** Tries once, since other actions are often in the way, and counts the change only if it comes about. */
  async #change(
    action: "reshard" | "migrate" | "split",
    name: string,
    field: "shards" | "replication",
    cause: () => Promise<unknown>,
  ): Promise<void> {
    const scene = this.#scene;
    const from = scene.now;
    const before = await this.#look(name);
    await cause();
    let after = await this.#look(name);
    for (; after?.resharding !== undefined || isUnderWay(after?.migration); after = await this.#look(name))
      await sleep(RETRY_MS);
    if (before === undefined || after === undefined) return;
    if (after.shardList[0]!.group === before.shardList[0]!.group && after[field] !== before[field])
      scene.done(action, [name], from, `from ${before[field]} to ${after[field]}`);
  }

  async #look(name: string): Promise<KeyspaceInfo | undefined> {
    return (await this.#bestInformed()).node!.keyspaces().find((each) => each.name === name);
  }

  async #upgrade(): Promise<void> {
    const scene = this.#scene;
    const { hosts } = scene.cluster;
    const from = scene.now;
    const restartWith = async (version: number, host: SimulatedHost): Promise<void> => {
      await until(() => !this.#faults.nemesis.isFaulty(host));
      host.peerVersion = version;
      host.crash("process");
      host.start();
      await until(() => host.node?.ready === true || !hosts.includes(host));
    };
    const isFinalAt = ({ node }: SimulatedHost): boolean => node?.clusterVersion === PEER_VERSION;
    while (!(await this.#ask({ type: "upgrade-hold" })).ok) await sleep(RETRY_MS);
    for (const host of hosts) await restartWith(PEER_VERSION, host);
    // The first node goes back, and forward again.
    for (const version of [OLDEST_PEER_VERSION, PEER_VERSION]) await restartWith(version, hosts[0]!);
    if (hosts.some(isFinalAt))
      throw new Error("a node has the new cluster version while the upgrade is held");
    while (!(await this.#ask({ type: "upgrade-finish" })).ok) await sleep(RETRY_MS);
    await until(() => hosts.every(isFinalAt));
    this.#isUpgraded = true;
    scene.done("upgrade", scene.keyspaces, from);
  }

  async #joinOnce(): Promise<void> {
    await until(() => this.#isUpgraded);
    await this.#rest();
    while (this.busy.has("recover") || this.busy.has("rejoin")) await sleep(RETRY_MS);
    await this.#do("join", () => this.#joinAndDie());
  }

  /** They return because they may have got a majority of some shard in their short lives. */
  async #joinAndDie(): Promise<void> {
    const scene = this.#scene;
    const from = scene.now;
    const newcomers = Array.from({ length: this.#random.pick([1, 2, 2]) }, () => scene.cluster.addHost());
    await Promise.all(
      newcomers.map(async (host) => {
        host.start();
        await until(() => catalogOf(host) !== undefined);
        await sleep(this.#random.pick([0, this.#random.between(0, MAX_LIFE_MS)]));
        host.crash("process");
      }),
    );
    await sleep(this.#random.between(MAX_REST_MS, 3 * MAX_REST_MS));
    for (const host of newcomers) host.start();
    await until(() => newcomers.every(({ node }) => node?.ready === true));
    scene.done("join", scene.keyspaces, from, `of ${newcomers.map(({ name }) => name).join(" ")}`);
  }

  /** Tries until the cluster can spare a node, or the faults are over. */
  async #rejoinOnce(): Promise<void> {
    const scene = this.#scene;
    await until(() => this.#isUpgraded);
    for (; scene.now < scene.faultsFrom + scene.options.duration; await sleep(RETRY_MS))
      if (!this.busy.has("recover") && (await this.#do("rejoin", () => this.#rejoin()))) return;
  }

  /** A node must return under its name with a new id, in place of the old one, and get its replicas back. */
  async #rejoin(): Promise<boolean> {
    const scene = this.#scene;
    const from = scene.now;
    const { hosts } = scene.cluster;
    const host = this.#random.pick(hosts);
    const way = this.#random.pick(["wipe", "state-damage", "remove", "remove"] as const);
    const old = host.node?.status().id;
    const isMember = async (): Promise<boolean> => (await this.#catalog()).nodes.some(({ id }) => id === old);
    if (way !== "remove") {
      if (!this.#faults.strike(way, hosts.indexOf(host), this.#random.between(0, MAX_REST_MS))) return false;
    } else {
      if (!this.#faults.nemesis.admitDiskLoss()) return false;
      const isStaying = async (): Promise<boolean> =>
        (await this.#catalog()).nodes.some(({ id, leaving }) => id === old && !leaving);
      for (; await isStaying(); await sleep(RETRY_MS))
        await this.#ask({ type: "node-remove", node: host.name });
      while (await isMember()) await sleep(RETRY_MS);
      await this.#rest();
      await until(() => !this.#faults.nemesis.isFaulty(host));
      host.crash("process");
      host.start();
    }
    await until(() => host.node?.ready === true && host.node.status().id !== old);
    while (await isMember()) await sleep(RETRY_MS);
    await this.#untilRedundant();
    scene.done("rejoin", scene.keyspaces, from, `of ${host.name} after ${way}`);
    return true;
  }

  /**
   * With all disks but one, nothing may be lost. A single disk has at least what was written before the faults,
   * unless the report says otherwise. It is not used after a restore, whose leap of tokens it may have missed.
   */
  async #recover(): Promise<void> {
    const scene = this.#scene;
    const { nemesis } = this.#faults;
    const from = scene.now;
    const hosts = this.#random.shuffle(scene.cluster.hosts);
    const mayBeDamaged = nemesis.lostDisks > 0;
    const isAlone =
      this.#random.chance(0.5) && !mayBeDamaged && !scene.resets.some(({ cause }) => cause === "restore");
    const left = isAlone
      ? [hosts.find(({ isCatalogLagging }) => isCatalogLagging) ?? hosts[0]!]
      : hosts.slice(mayBeDamaged ? 0 : 1);
    const resets = (isAlone ? scene.keyspaces : []).map((name) =>
      this.#beginReset(name, "recover", scene.faultsFrom - SPREAD_MS),
    );
    nemesis.heal();
    const { problems, shards } = await recoverFrom(scene, left, mayBeDamaged);
    const losses = problems.filter(({ severity }) => severity === "critical");
    if (!isAlone && losses.length > 0)
      throw new Error(`A majority of disks has losses: ${JSON.stringify(losses)}`);
    for (const reset of resets) {
      reset.until = from;
      const holders = reset.keyspace === "b" ? ["b", "default"] : [reset.keyspace];
      const lacksShard = shards.some((shard) => shard.left === 0 && holders.includes(shard.keyspace));
      if (losses.some(({ code }) => (code.startsWith("shard-") ? lacksShard : code !== "transaction-torn")))
        reset.keepsBefore = 0;
      if (reset.keyspace === "default") this.#endAbsence(reset.keyspace);
      else await this.#ensure(reset.keyspace);
    }
    const names = left.map(({ name }) => name).join(" ");
    scene.done(
      "recover",
      scene.keyspaces,
      from,
      `from ${names} (${problems.map(({ code }) => code).join(", ")})`,
    );
    // The loss of a disk must not take the only copy.
    await this.#untilRedundant();
    this.#faults.start();
  }

  async #untilRedundant(): Promise<void> {
    const wanted = Math.min(3, this.#scene.cluster.hosts.length);
    const isRedundant = ({ groups }: Catalog): boolean =>
      groups.every(({ replicas, settled }) => replicas.length >= wanted && sameNodes(replicas, settled));
    while (!isRedundant(await this.#catalog())) await sleep(RETRY_MS);
  }

  async #catalog(): Promise<Catalog> {
    return catalogOf(await this.#bestInformed())!;
  }

  /** A running machine with the newest catalog. */
  async #bestInformed(): Promise<SimulatedHost> {
    const { hosts } = this.#scene.cluster;
    for (; ; await sleep(RETRY_MS)) {
      this.#version = Math.max(this.#version, ...hosts.map(versionAt));
      const best = hosts.find((host) => versionAt(host) === this.#version);
      if (best !== undefined) return best;
    }
  }

  async #untilAllKnow(): Promise<void> {
    const version = versionAt(await this.#bestInformed());
    await until(() => this.#scene.cluster.hosts.every((host) => versionAt(host) >= version));
  }

  #ask(request: AdminRequest): Promise<AdminResult> {
    return askAnyNode<AdminResult>(this.#scene.cluster, (node, done) => node.admin(request, done)).catch(
      ({ code, message }: KvorumError) => ({ ok: false, code, message }),
    );
  }

  /** Repeats the request until it succeeds, or the error `done` shows that an earlier attempt has. */
  async #insist(request: AdminRequest, done: ErrorCode): Promise<void> {
    for (; ; await sleep(RETRY_MS)) {
      const result = await this.#ask(request);
      if (result.ok || result.code === done) return;
      const code = result.code as ErrorCode;
      if (ERRORS[code].definite && !mayPass(code) && !PASSING.includes(code))
        throw new KvorumError(code, result.message);
    }
  }
}

/**
 * Checks that typed clients write nothing into `default` while their keyspace does not exist.
 *
 * Asks each shard once, so that faults do not hold up the operator. Throws for a stray key.
 */
async function demandNoStrays({ cluster }: SwarmContext, name: string): Promise<void> {
  const shards = cluster.hosts.flatMap(({ node }) => node?.shards() ?? []);
  const groups = new Set(
    shards.flatMap(({ keyspace, group }) => (keyspace === DEFAULT_KEYSPACE ? group : [])),
  );
  const scan = internalCallOf(".scan", ["", "1000", `${name}:*`, ""]);
  const pages = await Promise.allSettled(
    [...groups].map((group) =>
      askAnyNode<Reply>(cluster, (node, done) => node.backup?.ask(group, scan, done)),
    ),
  );
  const strays = pages
    .flatMap((page) =>
      page.status === "fulfilled" && Array.isArray(page.value) ? (page.value[1] as Uint8Array[]) : [],
    )
    .map((key) => binaryString(key))
    .filter((key) => !key.startsWith(RAW));
  if (strays.length > 0) throw new Error(`After the drop of ${name}, default has got ${strays.join(", ")}`);
}
