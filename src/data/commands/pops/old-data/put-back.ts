/** The command that returned the elements of a waiting pop before version 7. */
import { binaryString } from "../../../../core/bytes.ts";
import { SINCE } from "../../../../core/versions.ts";
import { NO_POP, PUSHES } from "../pop.ts";
import type { CommandSpec } from "../../../engine/contract.ts";
import { secondKey, writeCommand } from "../../../engine/define.ts";

/** `.put-back push key argument ...` is like `.undeliver`, whatever became of the key. */
export const putBackCommand = (named: (name: string) => CommandSpec): CommandSpec =>
  writeCommand({
    id: 817,
    name: ".put-back",
    cost: { work: "arguments", written: "arguments", reply: "small" },
    arity: -4,
    keys: secondKey,
    frees: true,
    peerVersion: SINCE.offers,
    run(records, [name, ...args], context) {
      if (!PUSHES.has(binaryString(name!))) return NO_POP;
      const push = named(binaryString(name!));
      context.shard.history.command = push.id;
      return push.run(records, args, context);
    },
  });
