/**
 * Warns of what will run out unless an operator acts: certificates, disk space, and the numbers that a cluster
 * counts. None of this affects a node's readiness, because a load balancer would drop all nodes at once.
 */
import type { NodeStatus, NumbersUsed } from "../../api/status.ts";
import { NODES_IN_REPLICA_IDS } from "../../core/ids.ts";
import { formatBytes } from "../../core/text/quantities.ts";
import { MAX_COMMAND_NUMBER } from "../../data/types/directory/serials.ts";
import { type Catalog } from "../catalog/state.ts";
import { MARKS_GROUP } from "../replicas/rollback/marks.ts";
import type { Finding } from "./in-sync.ts";
import { alike, listOf, roughly } from "./phrases.ts";

const DAY_MS = 86_400_000;
const WARN_WITHIN_MS = 30 * DAY_MS;
/** Tools renew a short-lived certificate when a third of its lifetime is left, so less means that they failed. */
const OVERDUE_RATIO = 0.25;
const MIN_FREE_BYTES = 512 * 2 ** 20;
/** The rest leaves years to move the data, even at 100,000 commands a second. */
const MAX_NUMBERS_RATIO = 0.75;

export function numbersUsedIn(catalog: Catalog): NumbersUsed {
  const reached = catalog.groups.reduce((most, { numbers }) => Math.max(most, numbers?.reached ?? 0), 0);
  const all: NumbersUsed[] = [
    { of: "commands", ratio: reached / MAX_COMMAND_NUMBER },
    { of: "shards", ratio: catalog.nextGroup / MARKS_GROUP },
    { of: "nodes", ratio: catalog.nextNode / NODES_IN_REPLICA_IDS },
  ];
  return all.reduce((a, b) => (b.ratio > a.ratio ? b : a));
}

export const runningOut = (statuses: readonly NodeStatus[]): Finding[] => [
  ...expiringCertificates(statuses, "ca"),
  ...expiringCertificates(statuses, "cert"),
  // A full disk is reported as such.
  ...statuses.flatMap(({ name, disk, storage }) =>
    disk && storage.healthy ? lowDisk(name, disk.freeBytes, disk.usedBytes, disk.growthBytesPerDay) : [],
  ),
  ...scarceNumbers(statuses),
];

const CERTIFICATES = {
  cert: {
    title: "certificate",
    advice:
      "Make a new one with `kvorum certs issue`, and replace the files: nodes reload them without a restart.",
  },
  ca: {
    title: "certificate authority",
    advice: "Change to a new authority with `kvorum certs rotate`, which needs no restart.",
  },
};

/** The rule for `status`, `doctor` and the alert. `lifetime` is that of the node's certificate. */
export const isRenewalDue = (file: "cert" | "ca", left: number, lifetime: number): boolean =>
  left < WARN_WITHIN_MS && (file === "ca" || left <= OVERDUE_RATIO * lifetime);

function expiringCertificates(statuses: readonly NodeStatus[], file: "cert" | "ca"): Finding[] {
  const { title, advice } = CERTIFICATES[file];
  const due = statuses.flatMap(({ name, certificateMilliseconds }) => {
    if (certificateMilliseconds === undefined) return [];
    const left = certificateMilliseconds[file];
    if (!isRenewalDue(file, left, certificateMilliseconds.lifetime)) return [];
    return { name, when: left > 0 ? `expires in ${roughly(left)}` : "has expired, so new connections fail" };
  });
  return alike(due, ({ when }) => when).map((same) => ({
    code: "certificate-expiring",
    text: `The ${title} of ${listOf(same.map(({ name }) => name))} ${same[0].when}`,
    advice,
  }));
}

export function lowDisk(owner: string, free: number, used: number, growthPerDay = 0): Finding[] {
  const left = (free / growthPerDay) * DAY_MS;
  const isFilling = left < WARN_WITHIN_MS;
  const text =
    `The volume of ${owner} has only ${formatBytes(free)} free` +
    (isFilling ? `, and will be full in ${roughly(left)} at ${formatBytes(growthPerDay)} a day` : "");
  const advice =
    "Enlarge it or delete data: a node that repairs itself needs as much room again as its data takes.";
  return isFilling || free < MIN_FREE_BYTES || free < used ? [{ code: "disk-low", text, advice }] : [];
}

const NUMBERS = { commands: "versions and fencing tokens", shards: "ids for shards", nodes: "ids for nodes" };

function scarceNumbers(statuses: readonly NodeStatus[]): Finding[] {
  const status = statuses.find(({ numbersUsed }) => (numbersUsed?.ratio ?? 0) > MAX_NUMBERS_RATIO);
  if (status?.numbersUsed === undefined) return [];
  const { of, ratio } = status.numbersUsed;
  return [
    {
      code: "numbers-running-out",
      text: `The cluster has used ${Math.floor(100 * ratio)}% of its ${NUMBERS[of]}`,
      advice:
        of === "commands"
          ? "Move the data to a new cluster with `kvorum export` and `kvorum import`, " +
            "and reset the tokens that your resources remember."
          : "Move the data to a new cluster with `kvorum backup` and `kvorum restore`.",
    },
  ];
}
