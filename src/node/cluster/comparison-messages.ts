/** What the leader of a comparison (comparison.ts) asks the replicas, and what they answer. */
import type { RepairOrder, Verification } from "../../api/admin.ts";
import type { GroupId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { SelfCheck, Step, StepAnswer } from "./repair/messages.ts";

export type Verdict = "equal" | "wrong" | "differs" | "unknown";

export type Question =
  | {
      readonly type: "take";
      readonly group: GroupId;
      readonly index: LogIndex | null;
      readonly inspects?: boolean;
    }
  /** Only for nodes that have answered `digest` with a `selfCheck`. */
  | { readonly type: "step"; readonly snapshot: string; readonly step: Step }
  | { readonly type: "digest"; readonly snapshot: string; readonly share: number }
  | { readonly type: "root"; readonly group: GroupId }
  /** `group`: for a replica that has no snapshot. */
  | {
      readonly type: "end";
      readonly snapshot: string;
      readonly verdict: Verdict;
      readonly group?: GroupId | undefined;
      /** The index at which all replicas of the group were equal, if they were. */
      readonly equalAt?: LogIndex | undefined;
    }
  | {
      readonly type: "verify";
      readonly group: GroupId;
      readonly repair?: RepairOrder | null;
      readonly onlyAsks?: boolean;
    }
  | { readonly type: "forgotten"; readonly group: GroupId; readonly index: LogIndex }
  /** Follows `forgotten` if that node had to go on from an old copy, which takes version 6. */
  | { readonly type: "loss-accepted" }
  /** The sender has been repaired, and holds these groups again. */
  | { readonly type: "repaired"; readonly groups: readonly GroupId[] };

/** Only the fields relevant to the question are set. */
export interface Answer extends StepAnswer {
  readonly version?: string;
  /** Why there is nothing to compare. */
  readonly problem?: string;
  /** A retry may succeed. */
  readonly again?: boolean;
  /** The replica had passed the entry, and applied this one. */
  readonly applied?: LogIndex;
  readonly digest?: string;
  readonly records?: number;
  /** See `StateStore.copiedAt`. Such a replica has no vote. */
  readonly isCopy?: boolean;
  readonly selfCheck?: SelfCheck | undefined;
  readonly verification?: Verification;
}

export type Message =
  | { readonly id: string; readonly question: Question }
  | { readonly id: string; readonly answer: Answer };
