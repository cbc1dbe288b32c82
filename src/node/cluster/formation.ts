/**
 * Gives a node its identity, by founding a cluster with others or by joining one. Once written, an identity
 * never changes; a directory without one has never taken part in anything.
 *
 * Founding. All nodes are started with the same `initial` list, in any order. The first of its names is the
 * founder. Once **every** other node has answered that it is empty too, the founder persists the cluster id,
 * all node ids, and the data directory (instance) that each id belongs to; then it hands out the ids. It can
 * do so again after a crash, as can nodes that have theirs; an id is never given to two directories. No node
 * founds a cluster while another is unreachable or has a different list, so one list cannot yield two
 * clusters. A founder that is alone on its list may have founded a cluster, since joined by others, before
 * losing its directory. Those nodes keep dialing it, so it listens briefly before founding, and rejoins them
 * if they know it; lifecycle/claims.ts handles those that call later. A node whose cluster is named founds none,
 * and `safeguards.ts` admits no others until a lone founder has that name.
 *
 * Joining. Every other node asks a member, and the system group decides. A node that lost its directory also
 * joins this way: its old id had voted and acknowledged, so it gets a new id, which replaces the old one
 * shard by shard. So does a node whose directory is damaged (`healing.ts`); it never founds a cluster.
 */
import { jsonOrNull } from "../../core/caught.ts";
import { type NodeId, nodeId } from "../../core/ids.ts";
import type { Address, PeerIdentity } from "../../core/world.ts";
import { UPGRADE_STEP } from "../../io/transport/handshake.ts";
import { joiningAddresses } from "../catalog/hold.ts";
import type { CatalogNode, NodeAddresses } from "../catalog/state.ts";
import { askEach } from "../network/peers/questions.ts";
import type { InitialMember } from "../options.ts";
import type { MemberReport } from "../replicas/rollback/marks.ts";
import type { Holdings, HoldingsHeard } from "./holdings.ts";
import { type Identity, type EstablishedIdentity, isEstablished, randomId } from "./identity.ts";
import { withJoinAdvice } from "./join-advice.ts";
import {
  isOnMachine,
  MissingStep,
  missingTls,
  outdatedClusterId,
  type Safeguards,
  spansMachines,
} from "./safeguards.ts";
import type { StartupContext } from "./startup-context.ts";

export interface FenceCall {
  /** An order, a notice, or the notice of a cluster that has taken over an address. */
  readonly type: "fence" | "recovered" | "displaced";
  readonly cluster: string;
  readonly successor: string;
}

/** Deals with the nodes of a cluster that `kvorum recover` has replaced (lifecycle/fencing.ts). */
export interface FenceHandler {
  onSought(cluster: string, by: Address): void;
  onCall(call: FenceCall): Uint8Array;
}

export interface FormationOptions {
  readonly name: string;
  readonly addresses: NodeAddresses;
  /** Empty when joining. */
  readonly initial: readonly InitialMember[];
  readonly join: readonly Address[];
  readonly clusterId?: string | undefined;
  readonly safeguards?: Safeguards | undefined;
  readonly endsIfRefused?: boolean | undefined;
  readonly holdUpgrade?: boolean;
  readonly hasEphemeralPort?: boolean;
}

type Call =
  | { readonly type: "probe" }
  | { readonly type: "members"; readonly from?: { readonly cluster: string; readonly peer: Address } }
  | FenceCall
  /**
   * Asks what the receiver holds of the sender's shards. `node` is null if the sender only knows its name.
   */
  | { readonly type: "holdings"; readonly name: string; readonly node: number | null }
  | { readonly type: "assign"; readonly name: string; readonly instance: string }
  | {
      readonly type: "join";
      readonly name: string;
      readonly instance: string;
      readonly addresses: NodeAddresses;
    };

type ProbeAnswer = {
  readonly name: string;
  readonly instance: string;
  readonly formed: boolean;
  readonly addresses: NodeAddresses;
  /** The names of its list. */
  readonly initial: readonly string[];
};

