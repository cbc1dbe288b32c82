/** A short table of commands, which spares a web page with only registers and counters the whole one. */
import type { CommandIds } from "../../api/transport.ts";

/** What registers, counters, transactions and sessions send. `test/client/size.test.ts` keeps it complete. */
export const BASIC_COMMAND_IDS: CommandIds = {
  ".version": 16,
  ".scan": 17,
  ".dbsize": 18,
  ".session-open": 25,
  ".entry": 29,
  get: 32,
  set: 33,
  mget: 40,
  incrby: 74,
  decrby: 75,
  del: 80,
  exists: 82,
  pexpire: 86,
  pttl: 90,
  persist: 93,
  ".versioned": 400,
  ".turn-take": 404,
  ".turn-end": 405,
  "lock.check": 420,
  ".siblings": 512,
  ".resolve": 513,
  ".range-scan": 609,
  ".range-revisions": 612,
};
