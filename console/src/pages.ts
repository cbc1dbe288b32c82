/** The pages, in the order of the navigation. The first is the start page. */
import type { ComponentType } from "react";
import { BreakPage, useCanBreak } from "./cluster/break-page.tsx";
import { ClusterPage } from "./cluster/cluster-page.tsx";
import { TimePage } from "./time/time-page.tsx";

export interface PageEntry {
  /** The first part of its addresses: `#/id/…`. */
  readonly id: string;
  readonly title: string;
  readonly group: "Observe" | "Data" | "Coordination" | "Manage";
  readonly component: ComponentType;
  /** A hook: whether the navigation offers it. Default: always. */
  readonly useOffered?: () => boolean;
}

export const PAGES: readonly PageEntry[] = [
  { id: "cluster", title: "Cluster", group: "Observe", component: ClusterPage },
  { id: "break", title: "Break it", group: "Observe", component: BreakPage, useOffered: useCanBreak },
  // Observe: over time
  { id: "time", title: "Time", group: "Observe", component: TimePage },
  // Data
  // Coordination
  // Manage
];
