/** `kvorum verify`: whether the replicas of each shard hold the same, and the repair of keys that do not. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import type { KeyFinding, RepairOrder, Verification } from "../../../api/admin.ts";
import { reasonOfAdminDetail } from "../../../core/reasons.ts";
import { type GroupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { isExternal } from "../../../core/replication/replications.ts";
import { plural } from "../../../core/text/plural.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, codeOf, usage } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, selector, URL_OPTION } from "../../shared/help.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { verifyShard } from "../../shared/remote/http-client.ts";
import type { Style } from "../../shared/text/style.ts";

const POLL_MS = 100;
/** Elections back off after terms without a leader, so on slow disks one can take several seconds. */
const ELECTION_TIMEOUT_MS = 20_000;

interface VerifyFlags extends ReportFlags {
  readonly repair?: boolean;
  readonly prefer?: string;
}

const MEANINGS: Record<KeyFinding["state"], string> = {
  differs: "the replicas hold different records",
  damaged: "its count and its elements disagree",
  undecided: "there is no majority; choose a node with --prefer",
  closed: "it was found damaged earlier, and fails until a repair",
  reopened: "an overwrite, a copy or an earlier repair had made its replicas equal, so check its value",
  repaired: "it is as on a majority of the replicas",
  preferred: "there was no intact majority, so check its value",
  recounted: "check its elements, since deleted ones may be back",
  removed: "it had no elements of its own; if it should exist, restore it from a backup",
};

const UNMENDED: readonly KeyFinding["state"][] = ["differs", "damaged", "undecided", "closed"];

function repairOf({ repair, prefer }: VerifyFlags, nodes: readonly string[]): RepairOrder | undefined {
  if (prefer === undefined) return repair === true ? {} : undefined;
  if (repair !== true) throw usage("--prefer needs --repair", "Add --repair, or leave out --prefer.");
  const names = prefer.split(",");
  const unknown = names.find((name) => !nodes.includes(name));
  if (unknown !== undefined)
    throw usage(`there is no node "${unknown}"`, `The nodes are ${nodes.join(", ")}.`);
  return { prefer: names };
}

