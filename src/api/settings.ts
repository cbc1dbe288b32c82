/**
 * The options that can be set for the whole cluster while it runs. A setting overrides every node's option.
 *
 * The answer to a change waits up to about a second for the reachable nodes to apply it. A node that is starting
 * or has no majority cannot store a setting. There, `CONFIG SET` changes only that node, or fails if the cluster
 * already has a different setting.
 */

/** By the names of the options. Times are in milliseconds. */
export interface Settings {
  readonly notifyKeyspaceEvents: string;
  readonly "limits.maxShards": number;
  readonly "placement.leadersFollowWrites": boolean;
  readonly "placement.movesPerNode": number;
  readonly "placement.snapshotRateBytes": number;
  readonly "placement.replaceAfter": number;
  readonly "integrity.compareEvery": number;
  readonly "integrity.compareLoad": number;
}

export type SettingName = keyof Settings;
export type SettingValue = Settings[SettingName];

export interface SettingChange {
  readonly type: "setting-change";
  readonly name: SettingName;
  /** Null: each node follows its own option again. */
  readonly value: SettingValue | null;
}

export interface MaintenanceChange {
  readonly type: "node-maintenance";
  readonly node: string;
  readonly on: boolean;
}

export interface SettingInfo {
  readonly name: SettingName;
  /** The cluster's value; null: it has none. */
  readonly cluster: SettingValue | null;
  /** The reporting node's option, which applies while the cluster has no value. */
  readonly node: SettingValue;
}
