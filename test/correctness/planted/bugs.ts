/** All planted bugs. */
import type { PlantedBug } from "./bug.ts";
import { ACTIVE_BUGS } from "./bugs/active.ts";
import { BACKUP_BUGS } from "./bugs/backups.ts";
import { CHAIN_BUGS } from "./bugs/chain.ts";
import { CHANNEL_BUGS } from "./bugs/channels.ts";
import { CLIENT_BUGS } from "./bugs/client.ts";
import { COMPUTED_BUGS } from "./bugs/computed.ts";
import { CONNECTION_BUGS } from "./bugs/connections.ts";
import { DAMAGE_BUGS } from "./bugs/damage.ts";
import { DATA_BUGS } from "./bugs/data.ts";
import { RESP_BUGS } from "./bugs/resp.ts";
import { ELECTION_BUGS } from "./bugs/elections.ts";
import { LEDGER_BUGS } from "./bugs/ledger.ts";
import { LINK_BUGS } from "./bugs/link.ts";
import { DIRECTORY_BUGS } from "./bugs/directory.ts";
import { LOCK_BUGS } from "./bugs/locks.ts";
import { STREAM_BUGS } from "./bugs/streams.ts";
import { POP_BUGS } from "./bugs/pops.ts";
import { MEMBERSHIP_BUGS } from "./bugs/membership.ts";
import { MERGING_BUGS } from "./bugs/merging.ts";
import { MIGRATION_BUGS } from "./bugs/migration.ts";
import { NODE_BUGS } from "./bugs/node.ts";
import { OBJECT_MESSAGE_BUGS } from "./bugs/object-messages.ts";
import { OBJECT_BUGS } from "./bugs/objects.ts";
import { PAXOS_BUGS } from "./bugs/paxos.ts";
import { POSITION_BUGS } from "./bugs/positions.ts";
import { PREFIX_BUGS } from "./bugs/prefixes.ts";
import { PRIMARY_BUGS } from "./bugs/primary.ts";
import { PROMISE_BUGS } from "./bugs/promises.ts";
import { QUEUE_BUGS } from "./bugs/queues.ts";
import { RANGE_BUGS } from "./bugs/ranges.ts";
import { READER_BUGS } from "./bugs/readers.ts";
import { REPLICATION_BUGS } from "./bugs/replication.ts";
import { SCALING_BUGS } from "./bugs/scaling.ts";
import { SCRIPT_BUGS } from "./bugs/scripts.ts";
import { STORAGE_BUGS } from "./bugs/storage.ts";
import { NAMED_VIEW_BUGS } from "./bugs/named-views.ts";
import { TABLE_BUGS } from "./bugs/tables.ts";
import { TRANSACTION_BUGS } from "./bugs/transactions.ts";
import { VIEW_BUGS } from "./bugs/views.ts";
import { VISITOR_BUGS } from "./bugs/visitors.ts";

export const PLANTED_BUGS: readonly PlantedBug[] = [
  ...ELECTION_BUGS,
  ...REPLICATION_BUGS,
  ...PRIMARY_BUGS,
  ...CHAIN_BUGS,
  ...ACTIVE_BUGS,
  ...STORAGE_BUGS,
  ...VIEW_BUGS,
  ...PROMISE_BUGS,
  ...POSITION_BUGS,
  ...NODE_BUGS,
  ...DATA_BUGS,
  ...TRANSACTION_BUGS,
  ...SCRIPT_BUGS,
  ...LEDGER_BUGS,
  ...RANGE_BUGS,
  ...MIGRATION_BUGS,
  ...READER_BUGS,
  ...CONNECTION_BUGS,
  ...PREFIX_BUGS,
  ...SCALING_BUGS,
  ...LOCK_BUGS,
  ...DIRECTORY_BUGS,
  ...OBJECT_BUGS,
  ...OBJECT_MESSAGE_BUGS,
  ...TABLE_BUGS,
  ...NAMED_VIEW_BUGS,
  ...COMPUTED_BUGS,
  ...VISITOR_BUGS,
  ...POP_BUGS,
  ...STREAM_BUGS,
  ...RESP_BUGS,
  ...CHANNEL_BUGS,
  ...QUEUE_BUGS,
  ...CLIENT_BUGS,
  ...MEMBERSHIP_BUGS,
  ...MERGING_BUGS,
  ...PAXOS_BUGS,
  ...DAMAGE_BUGS,
  ...LINK_BUGS,
  ...BACKUP_BUGS,
];