export function defineVerify(verify: Command, context: CliContext): void {
  verify
    .option(...URL_OPTION)
    .option("--json", "print one JSON object for each shard")
    .option("--repair", "repair the keys that differ or are damaged, by the majority for each record")
    .addOption(
      selector(
        "--prefer <nodes>",
        "where there is no majority, the first of these nodes that has a replica decides",
      ),
    )
    .action(async (keyspace: string | undefined, flags: VerifyFlags) => {
      const { url, status } = await reachCurrent(flags.url, context, keyspace);
      const repair = repairOf(
        flags,
        status.nodes.map(({ name }) => name),
      );
      const keyspaces = status.keyspaces.filter(({ name }) => keyspace === undefined || name === keyspace);
      if (keyspaces.length === 0) {
        throw usage(
          keyspace === undefined
            ? `${status.name} knows no keyspace yet`
            : `there is no keyspace "${keyspace}"`,
          "`kvorum keyspace list` shows those that there are.",
        );
      }
      for (const { name, replication } of keyspaces)
        if (isExternal(replication))
          context.stderr.write(`${name} is stored in ${replication}: it has no replicas to compare\n`);
      const shards = keyspaces.flatMap(({ replication, shardList }) =>
        isExternal(replication) ? [] : shardList,
      );
      const unequal: string[] = [];
      const damaged: string[] = [];
      const wrongNodes = new Set<string>();
      let needsRepair = repair !== undefined;
      await withProgress(context, async (progress) => {
        for (const [at, shard] of shards.entries()) {
          const title = `${shard.keyspace}/${shard.shard}`;
          progress.update(`${repair === undefined ? "comparing" : "repairing"} ${title}`, {
            done: at,
            total: shards.length,
            unit: "shard",
          });
          const result = await compare(url, shard.group, repair);
          progress.erase();
          const line =
            flags.json === true
              ? JSON.stringify({ ...shard, ...result })
              : shardText(title, result, context.style);
          context.stdout.write(`${line}\n`);
          if (!result.equal) unequal.push(title);
          if (result.damage?.remains === true) damaged.push(title);
          for (const { node, state } of result.replicas) if (state === "wrong") wrongNodes.add(node);
          needsRepair ||= wrongNodes.size > 1 || result.replicas.some(({ state }) => state === "differs");
          if (flags.json === true) continue;
          for (const { key, state } of result.damage?.keys ?? [])
            context.stderr.write(`  "${key}"  ${state}: ${MEANINGS[state]}\n`);
          for (const note of result.damage?.notes ?? []) context.stderr.write(`  ${note}\n`);
        }
      });
      const catalog = keyspace === undefined ? await compare(url, SYSTEM_GROUP) : null;
      // Standard output has one line for each shard, and nothing else.
      if (catalog?.equal === false)
        context.stderr.write(`${shardText("the catalog", catalog, context.style)}\n`);
      const isCatalogWrong =
        catalog?.replicas.some(({ state }) => state === "wrong" || state === "differs") === true;
      const section = '"Repairing keys" in docs/operating/disks.md';
      needsRepair ||= damaged.length > 0 && unequal.length === 0;
      const advice =
        repair === undefined ? `Run \`kvorum verify --repair\`: see ${section}.` : `See ${section}.`;
      if (unequal.length === 0 && catalog?.equal !== false) {
        if (damaged.length === 0) return;
        throw new CliError(
          `${plural(damaged.length, "shard")} of ${shards.length} cannot be said to be intact: ${damaged.join(", ")}`,
          advice,
        );
      }
      throw new CliError(
        unequal.length === 0
          ? "the catalog cannot be said to be equal on all nodes"
          : `${plural(unequal.length, "shard")} of ${shards.length} cannot be said to be equal on all replicas: ${unequal.join(", ")}`,
        needsRepair
          ? advice
          : wrongNodes.size === 0 && !isCatalogWrong
            ? "Run it again when all nodes are up and have caught up: see `kvorum status`."
            : "A node with a wrong replica checks its other shards, and then repairs itself: see `kvorum status` and docs/operating/disks.md.",
      );
    });
  addHelp(verify, [
    ["kvorum verify", "every shard of every keyspace, and the catalog"],
    ["kvorum verify users", "those of one keyspace"],
    ["kvorum verify --repair", "also repair what is found"],
    ["kvorum verify --repair --prefer n1,n2", "the same, with two replicas"],
    ["kvorum verify --json | jq 'select(.equal | not)'", "for scripts"],
  ]);
}

/** An election says nothing about the data, and must not end a run over many shards. */
async function compare(url: string, group: GroupId, repair?: RepairOrder): Promise<Verification> {
  /** A later attempt does not find the keys that an earlier one has repaired. */
  const mended = new Map<string, KeyFinding>();
  let deadline: number | undefined;
  const mayRetry = (): boolean => performance.now() < (deadline ??= performance.now() + ELECTION_TIMEOUT_MS);
  for (; ; await sleep(POLL_MS)) {
    try {
      const result = await verifyShard(url, group, repair);
      const { damage, replicas } = result;
      const isInterrupted =
        damage?.isInterrupted === true ||
        replicas.some(({ detail }) => reasonOfAdminDetail(detail) === "leader-changed");
      const isLast = !isInterrupted || !mayRetry();
      for (const each of damage?.keys ?? [])
        if (each.state === "reopened" ? !mended.has(each.key) : isLast || !UNMENDED.includes(each.state))
          mended.set(each.key, each);
      if (isLast)
        return damage === undefined
          ? result
          : { ...result, damage: { ...damage, keys: [...mended.values()] } };
    } catch (error) {
      if (codeOf(error) !== "no-leader" || !mayRetry()) throw error;
    }
  }
}

function shardText(title: string, { equal, replicas }: Verification, style: Style): string {
  const records = replicas.find((replica) => replica.records !== null)?.records ?? 0;
  if (equal) {
    return `${style.bold(title)}  ${style.green("equal")}  ${replicas.map(({ node }) => node).join(" ")}  ${plural(records, "record")}`;
  }
  const told = replicas.map(({ node, state, detail }) => {
    const text = `${node} ${state}${detail === null ? "" : ` (${detail})`}`;
    return state === "equal" ? text : state === "unknown" ? style.yellow(text) : style.red(text);
  });
  return `${style.bold(title)}  ${told.join("  ")}`;
}
