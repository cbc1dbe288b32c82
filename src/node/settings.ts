/** The settings that apply at a node: those of the catalog, or else its own options. */
import type { SettingInfo, SettingName, Settings } from "../api/settings.ts";
import type { Catalog } from "./catalog/state.ts";
import type { NodeOptions } from "./options.ts";

const OPTIONS: { readonly [Name in SettingName]: (options: NodeOptions) => Settings[Name] } = {
  notifyKeyspaceEvents: ({ notifyKeyspaceEvents = "" }) => notifyKeyspaceEvents,
  "limits.maxShards": ({ limits }) => limits.maxShards,
  "placement.leadersFollowWrites": ({ placement }) => placement.leadersFollowWrites,
  "placement.movesPerNode": ({ placement }) => placement.movesPerNode,
  "placement.snapshotRateBytes": ({ placement }) => placement.snapshotRateBytes,
  "placement.replaceAfter": ({ placement }) => placement.replaceAfter,
  "integrity.compareEvery": ({ integrity }) => integrity.compareEvery,
  "integrity.compareLoad": ({ integrity }) => integrity.compareLoad,
};

export const SETTING_NAMES = Object.keys(OPTIONS) as readonly SettingName[];

interface Configured {
  readonly options: NodeOptions;
  table(): { readonly catalog: Catalog };
}

/** The value that applies at this node now. Do not keep it, as it may change with any catalog. */
export const settingAt = <Name extends SettingName>(node: Configured, name: Name): Settings[Name] =>
  node.table().catalog.settings?.[name] ?? OPTIONS[name](node.options);

export const describeSettings = ({ settings }: Catalog, options: NodeOptions): SettingInfo[] =>
  SETTING_NAMES.map((name) => ({ name, cluster: settings?.[name] ?? null, node: OPTIONS[name](options) }));