type Membership = {
  readonly ok: true;
  readonly cluster: string;
  readonly node: number;
  readonly members: readonly CatalogNode[];
  readonly founding: boolean;
};

/** The members according to the responder's catalog. */
export interface KnownMembers {
  readonly cluster: string;
  /** The version of that catalog; higher is newer. */
  readonly version: number;
  readonly members: readonly CatalogNode[];
  readonly report: MemberReport;
  readonly hasUsers?: boolean;
  /** The clusters that a recovery with a fence has replaced by this one. */
  readonly replaces?: readonly string[];
  /** As `Formation.callers`. */
  readonly callers?: readonly Address[];
}

type Refused = {
  readonly ok: false;
  readonly reason: string;
  /** Only a change of options helps. */
  readonly missing?: { readonly problem: string; readonly hint: string };
  /** The cluster does not know that directory any more. */
  readonly expelled?: boolean;
  /** With `expelled`: as `Catalog.removed`. */
  readonly removed?: readonly string[];
};

export const refusalFor = ({ text: reason, message: problem, hint }: MissingStep): Refused => ({
  ok: false,
  reason,
  missing: { problem, hint },
});

export type TellHoldings = (
  name: string,
  node: NodeId | null,
  answer: (result: Holdings | Refused) => void,
) => void;

export type JoinDecision = (
  request: { readonly name: string; readonly instance: string; readonly addresses: NodeAddresses },
  answer: (result: Membership | Refused) => void,
) => void;

/** The responder belongs to a cluster that was not founded with the asking directory. */
const MUST_JOIN = "must join";
/** A member that has just told its members is silent about a join while it waits for the system group. */
const UNDECIDED: Refused = {
  ok: false,
  reason:
    "it runs, but no majority of the cluster has agreed. `kvorum status` says which members to bring back",
};
/** Longer than a member waits between two attempts to reach another. */
const LISTEN_MS = 1500;
const ASK_INTERVAL_MS = 200;
const ASK_TIMEOUT_MS = 2000;
/**
 * The other members are asked only when the founder has not founded anything, or not answered, for this long.
 */
const FOUNDER_TIMEOUT_MS = 5000;

const MAX_CALLERS = 64;

export class Formation {
  /** Where the members are that have asked for the member list, here or elsewhere. The latest come first. */
  callers: readonly Address[] = [];
  /** Set by the node once it can answer these calls; until then, callers hear that it is not ready. */
  decideJoin: JoinDecision | null = null;
  tellMembers: (() => KnownMembers) | null = null;
  tellHoldings: TellHoldings | null = null;
  readonly #context: StartupContext;
  readonly #fencing: FenceHandler;
  readonly #options: FormationOptions;
  readonly #done: (identity: EstablishedIdentity) => void;
  #identity: Identity;
  /** Why an address did not answer last, by its text. */
  /** The member whose answer to a join is shown as the reason for waiting. */
  #refusedBy: string | null = null;
  readonly #failures = new Map<string, string>();
  #founderIdleSince: number | null = null;
  readonly #startedAt: number;
  /** The member that another node expects at this address, and that node's address. */
  #sought: { readonly member: PeerIdentity; readonly by: Address } | null = null;
  /** Clusters that expect a different node at this address. */
  readonly #foreignClusters = new Set<string>();
  #closed = false;

  constructor(
    context: StartupContext,
    fencing: FenceHandler,
    options: FormationOptions,
    done: (identity: EstablishedIdentity) => void,
  ) {
    this.#context = context;
    this.#fencing = fencing;
    this.#startedAt = context.clock.now();
    this.#options = options;
    this.#identity = context.identity();
    this.#done = done;
  }

  /** Also called again with a new identity; the node then answers no questions until it is ready again. */
  start(identity: Identity): void {
    this.#identity = identity;
    this.decideJoin = null;
    this.tellMembers = null;
    this.tellHoldings = null;
    if (isEstablished(identity)) this.#context.clock.defer(() => this.#done(identity));
    else this.#attempt();
  }

  close(): void {
    this.#closed = true;
  }

