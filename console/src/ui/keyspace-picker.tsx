/** A control that selects a keyspace. */
import type { ReactNode } from "react";
import { Select } from "./controls.tsx";

interface KeyspacePickerProps {
  readonly names: readonly string[];
  /** Shown even if it is not among `names`: it may come from a link. Empty: all keyspaces. */
  readonly value: string;
  readonly onChange: (keyspace: string) => void;
  readonly offersAll?: boolean;
}

/** For the actions of a page or card. */
export function KeyspacePicker({ names, offersAll, ...choice }: KeyspacePickerProps): ReactNode {
  const options = [...new Set([...(offersAll ? [""] : []), ...names, choice.value])].map((value) => ({
    value,
    label: value === "" ? "All keyspaces" : `Keyspace ${value}`,
  }));
  return <Select label="Keyspace" hideLabel options={options} {...choice} />;
}
