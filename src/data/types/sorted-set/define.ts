/** Descriptor helpers for sorted-set commands. */
import { commandsOn } from "../../engine/collection-commands.ts";
import { openSortedSet } from "./sorted-set.ts";

export const { read: sortedSetRead, write: sortedSetWrite } = commandsOn(openSortedSet, {});
