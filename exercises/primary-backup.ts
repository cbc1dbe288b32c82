/**
 * A primary and its backups (docs/course/primary-and-backups.md) keep a list of numbers, on three nodes. Messages are
 * lost, delayed and duplicated, and nodes crash and start again with what they have persisted.
 *
 * An authority issues views. A `view` has a `number`, and lists its `nodes`: the primary, and then its backups, if any.
 * A node starts with the last view that it has heard of, and gets later ones as the input `view`, at times late or
 * never. Each view has a node with every committed value, but that need not be its primary. There are no leases.
 *
 * A request `append` brings a new `value`, and a request `read` wants the list as an array. Each is sent only once. A
 * node that is not the primary of its view ignores them.
 *
 * - A value is committed when all nodes of the view have it on disk. Only then reply to its append, or show it in a read.
 * - A read shows every value that was acknowledged or read before it came, and all reads show one order.
 * - After a crash or a new view, the primary may drop requests for up to 10 s. It must answer all others, as long as it
 *   stays up and the view lasts. Lost messages may delay that.
 *
 * To act later, return `{ type: "set-timer", timer: "again", min: 100, max: 100 }`. To write to the disk, return
 * `{ type: "persist", state }`, and find that state as `stored` in the setup.
 *
 * Hints beyond the chapter:
 *
 * - Store, with the log, the view in which the replica got it. An old primary's log may be longer than the most recent
 *   one, but its extra entries were never acknowledged, and are dropped.
 * - A replica that learns of a view from a message persists it before answering, or a restart would let it obey the old
 *   primary again.
 * - The primary confirms its view with the backups before it answers a read. A confirmation names its read, since an
 *   earlier one may predate a failover.
 *
 * To test your program:
 *
 *     npm run exercise primary-backup
 */
import type { Effect, NewView, Setup, Step, View } from "./runner/contract.ts";

type Message = { log: number[] };
type Stored = number[];

export default function primaryBackup(
  { self, stored }: Setup<Stored>,
  view: View,
): Step<Message, Stored, NewView> {
  let log = stored ?? [];
  return (_now, input) => {
    if (input.type === "view") view = input.view;
    if (input.type === "message") {
      log = input.message.log;
      return [{ type: "persist", state: log }];
    }
    const [primary, ...backups] = view.nodes;
    if (input.type !== "request" || self !== primary) return [];
    if (input.operation === "read") return [{ type: "reply", id: input.id, value: log }];
    log = [...log, input.value];
    return [
      { type: "persist", state: log },
      ...backups.map((to): Effect<Message> => ({ type: "send", to, message: { log } })),
      { type: "reply", id: input.id },
    ];
  };
}