  /**
   * Asks all members what they have of the shards that this node has replicas of. `known`: where some of them
   * are.
   */
  askHoldings(known: readonly Address[], heard: (heard: HoldingsHeard) => void): void {
    askEach<Address, KnownMembers | Refused>(
      known,
      (address, answer) => this.#call(address, { type: "members" }, answer),
      (answers) => {
        const told = [...answers.values()].flatMap((answer) => ("members" in answer ? answer.members : []));
        const members = told.filter(({ name }) => name !== this.#identity.name).map(({ peer }) => peer);
        this.#askHoldings(distinct([...known, ...members]), heard);
      },
    );
  }

  #askHoldings(addresses: readonly Address[], heard: (heard: HoldingsHeard) => void): void {
    const { name, node, instance } = this.#identity;
    askEach<Address, Holdings | Refused>(
      addresses,
      (address, answer) => this.#call(address, { type: "holdings", name, node }, answer),
      (told) => {
        const answers: Holdings[] = [];
        const silent: string[] = [];
        let expelled: string | null = null;
        for (const address of addresses) {
          const answer = told.get(address);
          if (answer?.ok === true) answers.push(answer);
          else silent.push(`${text(address)}: ${answer?.reason ?? "no answer"}`);
          if (answer?.ok === false && answer.expelled === true) expelled = answer.reason;
        }
        const isRemovalRecorded = [...told.values()].some(
          (each) => !each.ok && each.removed?.includes(instance),
        );
        heard({ answers, silent, expelled, isRemovalRecorded });
      },
    );
  }

  /**
   * Asks the nodes at these addresses for the member list. Needed by a node that was down while others
   * joined: it rejects connections from unknown nodes, so if one of those leads, it cannot learn of them from
   * the log.
   */
  askMembers(
    addresses: readonly Address[],
    heard: (known: KnownMembers, from: Address) => void,
    done: () => void = () => undefined,
  ): void {
    const { cluster } = this.#identity;
    const sender = cluster === null ? {} : { from: { cluster, peer: this.#options.addresses.peer } };
    const ask = (address: Address, ended: (nothing: null) => void): void =>
      this.#call<KnownMembers | Refused>(address, { type: "members", ...sender }, (answer) => {
        if (answer !== null && "members" in answer && Array.isArray(answer.members)) {
          if (answer.hasUsers === true && answer.cluster === this.#identity.cluster)
            this.#context.onUsersReported();
          if (answer.cluster === cluster) this.#noteCallers(answer.callers ?? []);
          heard(answer, address);
        }
        ended(null);
      });
    askEach(addresses, ask, done);
  }

  #noteCallers(addresses: readonly Address[]): void {
    this.callers = distinct([...addresses, ...this.callers]).slice(0, MAX_CALLERS);
  }

