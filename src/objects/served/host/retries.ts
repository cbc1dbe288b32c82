/**
 * An operator's retry or discard of waiting work. It runs as a call of the object, so it commits with its reply, and
 * takes effect once (../schedule/SPEC.md, SW3).
 */
import type { Action } from "../../../api/objects/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import { adopted } from "../../classes/releases/signature.ts";
import { refusal } from "../../state/errors.ts";
import { doubtLists, listOfMessage } from "../lists/sending.ts";
import { findReceiver } from "../messaging/draft.ts";
import type { Message } from "../messaging/sent.ts";
import type { OwnedActivation } from "../owner/owned-object.ts";
import { endWork } from "../schedule/endings.ts";
import type { Schedule } from "../schedule/schedule.ts";
import type { Note } from "../schedule/waiting-list.ts";
import { nextBacklog } from "../tables/triggers/backlog.ts";
import { uniqueId } from "../unique-id.ts";

/** `args`: the ids as JSON, or null for all. Returns for how many it has done something. */
export function actOn(activation: OwnedActivation, action: Action, args: string): number {
  const {
    object,
    loaded: { schedule },
  } = activation;
  const ids: unknown = JSON.parse(args);
  if (ids !== null && !Array.isArray(ids))
    throw refusal(new KvorumError("bad-request", `A ${action} takes a list of ids.`));
  if (schedule === null) return 0;
  // Receipts remove messages between two commits.
  activation.scheduleRunner.waiting.prune();
  const chosen = ids && new Set<unknown>(ids);
  const notes = schedule.waiting.all().filter(({ id }) => chosen?.has(id) ?? true);
  // Refused messages are sent again in their first order.
  const placeOf = ({ kind, key }: Note): number => (kind === "message" ? Number(key) : 0);
  const rows = [...schedule.sent.all.values()].filter(listOfMessage);
  let done = 0;
  for (const note of notes.sort((a, b) => placeOf(a) - placeOf(b)))
    if (
      action === "retry"
        ? retry(activation, schedule, note)
        : discard(activation, schedule, note, ids === null)
    )
      done++;
  // A list would be wrong without its row, so that is sent anew.
  const dropped = rows.filter((row) => !schedule.sent.all.has(row.id));
  doubtLists(
    activation.loaded,
    dropped.flatMap((row) => listOfMessage(row) ?? []),
  );
  queueMicrotask(() => object.guard(() => object.takeBack()));
  return done;
}

/** The work gets the signature of the running code, as if that had asked for it, so it waits for no other release. */
function retry(activation: OwnedActivation, { timers, work, sent, waiting }: Schedule, note: Note): boolean {
  const {
    object: { host, crashes },
    scheduleRunner,
  } = activation;
  const [{ kind, key }, now] = [note, host.time()];
  const signatureOf = ({ method, signature }: { method: string; signature?: string | undefined }) =>
    signature && adopted(signature, host.definition.signatures.get(method)?.text);
  // The listing runs again as this call ends.
  if (kind === "listing") return true;
  if (kind === "timer") {
    const timer = timers.get(key)!;
    // One that is due may have begun at a former owner, and its id keeps its calls from running twice.
    const { id, at } = timer.at <= now ? timer : { id: uniqueId(host.caller.driver), at: now };
    timers.set({ ...timer, id, at, failures: 0, signature: signatureOf(timer) });
    waiting.set({ ...note, position: id });
    crashes.endPause(timer);
  } else if (kind === "work") {
    const stored = work.get(key)!;
    // An attempt that has timed out may still be running.
    if (work.failed.has(key)) activation.background?.abandon(key);
    work.set({ ...stored, failure: undefined, signature: signatureOf(stored) });
    activation.background?.retry(key);
    crashes.endPause(stored);
  } else if (kind === "trigger") {
    if (note.cause === "no-trigger") return false;
    activation.tables!.triggers.resume(true);
    crashes.endPause({ method: nextBacklog(activation.loaded.tables!, key)!.method, args: key });
  } else {
    const message = sent.all.get(Number(key))!;
    const receiver = findReceiver(host.caller.handles, message.keyspace);
    if (receiver === undefined) return false;
    const renewed = (each: Message): Message => ({
      ...each,
      signature: adopted(each.signature, receiver.signatureOf(each.method)),
    });
    if (sent.refused.has(message.id)) {
      sent.discard(message.id);
      scheduleRunner.send(renewed(message));
    } else scheduleRunner.restart(sent.resend(sent.rewrite(message, renewed)));
  }
  return true;
}

function discard(activation: OwnedActivation, schedule: Schedule, note: Note, isAll: boolean): boolean {
  const { timers, sent } = schedule;
  const { kind, key } = note;
  if (kind === "listing") return false;
  if (kind === "trigger") return note.cause === "failing" && activation.tables!.triggers.skipFailed(key);
  if (kind === "work") endWork(activation.object.host, schedule, key, { outcome: "discarded" });
  else if (kind === "timer") {
    const { refused, ending } = timers.get(key)!;
    // Discarded work is promised its ending, so that is given up only by its id.
    if (ending !== undefined && isAll) return false;
    if (refused !== undefined) sent.discard(refused);
    timers.remove(key);
  } else if (sent.refused.has(Number(key))) sent.discard(Number(key));
  else activation.scheduleRunner.restart(sent.skip(sent.all.get(Number(key))!, isAll ? Infinity : 1));
  return true;
}
