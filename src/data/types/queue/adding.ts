/** QUEUE.ADD: jobs, with their children, all or none. */
import {
  DEFAULT_ATTEMPTS,
  DEFAULT_BACKOFF_MS,
  DEFAULT_KEEP_MS,
  DEFAULT_MAX_BACKOFF_MS,
  isFinished,
  isInSeconds,
  LATEST_TIME,
  MAX_ADDED_JOBS,
  MAX_COUNT,
  MAX_DURATION_MS,
  TOP_PRIORITY,
} from "../../../api/types/queue/limits.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { type Reply, Status } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { type ArgumentReader, shown } from "../../engine/arguments/argument-reader.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { refuse } from "../../engine/refusal.ts";
import { endsPiece, type Work } from "../../engine/work.ts";
import { readName } from "./arguments.ts";
import { checkSize, queueWrite } from "./define.ts";
import { current } from "./due.ts";
import { isGeneratedId, type Job, type Settings } from "./job.ts";
import { adopt, create, enter, joinBehind, lift, place, reconsider, remove, supersede } from "./lifecycle.ts";
import { dataId, type Queue } from "./queue.ts";

export const SETTINGS_SYNTAX =
  "[PRIORITY priority] [GROUP group] [ATTEMPTS attempts] [BACKOFF milliseconds] [MAXBACKOFF milliseconds] [KEEP milliseconds]";

export class GivenSettings implements Settings {
  priority = 0;
  group = "";
  attempts = DEFAULT_ATTEMPTS;
  backoff = DEFAULT_BACKOFF_MS;
  keep = DEFAULT_KEEP_MS;
  #maxBackoff: number | undefined;

  get maxBackoff(): number {
    return this.#maxBackoff ?? Math.max(this.backoff, DEFAULT_MAX_BACKOFF_MS);
  }

  read(option: string, words: ArgumentReader): void {
    if (option === "priority") this.priority = words.integer("PRIORITY", -TOP_PRIORITY, TOP_PRIORITY);
    else if (option === "group") this.group = readName(words, "GROUP");
    else if (option === "attempts") this.attempts = words.integer("ATTEMPTS", 1, MAX_COUNT);
    else if (option === "backoff") this.backoff = words.integer("BACKOFF", 0, MAX_DURATION_MS);
    else if (option === "maxbackoff") this.#maxBackoff = words.integer("MAXBACKOFF", 0, MAX_DURATION_MS);
    else if (option === "keep") this.keep = words.integer("KEEP", 0, MAX_DURATION_MS);
    else words.unexpected();
  }
}

class Addition {
  readonly data: Uint8Array;
  readonly settings = new GivenSettings();
  id = "";
  replace = false;
  delay: number | null = null;
  at: number | null = null;
  optional = false;
  /** The id of a parent that is there already. */
  parent = "";
  /** A parent in the same command. */
  readonly under: Addition | undefined;
  /** While parsing: children that are still to come. */
  children = 0;
  lastChild: Addition | undefined;
  /** Once it has been added. */
  job: Job | undefined;
  /** A job that has its place in a group already waits for this one. */
  isAwaited = false;

  constructor(words: ArgumentReader, under: Addition | undefined) {
    this.data = words.bytes("JOB");
    this.under = under;
    while (words.more && !words.isAt("job")) this.#read(words.option(), words);
    const isChild = under !== undefined || this.parent !== "";
    if (isGeneratedId(this.id)) refuse(`ids like ${shown(this.id)} are the queue's own`);
    if (this.replace && this.id === "") refuse("REPLACE needs an ID");
    if (this.replace && (isChild || this.children > 0)) refuse("REPLACE is not for parents and children");
    if (this.delay !== null && this.at !== null) refuse("DELAY and AT exclude each other");
    if (isInSeconds(this.at ?? 0) && words.clusterVersion >= SINCE.timesInMilliseconds)
      refuse("AT is milliseconds (not seconds) since 1970");
    if (under !== undefined && this.parent !== "") refuse("one of the CHILDREN cannot have another PARENT");
    if (this.optional && !isChild) refuse("only a child can be OPTIONAL");
  }

  #read(option: string, words: ArgumentReader): void {
    if (option === "id") this.id = readName(words, "ID");
    else if (option === "replace") this.replace = true;
    else if (option === "delay") this.delay = words.integer("DELAY", 0, MAX_DURATION_MS);
    else if (option === "at") this.at = words.integer("AT", 0, LATEST_TIME);
    else if (option === "parent") this.parent = readName(words, "PARENT");
    else if (option === "children") this.children = words.integer("CHILDREN", 0, MAX_ADDED_JOBS - 1);
    else if (option === "optional") this.optional = true;
    else this.settings.read(option, words);
  }

  setDue({ now, context }: Queue, job: Job): void {
    job.dueAt = Math.max(this.at ?? 0, now + (this.delay ?? 0));
    job.isMoved = false;
    if (context.shard.notesOrigins) job.given = job.dueAt === this.at ? "moment" : "delay";
  }
}

