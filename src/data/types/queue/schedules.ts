/** Schedules add a job whenever they are due. Takes fire them, so no process has to act as the scheduler. */
import { nextTime, parseCron, parseOffsets, type Refuse } from "../../../api/types/queue/cron.ts";
import {
  isFinished,
  MAX_DURATION_MS,
  MAX_NAME_BYTES,
  MAX_SCHEDULES,
} from "../../../api/types/queue/limits.ts";
import { refuseAmbiguous } from "../../../api/types/queue/cron-dialects.ts";
import { offsetsOf } from "../../../api/types/queue/zones.ts";
import { binaryBytes, binaryString, ByteReader } from "../../../core/bytes.ts";
import type { Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { type ArgumentReader, noWords, shown } from "../../engine/arguments/argument-reader.ts";
import { optionName } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { copyOf } from "../../engine/records/slab.ts";
import { numberedId } from "../../engine/records/record-ids.ts";
import { refuse } from "../../engine/refusal.ts";
import { mapOf } from "../../engine/replies.ts";
import type { Rewind } from "../../engine/state/rewinds.ts";
import { GivenSettings, SETTINGS_SYNTAX } from "./adding.ts";
import { readName } from "./arguments.ts";
import { checkSize, queueRead, queueWrite } from "./define.ts";
import { readSettings, type Settings, writer, writeSettings } from "./job.ts";
import { create, place } from "./lifecycle.ts";
import { releaseGroupOfRun } from "./old-data/unmarked-runs.ts";
import { groupId, type Queue } from "./queue.ts";
import { BEFORE_ALL } from "./tree.ts";

/** Schedules fired by one take. */
const MAX_FIRED = 32;
const MAX_OFFSETS_BYTES = 4096;

interface Schedule {
  readonly name: string;
  readonly settings: Settings;
  /** Either this or `every`. */
  cron: string;
  every: number;
  /** For people; `offsets` is what counts. */
  zone: string;
  offsets: string;
  nextAt: number;
  /** The job that it added last. */
  lastJob: number;
}

const scheduleId = (number: number): string => numberedId("s", number);
const templateId = (number: number): string => numberedId("t", number);
const nameId = (name: string): string => `n${name}`;

function encode(schedule: Schedule): Uint8Array {
  writer.binary(schedule.name);
  writeSettings(schedule.settings);
  writer.binary(schedule.cron);
  writer.varint(schedule.every);
  writer.binary(schedule.zone);
  writer.binary(schedule.offsets);
  writer.f64(schedule.nextAt);
  writer.varint(schedule.lastJob);
  return writer.finish();
}

function load({ draft }: Queue, number: number): Schedule {
  const reader = new ByteReader(draft.get(scheduleId(number)));
  return {
    name: reader.binary(),
    settings: readSettings(reader),
    cron: reader.binary(),
    every: reader.varint(),
    zone: reader.binary(),
    offsets: reader.binary(),
    nextAt: reader.f64(),
    lastJob: reader.varint(),
  };
}

const refuseCron: Refuse = (problem, word) =>
  refuse(word === undefined ? problem : `${shown(word)} ${problem}`);

function timeAfter({ cron, every, offsets, nextAt }: Schedule, now: number): number {
  if (every > 0) return now + every - ((now - nextAt) % every);
  return nextTime(parseCron(cron, refuseCron), parseOffsets(offsets === "" ? "0" : offsets, refuseCron), now);
}

/** Runs do not pile up: none is added while the last one has never started. They take turns in their group. */
function admitsRun(queue: Queue, { name, settings, lastJob }: Schedule): boolean {
  const last = queue.find(lastJob);
  if (last === undefined) return true;
  releaseGroupOfRun(queue, last);
  if (last.isStalled) return true;
  if (last.token === 0) return false;
  // If the schedule has changed its group, nothing else keeps the two apart.
  return (
    !queue.holdsGroups || isFinished(last.state) || groupId(last) === groupId({ settings, schedule: name })
  );
}

/** Fires due schedules. All missed times add one job. */
export function fireSchedules(queue: Queue): void {
  const { schedules, draft, now } = queue;
  for (let left = MAX_FIRED; left > 0 && schedules.least <= now; left--) {
    const number = schedules.first;
    const schedule = load(queue, number);
    if (admitsRun(queue, schedule)) {
      const job = create(queue, "", schedule.settings, draft.get(templateId(number)));
      job.dueAt = schedule.nextAt;
      if (queue.holdsGroups) job.schedule = schedule.name;
      place(queue, job);
      schedule.lastJob = job.number;
    }
    schedules.remove(schedule.nextAt, number);
    schedule.nextAt = timeAfter(schedule, now);
    schedules.insert(schedule.nextAt, number);
    draft.update(scheduleId(number), encode(schedule));
  }
}

/** Rewinds schedules to the queue's time: a due run stays due, and the others are recomputed from now. */
export function rewindSchedules(queue: Queue, rewind: Rewind): void {
  const { schedules, draft, now } = queue;
  for (const { rank, number } of schedules.after(BEFORE_ALL, MAX_SCHEDULES)) {
    const schedule = load(queue, number);
    const next = rank <= rewind.from ? now : timeAfter({ ...schedule, nextAt: now }, now);
    if (next >= rank) continue;
    schedules.remove(rank, number);
    schedule.nextAt = next;
    schedules.insert(next, number);
    draft.update(scheduleId(number), encode(schedule));
  }
}

interface Request {
  readonly schedule: Schedule;
  readonly data: Uint8Array;
}

function parse(words: ArgumentReader): Request {
  const name = readName(words, "the name of a schedule");
  const data = words.bytes("a schedule");
  const settings = new GivenSettings();
  const schedule: Schedule = {
    name,
    settings,
    cron: "",
    every: 0,
    zone: "",
    offsets: "",
    nextAt: 0,
    lastJob: 0,
  };
  while (words.more) {
    const option = words.option();
    if (option === "cron") schedule.cron = readName(words, "CRON");
    else if (option === "every") schedule.every = words.integer("EVERY", 1, MAX_DURATION_MS);
    else if (option === "tz") schedule.zone = readName(words, "TZ");
    else if (option === "offsets") schedule.offsets = words.text("OFFSETS", MAX_OFFSETS_BYTES);
    else settings.read(option, words);
  }
  const { cron, every, zone, offsets } = schedule;
  if ((cron === "") === (every === 0)) refuse("a schedule has either CRON or EVERY");
  if (every > 0 && zone + offsets !== "") refuse("EVERY has no time zone");
  if (cron !== "" && words.clusterVersion >= SINCE.unambiguousSchedules)
    refuseAmbiguous(cron, zone, refuseCron);
  if (zone !== "" && offsets === "")
    refuse(`${shown(zone)} is no known time zone; they are named like Europe/Berlin`);
  if (timeAfter(schedule, 0) === Infinity) refuse(`the cron expression ${shown(cron)} matches no day`);
  return { schedule, data };
}

/** For a zone named without offsets, the receiving node adds those from its own time zone database. */
function withOffsets(args: Args, now: number): Args {
  const placeOf = (option: string): number =>
    args.findLastIndex((arg, at) => at >= 3 && at % 2 === 1 && optionName(arg) === option);
  const zone = placeOf("tz") < 0 || placeOf("offsets") >= 0 ? undefined : args[placeOf("tz") + 1];
  const offsets = zone === undefined ? null : offsetsOf(binaryString(zone.subarray(0, MAX_NAME_BYTES)), now);
  return offsets === null ? args : [...args, binaryBytes("offsets"), binaryBytes(offsets)];
}

/** Removes the schedule and returns it. */
function unschedule(queue: Queue, name: string): Schedule | undefined {
  const number = queue.pointer(nameId(name));
  if (number === 0) return undefined;
  const schedule = load(queue, number);
  queue.schedules.remove(schedule.nextAt, number);
  for (const id of [nameId(name), scheduleId(number), templateId(number)]) queue.draft.delete(id);
  return schedule;
}

/** Every process may declare its schedules when it starts: that neither postpones nor drops a run. */
function declare(queue: Queue, { schedule, data }: Request): Reply {
  const { schedules, draft, now } = queue;
  checkSize(queue, "the schedule's data", data);
  const old = unschedule(queue, schedule.name);
  if (schedules.size >= MAX_SCHEDULES) refuse(`a queue has at most ${MAX_SCHEDULES} schedules`);
  const isSame = old?.cron === schedule.cron && old.every === schedule.every && old.zone === schedule.zone;
  schedule.nextAt =
    isSame && (old.every > 0 || old.nextAt <= now)
      ? old.nextAt
      : timeAfter({ ...schedule, nextAt: now }, now);
  schedule.lastJob = old?.lastJob ?? 0;
  const number = ++queue.lastSchedule;
  queue.point(nameId(schedule.name), number, false);
  draft.create(scheduleId(number), encode(schedule));
  draft.create(templateId(number), copyOf(data));
  schedules.insert(schedule.nextAt, number);
  return schedule.nextAt;
}

export const scheduleCommands: readonly CommandSpec[] = [
  queueWrite({
    id: 467,
    name: "queue.schedule",
    syntax: `key name data [CRON expression|EVERY milliseconds] [TZ zone] [OFFSETS table] ${SETTINGS_SYNTAX}`,
    summary: "Creates or replaces a schedule that adds jobs",
    arity: -4,
    resolve: withOffsets,
    parse,
    run: declare,
  }),
  queueWrite({
    id: 468,
    name: "queue.unschedule",
    syntax: "key name",
    summary: "Removes a schedule",
    arity: 3,
    frees: true,
    parse: (words) => readName(words, "the name of a schedule"),
    run: (queue, name) => (unschedule(queue, name) === undefined ? 0 : 1),
  }),
  queueRead({
    id: 469,
    name: "queue.schedules",
    syntax: "key",
    summary: "Lists the schedules, the next one first",
    arity: 2,
    parse: noWords,
    run: (queue) =>
      queue.schedules.after(BEFORE_ALL, MAX_SCHEDULES).map(({ number }) => {
        const { name, cron, every, zone, nextAt } = load(queue, number);
        return mapOf({ name, cron: cron || null, every: every || null, tz: zone || null, "next-at": nextAt });
      }),
  }),
];
