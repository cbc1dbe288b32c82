/** Descriptor helpers for list commands. */
import { because } from "../../engine/cannot-merge.ts";
import { commandsOn } from "../../engine/collection-commands.ts";
import { openList } from "./list.ts";

export const OF_LISTS = {
  cannotMerge: because("positions in a list need one order for all changes"),
} as const;

export const { read: listRead, write: listWrite } = commandsOn(openList, OF_LISTS);
