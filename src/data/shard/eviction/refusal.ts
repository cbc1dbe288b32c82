/** Decides which operations a full shard refuses. */
import { binaryString } from "../../../core/bytes.ts";
import { mayGrow } from "../../engine/bound.ts";
import type { CommandCall } from "../../engine/contract.ts";
import type { ShardState } from "../../engine/shard-state.ts";
import { findCommand } from "../command-table.ts";

/** One shard's part of a command over several shards is judged by what it does here. */
const grows = ({ spec, args }: CommandCall): boolean =>
  mayGrow(spec.name === ".part" ? (findCommand(binaryString(args[2]!)) ?? spec) : spec);

export const refusesGrowth = ({ bound }: ShardState, calls: readonly CommandCall[]): boolean =>
  bound !== null && bound.refusesGrowth && calls.some(grows);