  /** Another node expects a member of its cluster here: perhaps this node, before it lost its directory. */
  onSought(member: PeerIdentity, by: Address): void {
    if (isEstablished(this.#identity)) this.#fencing.onSought(member.cluster, by);
    else if (!this.#foreignClusters.has(member.cluster)) this.#sought = { member, by };
  }

  onCall(bytes: Uint8Array, answer: (response: Uint8Array) => void): void {
    const respond = (body: ProbeAnswer | Membership | KnownMembers | Holdings | Refused): void =>
      answer(encode(body));
    const call = decodeCall(bytes);
    if (call === null) {
      respond({ ok: false, reason: "malformed call" });
      return;
    }
    const identity = this.#identity;
    const notReady: Refused = { ok: false, reason: `${identity.name} is not ready itself` };
    switch (call.type) {
      case "probe":
        respond({
          name: identity.name,
          instance: identity.instance,
          // An unreadable directory belonged to a cluster, and a damaged one rejoins it, so no other cluster
          // may be founded meanwhile.
          formed:
            isEstablished(identity) || identity.unreadable !== undefined || identity.damaged !== undefined,
          addresses: this.#options.addresses,
          initial: namesOf(this.#options.initial),
        });
        return;
      case "members": {
        if (call.from?.cluster === identity.cluster) this.#noteCallers([call.from.peer]);
        const hasUsers = identity.hasUsers === true || this.#context.catalog().users.length > 0;
        const { predecessors = [] } = this.#context.catalog();
        const replaces = predecessors.flatMap(({ cluster, fence }) => (fence === true ? cluster : []));
        const more = { hasUsers, callers: this.callers, ...(replaces.length > 0 && { replaces }) };
        respond(this.tellMembers === null ? notReady : { ...this.tellMembers(), ...more });
        return;
      }
      case "holdings": {
        const node = call.node === null ? null : nodeId(call.node);
        if (this.tellHoldings === null) respond(notReady);
        else this.tellHoldings(call.name, node, respond);
        return;
      }
      case "fence":
      case "recovered":
      case "displaced":
        answer(this.#fencing.onCall(call));
        return;
      case "assign":
        respond(this.#assign(call.name, call.instance));
        return;
      case "join":
        if (this.decideJoin === null) respond(notReady);
        else this.decideJoin(call, respond);
        return;
    }
  }

  /** Hands out the id that the founder recorded for this directory, and only to this directory. */
  #assign(name: string, instance: string): Membership | Refused {
    const identity = this.#identity;
    if (!isEstablished(identity)) return { ok: false, reason: "not formed" };
    const member = identity.founding
      ? identity.members.find((candidate) => candidate.name === name && candidate.instance === instance)
      : undefined;
    if (member === undefined) return { ok: false, reason: MUST_JOIN };
    return {
      ok: true,
      cluster: identity.cluster,
      node: member.id,
      members: identity.members,
      founding: true,
    };
  }

  // Asking --------------------------------------------------------------------------------------------------

  #attempt(): void {
    if (this.#closed) return;
    const { initial, join, name, clusterId } = this.#options;
    const again = (): void => {
      this.#context.clock.setTimer(ASK_INTERVAL_MS, () => this.#attempt());
    };
    const first = namesOf(initial)[0];
    const founder = initial.find((member) => member.name === first);
    if (clusterId !== undefined) this.#tryNamed(clusterId, again);
    else if (this.#identity.damaged !== undefined)
      this.#tryJoin(othersOf(this.#identity, this.#options), again);
    else if (founder === undefined) this.#tryJoin(join, again);
    else if (founder.name === name) this.#tryFound(again);
    else this.#tryAssign(founder, again);
  }

  /** Enters that cluster through any of its members that is known, or has called. */
  #tryNamed(clusterId: string, again: () => void): void {
    const known = [
      ...othersOf(this.#identity, this.#options),
      ...(this.#sought === null ? [] : [this.#sought.by]),
    ];
    const members: Address[] = [];
    let successor: string | undefined;
    let stranger = "";
    const hear = ({ cluster, replaces = [] }: KnownMembers, address: Address): void => {
      if (cluster.startsWith(clusterId)) members.push(address);
      else if (replaces.some((old) => old.startsWith(clusterId))) successor = cluster;
      else stranger = `: ${text(address)} is in cluster ${cluster}`;
    };
    this.askMembers(distinct(known), hear, () => {
      if (successor !== undefined) return this.#context.onFatal(outdatedClusterId(clusterId, successor));
      if (members.length > 0) return this.#tryEnter(members, again);
      const problem = known.map((address) => this.#lastingProblem(address)).find(Boolean) ?? stranger;
      this.#context.waitingFor(
        `a member of cluster ${clusterId}, which the option clusterId names${problem}. ` +
          "If all its nodes have lost their data, remove the option to found a new cluster, and restore a backup",
      );
      again();
    });
  }

  /**
   * The founder asks all nodes. If one belongs to a cluster, enter it; if all are empty, found one; else
   * wait.
   */
  #tryFound(again: () => void): void {
    const others = this.#options.initial.filter((member) => member.name !== this.#options.name);
    if (this.#sought !== null) {
      this.#tryReturn(this.#sought, again);
      return;
    }
    const mayBeSought = others.length === 0 && this.#options.hasEphemeralPort !== true;
    if (mayBeSought && this.#context.clock.now() - this.#startedAt < LISTEN_MS) {
      this.#context.waitingFor("members of a cluster that may be looking for this node");
      again();
      return;
    }
    const ask = (member: InitialMember, heard: (answer: ProbeAnswer | null) => void): void =>
      this.#call<ProbeAnswer>(member.peer, { type: "probe" }, (answer) => {
        const isAnother = answer !== null && answer.name !== member.name;
        if (isAnother) {
          this.#context.logger.warn(
            { expected: member.name, found: answer.name, address: text(member.peer) },
            "another node answers at a member's address: check the initial list",
          );
        }
        heard(isAnother ? null : answer);
      });
    askEach(others, ask, (answers) => this.#foundOrEnter(others, answers, again));
  }

  #foundOrEnter(
    others: readonly InitialMember[],
    answers: ReadonlyMap<InitialMember, ProbeAnswer>,
    again: () => void,
  ): void {
    const formed = others.filter((member) => answers.get(member)?.formed === true);
    const silent = others.filter((member) => !answers.has(member));
    const names = namesOf(this.#options.initial).join(", ");
    const differing = [...answers.values()].find(
      ({ initial }) => initial.length > 0 && initial.join(", ") !== names,
    );
    if (formed.length > 0) {
      this.#tryEnter(
        formed.map((member) => member.peer),
        again,
      );
    } else if (silent.length > 0) {
      const missing = silent.map(({ name, peer }) => `${name} (${text(peer)}${this.#lastingProblem(peer)})`);
      this.#context.waitingFor(`${missing.join(", ")} to answer, to found the cluster together`);
      again();
    } else if (differing !== undefined) {
      this.#context.waitingFor(
        `the same list of founders everywhere: ${differing.name} has ${differing.initial.join(", ")}, and this node has ${names}`,
      );
      again();
    } else {
      this.#found([...answers.values()]);
    }
  }

  #tryReturn({ member, by }: { member: PeerIdentity; by: Address }, again: () => void): void {
    this.#call<KnownMembers | Refused>(by, { type: "members" }, (answer) => {
      if (answer === null || !("members" in answer)) {
        this.#context.waitingFor(
          `${text(by)}, which looks here for a member of its cluster, to say for whom${this.#lastingProblem(by)}`,
        );
        again();
      } else if (answer.members.some(({ id, name }) => id === member.node && name === this.#options.name)) {
        this.#tryJoin([by], again);
      } else {
        this.#foreignClusters.add(member.cluster);
        this.#sought = null;
        again();
      }
    });
  }

  #found(others: readonly ProbeAnswer[]): void {
    const { initial, name, addresses } = this.#options;
    const members = initial.map((member, i): CatalogNode => {
      const answer =
        member.name === name
          ? { addresses, instance: this.#identity.instance }
          : others.find((candidate) => candidate.name === member.name)!;
      return {
        ...answer.addresses,
        id: nodeId(i + 1),
        name: member.name,
        instance: answer.instance,
        leaving: false,
      };
    });
    const cluster = randomId(this.#context.random);
    const node = members.find((member) => member.name === name)!.id;
    this.#establish({ ...this.#identity, cluster, node, members, founding: true });
  }

  #tryAssign(founder: InitialMember, again: () => void): void {
    const { name, instance } = this.#identity;
    const waitForFounder = (): void => {
      this.#context.waitingFor(
        `${founder.name} (${text(founder.peer)}${this.#lastingProblem(founder.peer)}) to found the cluster`,
      );
      again();
    };
    this.#call<Membership | Refused>(founder.peer, { type: "assign", name, instance }, (answer) => {
      if (answer?.ok === true) {
        this.#adopt(answer);
        return;
      }
      const now = this.#context.clock.now();
      this.#founderIdleSince ??= now;
      if (answer?.reason === MUST_JOIN || now - this.#founderIdleSince > FOUNDER_TIMEOUT_MS) {
        const members = this.#options.initial.filter((member) => member.name !== name);
        this.#tryEnter(
          members.map((member) => member.peer),
          again,
          waitForFounder,
        );
      } else waitForFounder();
    });
  }

  /**
   * Asks the members for the id that the founder recorded for this directory: the founder may have stopped
   * before handing it out. If there is none, joins.
   */
  #tryEnter(members: readonly Address[], again: () => void, noneBelongs = again): void {
    const { name, instance } = this.#identity;
    const belonging: Address[] = [];
    let open = members.length;
    let entered = false;
    for (const member of members) {
      this.#call<Membership | Refused>(member, { type: "assign", name, instance }, (answer) => {
        open--;
        if (entered) return;
        entered = answer?.ok === true;
        if (answer?.ok === true) this.#adopt(answer);
        else if (answer?.reason === MUST_JOIN) belonging.push(member);
        if (entered || open > 0) return;
        if (belonging.length > 0) this.#tryJoin(belonging, again);
        else noneBelongs();
      });
    }
  }

  #tryJoin(targets: readonly Address[], again: () => void): void {
    const [target, ...rest] = targets;
    if (target === undefined) {
      again();
      return;
    }
    const { name, instance } = this.#identity;
    const { safeguards, endsIfRefused } = this.#options;
    const tryNext = (answer: Refused | null): void => {
      if (answer?.missing !== undefined && endsIfRefused === true)
        return this.#context.onFatal(new MissingStep(answer.missing.problem, answer.missing.hint));
      // A member's answer says more than the silence of another.
      if (answer !== null) this.#refusedBy = text(target);
      else if (this.#refusedBy === text(target)) this.#refusedBy = null;
      // A release that is too old needs the operator, whatever the other members say.
      const tooOld = [...this.#failures].find(([, failure]) => failure.includes(UPGRADE_STEP));
      if (tooOld !== undefined) this.#context.waitingFor(`${tooOld[0]} to let this node join: ${tooOld[1]}`);
      else if (answer !== null || this.#refusedBy === null)
        this.#context.waitingFor(
          `${text(target)} to let this node join: ${answer?.reason ?? withJoinAdvice(this.#failures.get(text(target)) ?? "no answer")}`,
        );
      this.#tryJoin(rest, again);
    };
    this.#call<KnownMembers | Refused>(target, { type: "members" }, (known) => {
      if (known === null || !("members" in known)) return tryNext(known);
      // The member may be `insecure`, or of an older release. This node would stop as soon as it had joined.
      if (
        known.hasUsers === true &&
        safeguards?.lacksTls === true &&
        spansMachines(safeguards, known.members)
      )
        return tryNext(refusalFor(missingTls()));
      const addresses = joiningAddresses({ nodes: known.members }, instance, this.#options);
      this.#call<Membership | Refused>(target, { type: "join", name, instance, addresses }, (answer) =>
        answer?.ok === true ? this.#adopt(answer, addresses) : tryNext(answer ?? UNDECIDED),
      );
    });
  }

  #adopt(membership: Membership, addresses?: NodeAddresses): void {
    this.#establish(
      {
        ...this.#identity,
        cluster: membership.cluster,
        node: nodeId(membership.node),
        members: membership.members,
        founding: membership.founding,
      },
      addresses,
    );
  }

  #establish(given: EstablishedIdentity, { peerVersion }: NodeAddresses = this.#options.addresses): void {
    if (this.#closed) return;
    // A new directory commits at once to the version that the others got with its addresses.
    const identity = peerVersion === undefined ? given : { ...given, peerVersion };
    this.#context.save(identity, () => {
      if (this.#closed) return;
      this.#identity = identity;
      this.#context.logger.info(
        { cluster: identity.cluster, node: identity.node },
        "the data directory belongs to a cluster",
      );
      this.#done(identity);
    });
  }

  #call<T>(to: Address, call: Call, done: (answer: T | null) => void): void {
    this.#context.transport.call(to, encode(call), ASK_TIMEOUT_MS, (error, response) => {
      if (this.#closed) return;
      if (error === null) this.#failures.delete(text(to));
      else this.#failures.set(text(to), error.message.replace(`${text(to)}: `, ""));
      done(error !== null || response === undefined ? null : (parse(response) as T | null));
    });
  }

  /** Only failures of TLS and of versions are shown: unlike a node that has not started yet, they need the operator. */
  #lastingProblem(address: Address): string {
    const failure = this.#failures.get(text(address)) ?? "";
    return /certificate|TLS/.test(failure) || failure.includes(UPGRADE_STEP) ? `: ${failure}` : "";
  }
}