function parse(words: ArgumentReader): Addition[] {
  const additions: Addition[] = [];
  const parents: Addition[] = [];
  do {
    if (additions.length === MAX_ADDED_JOBS) refuse(`one command adds at most ${MAX_ADDED_JOBS} jobs`);
    const under = parents.at(-1);
    if (under !== undefined && --under.children === 0) parents.pop();
    const addition = new Addition(words, under);
    additions.push(addition);
    if (under !== undefined) under.lastChild = addition;
    if (addition.children > 0) parents.push(addition);
  } while (words.accept("job"));
  if (parents.length > 0) refuse("fewer jobs follow than CHILDREN says");
  return additions;
}

const ADDED = new Status("added");
const DUPLICATE = new Status("duplicate");
const REPLACED = new Status("replaced");

function* run(queue: Queue, additions: readonly Addition[]): Work {
  const replies: Reply[] = [];
  let done = 0;
  for (const addition of additions) {
    if (endsPiece(++done)) yield;
    // The children of a duplicate came with the original.
    if (addition.under !== undefined && addition.under.job === undefined) continue;
    const outcome = add(queue, addition);
    if (addition.under === undefined) replies.push(binaryBytes(addition.job?.id ?? addition.id), outcome);
    else if (outcome !== ADDED) refuse(`the id ${shown(addition.id)} of a child belongs to another job`);
    if (addition.lastChild === undefined) lineUpParents(queue, addition);
  }
  return replies;
}

/** A parent joins its group after its last descendant, so that it never waits for a job that stands behind it. */
function lineUpParents(queue: Queue, leaf: Addition): void {
  for (let child = leaf; child.under?.lastChild === child; child = child.under)
    if (child.under.job!.keepsPlace) reconsider(queue, child.under.job!);
}

function add(queue: Queue, addition: Addition): Status {
  checkSize(queue, "the job's data", addition.data);
  const namesake = addition.id === "" ? undefined : current(queue, addition.id);
  let parentId = addition.parent;
  let { optional } = addition;
  /** The job whose place in its group the new one gets. */
  let ahead: Job | undefined;
  if (namesake !== undefined) {
    if (!addition.replace) return DUPLICATE;
    if (namesake.inGroup && queue.holdsGroups) ahead = inheritGroup(addition, namesake);
    if (namesake.token === 0) return replace(queue, namesake, addition);
    const waiting = namesake.parent === 0 ? undefined : queue.find(namesake.parent);
    if (waiting !== undefined && !isFinished(waiting.state)) {
      parentId = waiting.id;
      optional = namesake.optional;
    }
    // A worker has seen the old data under the old idempotency key, so the new data is another job.
    if (namesake.state === "active") supersede(queue, namesake);
    else if (ahead === undefined) remove(queue, namesake);
    else queue.unname(namesake);
  }
  const parent = parentId === "" ? addition.under?.job : parentNamed(queue, parentId);
  addition.isAwaited = addition.under?.isAwaited ?? parent?.keepsPlace ?? false;
  if (addition.isAwaited && addition.settings.group !== "" && ahead === undefined)
    refuse(
      "a job in a group cannot get a further descendant with a GROUP, as they could wait for each other: " +
        "leave out one of the groups, or add parent and CHILDREN together",
    );
  const job = create(queue, addition.id, addition.settings, addition.data);
  addition.setDue(queue, job);
  job.optional = optional;
  if (parent !== undefined) adopt(queue, parent, job);
  if (ahead !== undefined) joinBehind(queue, job, ahead);
  if (addition.lastChild !== undefined && job.keepsPlace) enter(queue, job, "blocked");
  else place(queue, job);
  if (ahead !== undefined && ahead.state !== "active") remove(queue, ahead);
  addition.job = job;
  return ADDED;
}

/** A replacement that left the group would let the later jobs pass. */
function inheritGroup({ id, settings }: Addition, namesake: Job): Job {
  const { group } = namesake.settings;
  settings.group ||= group;
  if (settings.group !== group)
    refuse(`REPLACE keeps ${shown(id)} in its group ${shown(group)}: to change that, remove the job first`);
  return namesake;
}

function replace(queue: Queue, job: Job, addition: Addition): Status {
  queue.draft.update(dataId(job), copyOf(addition.data));
  if (addition.delay !== null || addition.at !== null) {
    lift(queue, job);
    addition.setDue(queue, job);
    place(queue, job);
  }
  return REPLACED;
}

function parentNamed(queue: Queue, id: string): Job {
  const parent = current(queue, id) ?? refuse(`there is no job ${shown(id)} to be the parent`);
  if (isFinished(parent.state)) refuse(`the parent ${shown(id)} is ${parent.state}`);
  if (parent.children >= MAX_ADDED_JOBS) refuse(`a job has at most ${MAX_ADDED_JOBS} children`);
  return parent;
}

export const addCommand = queueWrite({
  id: 448,
  name: "queue.add",
  syntax: `key data [ID id] [REPLACE] [DELAY milliseconds|AT unix-time-milliseconds] ${SETTINGS_SYNTAX} [PARENT id] [CHILDREN count] [OPTIONAL] [JOB data [JOB data ...]]`,
  summary: "Adds jobs to a queue",
  arity: -3,
  parse,
  run,
});
