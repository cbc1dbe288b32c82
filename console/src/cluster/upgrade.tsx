/** An upgrade that is under way or held. */
import type { ReactNode } from "react";
import { upgradeText } from "../../../src/node/report/upgrade.ts";
import { ActionButton, Notice, type Work } from "../ui/index.ts";
import type { Overview } from "./overview.tsx";

const FINISH = {
  title: "Finish the upgrade?",
  body: "New features begin, and no node can go back to an earlier cluster version.",
  action: "Finish",
  danger: true,
};

const hold: Work = (send) => send("POST /v1/admin", { body: { type: "upgrade-hold" } });
const finish: Work = (send) => send("POST /v1/admin", { body: { type: "upgrade-finish" } });

export function Upgrade({ upgrade }: { readonly upgrade: Overview["upgrade"] }): ReactNode {
  if (upgrade === undefined || upgrade.state === "none") return null;
  const { state, waitsFor } = upgrade;
  const action =
    state === "mixed" ? (
      <ActionButton need={{ role: "admin" }} run={hold}>
        Hold
      </ActionButton>
    ) : (
      state === "held" && (
        <ActionButton need={{ role: "admin" }} run={finish} confirm={FINISH} isDisabled={waitsFor.length > 0}>
          Finish
        </ActionButton>
      )
    );
  return <Notice actions={action}>{upgradeText(upgrade)}</Notice>;
}