const namesOf = (members: readonly InitialMember[]): readonly string[] =>
  members.map(({ name }) => name).toSorted();

/** Whether this node would found a cluster without asking any other machine, if it lost its directory. */
export function wouldFoundAnew(
  { name, initial, clusterId }: FormationOptions,
  members: readonly CatalogNode[],
): boolean {
  const isHere = (node: { readonly name: string }): boolean => isOnMachine(name, node.name);
  return clusterId === undefined && initial.length > 0 && initial.every(isHere) && !members.every(isHere);
}

/** All addresses that may know this node's cluster, except its own. */
export function othersOf(
  { name, members, damaged }: Identity,
  { initial, join }: Pick<FormationOptions, "initial" | "join">,
): readonly Address[] {
  const known = [...members, ...initial].filter((member) => member.name !== name).map(({ peer }) => peer);
  return distinct([...known, ...join, ...(damaged?.peers ?? [])]);
}

const distinct = (addresses: readonly Address[]): readonly Address[] => [
  ...new Map(addresses.map((address) => [text(address), address])).values(),
];

const text = (address: Address): string => `${address.host}:${address.port}`;
const encode = (body: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(body));

/** A peer that does not speak our protocol counts as not answering. */
const parse = (bytes: Uint8Array): unknown => jsonOrNull(new TextDecoder().decode(bytes));

