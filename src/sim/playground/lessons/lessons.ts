// The list of playground lessons.
import { activeReplication } from "./active-replication.ts";
import { addAndRemove } from "./add-and-remove.ts";
import { brokenLink } from "./broken-link.ts";
import { consistentHashing } from "./consistent-hashing.ts";
import { deliveryOrder } from "./delivery-order.ts";
import { dirtyRead } from "./dirty-read.ts";
import { fencing } from "./fencing.ts";
import { hashTree } from "./hash-tree.ts";
import { hintedHandoff } from "./hinted-handoff.ts";
import { lostAcknowledgement } from "./lost-acknowledgement.ts";
import { paxos } from "./paxos.ts";
import { raft } from "./raft.ts";
import { replicatedClass } from "./replicated-class.ts";
import { requestIds } from "./request-ids.ts";
import { rumors } from "./rumors.ts";
import { sendToAll } from "./send-to-all.ts";
import { splitVote } from "./split-vote.ts";
import { twoPhaseCommit } from "./two-phase-commit.ts";
import type { Lesson } from "./lesson.ts";

/** In the recommended order. */
export const LESSONS: readonly Lesson[] = [
  raft,
  lostAcknowledgement,
  sendToAll,
  requestIds,
  paxos,
  splitVote,
  dirtyRead,
  brokenLink,
  activeReplication,
  replicatedClass,
  addAndRemove,
  rumors,
  hashTree,
  hintedHandoff,
  consistentHashing,
  deliveryOrder,
  fencing,
  twoPhaseCommit,
];
