/** Quarantine on a terminal, for `kvorum quarantine` and `kvorum status`. */
import type { HeldWrite, QuarantineInfo } from "../../../api/quarantine.ts";
import { describeHarm } from "../../../node/catalog/quarantine/cases.ts";
import { oneLine } from "./printable.ts";
import type { Style } from "./style.ts";
import { table } from "./table.ts";

const COLUMNS = ["FINGERPRINT", "STATE", "REQUEST", "WHAT IT DID", "UNTIL"];

/** Empty if there is nothing to tell. */
export function quarantineText({ cases, held }: QuarantineInfo, style: Style): string {
  const rows = cases.map((each) => [
    each.fingerprint,
    (each.state === "quarantined" ? style.red : style.yellow)(each.state),
    oneLine(each.service === null ? each.request : `${each.service}: ${each.request}`),
    oneLine(describeHarm(each)),
    `${new Date(each.until).toISOString().slice(0, 19)}Z`,
  ]);
  const lines = held.map((write) => `${style.red(heldText(write))}\n`);
  return (rows.length === 0 ? "" : table(COLUMNS, rows, style)) + lines.join("");
}

function heldText({ keyspace, shard, index, fingerprint, awaited }: HeldWrite): string {
  const next =
    awaited.length > 0
      ? `it waits for ${awaited.join(", ")}`
      : "it may have been acknowledged, so choose `kvorum quarantine skip` or `release`";
  return `${keyspace}/${shard} has stopped before the write ${fingerprint} in log entry ${index}: ${next}`;
}