function decodeCall(bytes: Uint8Array): Call | null {
  const call = parse(bytes) as Partial<Record<string, unknown>> | null;
  if (call === null || typeof call !== "object") return null;
  if (call["type"] === "probe") return { type: "probe" };
  if (call["type"] === "members") {
    const { from } = call as Extract<Call, { type: "members" }>;
    const isValid = typeof from?.peer?.host === "string" && Number.isInteger(from.peer.port);
    return { type: "members", ...(isValid && { from }) };
  }
  const { type, name, instance, addresses, node, cluster, successor } = call;
  if (type === "fence" || type === "recovered" || type === "displaced")
    return typeof cluster === "string" && typeof successor === "string" ? { type, cluster, successor } : null;
  if (typeof name !== "string") return null;
  if (call["type"] === "holdings") {
    return node === null || (typeof node === "number" && node > 0) ? { type: "holdings", name, node } : null;
  }
  if (typeof instance !== "string") return null;
  if (call["type"] === "assign") return { type: "assign", name, instance };
  if (call["type"] !== "join" || !isAddresses(addresses)) return null;
  return { type: "join", name, instance, addresses };
}

function isAddresses(value: unknown): value is NodeAddresses {
  const candidate = value as Partial<NodeAddresses> | null | undefined;
  return (
    typeof candidate === "object" &&
    candidate !== null &&
    typeof candidate.resp === "string" &&
    typeof candidate.http === "string" &&
    typeof candidate.peer?.host === "string" &&
    Number.isInteger(candidate.peer?.port) &&
    (candidate.cluster === undefined || typeof candidate.cluster === "string") &&
    (candidate.peerVersion === undefined || Number.isInteger(candidate.peerVersion)) &&
    (candidate.mesh === undefined || typeof candidate.mesh === "string") &&
    (candidate.region === undefined || typeof candidate.region === "string") &&
    (candidate.weight === undefined || (Number.isInteger(candidate.weight) && candidate.weight >= 1)) &&
    (candidate.zone === undefined || typeof candidate.zone === "string")
  );
}
