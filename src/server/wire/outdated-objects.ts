/**
 * Refuses the writes that give away a program with objects of an unsupported release. This happens before they are
 * proposed: in a log they still apply.
 */
import { isObjectServer, OUTDATED_SERVER, SERVER_SUFFIX, SERVERS_KEY } from "../../api/objects/served.ts";
import { binaryString } from "../../core/bytes.ts";
import type { Failure } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Operation } from "../../data/engine/log/batch.ts";

const OUTDATED_PROGRAM =
  "This program uses objects with Kvorum 0.3.0. Upgrade Kvorum in it to 1.4.0 or later.";

const MAILBOX = new RegExp(`^([^:]+:)?mail/\\{.+\\.v\\d+\\.\\w{12}${SERVER_SUFFIX}\\}$`);
const [CLOSING_BRACE, CLOSING_BRACKET] = [0x7d, 0x5d];

/** Null for any other operation. Its commands must have their arity. */
export function refuseOutdatedObjects(operation: Operation): Failure | null {
  // The transaction of a snapshot ends with its marker.
  const call = operation.kind === "command" ? operation : operation.calls.at(-1);
  const problem = call === undefined ? null : problemOf(call);
  return problem === null ? null : failureReply("outdated", problem, "");
}

function problemOf({ spec, args }: CommandCall): string | null {
  switch (spec.name) {
    case "directory.join":
      return isOldServer(args.map(binaryString)) ? OUTDATED_SERVER : null;
    case "set":
      // A call by mail, which no server reads.
      return args[0]!.at(-1) === CLOSING_BRACE && MAILBOX.test(binaryString(args[0]!))
        ? OUTDATED_PROGRAM
        : null;
    case ".xadd-after":
      // An entry without details. A copy that writes those ignores the effects of others, and could overwrite them.
      return args.at(-1)!.at(-1) === CLOSING_BRACKET ? OUTDATED_PROGRAM : null;
    default:
      return null;
  }
}

/** Only a server of objects gives its name as its instance too. */
function isOldServer([key, _url, option, name = "", ...options]: readonly string[]): boolean {
  if (option !== "name" || !isObjectServer(name) || name.endsWith(SERVER_SUFFIX)) return false;
  return (
    key!.slice(key!.indexOf(":") + 1) === SERVERS_KEY && options[options.indexOf("instance") + 1] === name
  );
}
