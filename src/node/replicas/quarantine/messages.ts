/**
 * JSON messages that nodes exchange directly, because a poison request spreads faster than the catalog
 * changes.
 */
import type { Incident, Fingerprint } from "../../../api/quarantine.ts";
import type { QuarantineReport } from "../../catalog/quarantine/state.ts";
import type { Trial } from "./suspicions.ts";

export type QuarantineMessage =
  /** Reports that the catalog may not have yet. */
  | { readonly type: "testimony"; readonly testimonies: readonly QuarantineReport[] }
  /** The sender had forwarded these to a peer that it has lost. */
  | {
      readonly type: "unanswered";
      readonly fingerprints: readonly Fingerprint[];
      readonly incident: Incident;
    }
  /** A null `trial` means that the trial has paused. */
  | { readonly type: "trial"; readonly trial: Trial | null }
  | { readonly type: "survived"; readonly fingerprint: Fingerprint };
