/**
 * A new `quorum` keyspace is strict unless it chooses otherwise. The node that takes the request writes that into the
 * command, because a logged command without a choice makes a sloppy one, at nodes of every release.
 */
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import type { CatalogCommand } from "./command-types.ts";
import { type Catalog, keyspaceNamed } from "./state.ts";

export function strictByDefault(catalog: Catalog, command: CatalogCommand): CatalogCommand {
  if (command.type === "keyspace-create") return { ...command, spec: withChoice(command.spec) };
  // A repeated request for a finished migration changes nothing.
  if (command.type === "migration-start" && keyspaceNamed(catalog, command.name)?.replication !== "quorum")
    return { ...command, to: withChoice(command.to) };
  return command;
}

const withChoice = <Wanted extends Pick<KeyspaceDeclaration, "replication" | "quorum">>(
  wanted: Wanted,
): Wanted =>
  wanted.replication === "quorum" && wanted.quorum?.sloppy === undefined
    ? { ...wanted, quorum: { ...wanted.quorum, sloppy: false } }
    : wanted;
