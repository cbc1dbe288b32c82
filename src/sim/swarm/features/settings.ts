/**
 * The cluster's settings and the maintenance mark keep changing. Their values are extreme, so that replicas are
 * compared, replaced and led elsewhere while all else goes on.
 */
import type { SettingName, SettingValue } from "../../../api/settings.ts";
import type { KvorumError } from "../../../core/errors.ts";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { checkConfiguration } from "../../checkers/features/configuration.ts";
import { refused, type Verdict } from "../../checkers/verdict.ts";
import type { HistoryValue } from "../../history/event.ts";
import { administer, currentNode } from "../raw-client.ts";
import { everywhere, until } from "../scene.ts";
import type { Feature } from "../team.ts";

const VALUES: { readonly [Name in SettingName]: readonly SettingValue[] } = {
  notifyKeyspaceEvents: ["KEA", ""],
  "limits.maxShards": [200, 300],
  "placement.leadersFollowWrites": [true, false],
  "placement.movesPerNode": [1, 16],
  "placement.snapshotRateBytes": [256 * 1024, 1024 * 1024],
  "placement.replaceAfter": [0, 1000, 2000],
  "integrity.compareEvery": [0, 500, 1000],
  "integrity.compareLoad": [1, 100],
};
const NAMES = Object.keys(VALUES) as readonly SettingName[];
const HAND_OVER_MS = 15_000;

export const settings: Feature = (team, scene) => {
  const { cluster } = scene;
  const random = cluster.random.fork("settings");
  const values = new Map<number | null, HistoryValue>([[null, null]]);
  const refusals: Verdict[] = [];

  async function change(name: SettingName): Promise<void> {
    const value = random.pick([...VALUES[name], null]);
    await team.call("configure", everywhere(name), async (id) => {
      values.set(id, value);
      await administer(scene, { type: "setting-change", name, value });
      const late = cluster.hosts.find(({ node }) => (node?.catalog.settings()[name] ?? null) !== value);
      if (scene.isCalm && late) refusals.push(refused(`${name} was answered before ${late.name} applied it`));
    });
  }

  const observe = (name: SettingName): Promise<unknown> =>
    team.call(
      "observe",
      everywhere(name),
      async () => (await currentNode(scene)).catalog.settings()[name] ?? null,
    );

  const mark = (node: string, on: boolean): Promise<unknown> =>
    team.call("mark", everywhere(node), () =>
      administer(scene, { type: "node-maintenance", node, on }).catch((error: KvorumError) => {
        // A node that is lost, removed or about to rejoin takes no mark.
        if (scene.isCalm || !["bad-request", "contradiction"].includes(error.code)) throw error;
      }),
    );

  async function demandHandOver(): Promise<void> {
    const host = random.pick(cluster.hosts);
    for (const each of cluster.hosts) await mark(each.name, each === host);
    const led = (): number[] =>
      host
        .node!.status()
        .replicas.flatMap(({ role, group }) => (group !== SYSTEM_GROUP && role === "leader" ? group : []));
    const deadline = scene.now + HAND_OVER_MS;
    await until(() => led().length === 0 || scene.now > deadline);
    if (led().length > 0)
      refusals.push(refused(`${host.name} is under maintenance, and still leads ${led().join(", ")}`));
  }

  team.operate(async () => {
    await team.repeat(async () => {
      await Promise.all([
        change("integrity.compareEvery"),
        change(random.pick(NAMES.filter((name) => name !== "integrity.compareEvery"))),
      ]);
      for (const name of scene.isCalm ? NAMES : [random.pick(NAMES)]) await observe(name);
      if (!scene.isCalm) await mark(random.pick(cluster.hosts).name, random.chance(0.3));
    });
    await demandHandOver();
  });
  return (operations) => [
    checkConfiguration(operations, scene.resets, (id, observed) => values.get(id) === observed),
    ...refusals,
  ];
};
