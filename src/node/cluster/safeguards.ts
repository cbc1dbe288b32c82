/**
 * What a node needs before its cluster may have members on other machines. One rule decides a start, a join and
 * the first user, so a cluster cannot get into a state in which its nodes would refuse to start.
 */

export interface Safeguards {
  /** The name of this machine's first process. The others are called n1.2, n1.3 and so on. */
  readonly machine: string;
  /** On an empty disk, the machine would found a cluster without asking any other. */
  readonly foundsAlone: boolean;
  /** The node has no TLS, and nobody has declared its network safe with `insecure`. */
  readonly lacksTls: boolean;
}

/** Only a change of options helps, so starting the node again as it is has no use. */
export class MissingStep extends Error {
  readonly kind = "options";
  readonly hint: string;

  constructor(problem: string, hint: string) {
    super(problem);
    this.name = "MissingStep";
    this.hint = hint;
  }

  get text(): string {
    return `${this.message}. ${this.hint}`;
  }
}

export const isOnMachine = (machine: string, name: string): boolean =>
  name === machine || machineOf(name) === machine;

export const machineOf = (name: string): string => name.replace(/\.\d+$/, "");

export const spansMachines = ({ machine }: Safeguards, members: Cluster["members"]): boolean =>
  members.some(({ name }) => !isOnMachine(machine, name));

export const refusesUsers = (safeguards: Safeguards | undefined, members: Cluster["members"]): boolean =>
  safeguards?.lacksTls === true && spansMachines(safeguards, members);

export const missingTls = (): MissingStep =>
  new MissingStep(
    "a cluster with users needs TLS between its nodes, or any program could join it and read everything without a login",
    "Give all nodes --tls-cert, --tls-key and --tls-ca (`kvorum certs dev` makes them for one machine), or --insecure " +
      "if you trust every program that can reach their ports. See docs/operating/security.md#the-peer-port.",
  );

export const missingClusterId = (founder: string, cluster: string): MissingStep =>
  new MissingStep(
    `${founder} would found a second cluster if it lost its disk, so it needs the cluster's id to have other members`,
    `Add \`--cluster-id ${cluster}\` (the option clusterId) to the options of ${founder}, and restart it.`,
  );

/** The old id is not taken for the new one, since it would also let the node join old members that come back. */
export const outdatedClusterId = (old: string, successor: string): MissingStep =>
  new MissingStep(
    `the option clusterId names cluster ${old}, which \`kvorum recover\` has replaced`,
    `Change it to \`--cluster-id ${successor}\` on all nodes, and start this one again.`,
  );

interface Cluster {
  readonly id: string;
  readonly members: readonly { readonly name: string }[];
  readonly hasUsers: boolean;
}

/** What keeps a node from being a member of such a cluster, or null. */
export function missingStep(
  safeguards: Safeguards | undefined,
  { id, members, hasUsers }: Cluster,
): MissingStep | null {
  if (safeguards === undefined || !spansMachines(safeguards, members)) return null;
  const { machine, foundsAlone, lacksTls } = safeguards;
  const [first, second] = [
    ...(foundsAlone ? [missingClusterId(machine, id)] : []),
    ...(lacksTls && hasUsers ? [missingTls()] : []),
  ];
  if (first === undefined || second === undefined) return first ?? null;
  return new MissingStep(`${first.message}; and ${second.message}`, `${first.hint} ${second.hint}`);
}
