/** All commands that the RESP endpoint handles itself, with or without calling the node. */
import type { SessionCommand } from "../session.ts";
import { ACL } from "./acl.ts";
import { BASIC_COMMANDS } from "./basics.ts";
import { CLIENT } from "./client.ts";
import { CLUSTER } from "./cluster.ts";
import { COMMAND_COMMAND } from "./command.ts";
import { CONFIG } from "./config.ts";
import { DIAGNOSTIC_COMMANDS } from "./diagnostics.ts";
import { HELLO_COMMANDS } from "./hello.ts";
import { INFO } from "./info.ts";
import { KEYSPACE_COMMANDS } from "./keyspace.ts";
import { KVORUM } from "./kvorum.ts";
import { LOCK_KEEP } from "./lock-keep.ts";
import { MEMORY } from "./memory.ts";
import { PUBSUB_COMMANDS } from "./pubsub.ts";
import { SCAN_COMMANDS } from "./scan.ts";
import { SCRIPTING_COMMANDS } from "./scripting.ts";
import { SENTINEL } from "./sentinel.ts";
import { WAIT_COMMANDS } from "./wait.ts";
import { SWAPDB } from "./whole-databases.ts";

export const SESSION_COMMANDS: readonly SessionCommand[] = [
  ...BASIC_COMMANDS,
  ...HELLO_COMMANDS,
  ...WAIT_COMMANDS,
  ACL,
  SENTINEL,
  CLIENT,
  CLUSTER,
  COMMAND_COMMAND,
  CONFIG,
  INFO,
  ...KEYSPACE_COMMANDS,
  SWAPDB,
  ...SCAN_COMMANDS,
  ...DIAGNOSTIC_COMMANDS,
  MEMORY,
  LOCK_KEEP,
  KVORUM,
  ...PUBSUB_COMMANDS,
  ...SCRIPTING_COMMANDS,
];
