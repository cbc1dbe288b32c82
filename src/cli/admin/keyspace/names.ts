/** Finds a keyspace by the name that a user has typed, and suggests a similar name if there is none. */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { CliError } from "../../shared/failure.ts";
import { didYouMean } from "../../shared/text/suggest.ts";

export function noSuchKeyspace(name: string, keyspaces: readonly KeyspaceInfo[]): CliError {
  const names = keyspaces.map((info) => info.name);
  return new CliError(
    `there is no keyspace ${name}.${didYouMean(name, names)}`,
    "List them with: kvorum keyspace list",
  );
}

export function requireKeyspace(name: string, keyspaces: readonly KeyspaceInfo[]): KeyspaceInfo {
  const found = keyspaces.find((info) => info.name === name);
  if (found === undefined) throw noSuchKeyspace(name, keyspaces);
  return found;
}
