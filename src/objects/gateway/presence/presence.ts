/** Presence in the objects of one keyspace, at one gateway (SPEC.md). */
import { waitAtMost } from "../../../client/user-code.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { OpenPresence } from "./contract.ts";
import { OpenPages } from "./open-pages.ts";
import { Peers } from "./peers.ts";
import { type RoomHost, type RoomItem, SharedRoom } from "./room.ts";
import { Visits } from "./visits.ts";

/** Leaves that take longer are finished by another gateway. */
const CLOSE_WAIT_MS = 2_000;
const REPEAT_ERROR_MS = 60_000;

export const openPresence: OpenPresence = (access, options, onError, time, allow) => {
  const { driver } = access.caller;
  const rooms = new Map<string, SharedRoom>();
  const pages = new OpenPages();
  let isClosed = false;
  let lastError = { text: "", at: 0 };

  /** What fails here is tried again every few seconds. */
  function report(error: unknown, call?: string): void {
    const [text, at] = [String(error), driver.clock.now()];
    const isKnown = text === lastError.text && at - lastError.at < REPEAT_ERROR_MS;
    if (isKnown || isClosed || driver.closed || isTransient(error)) return;
    lastError = { text, at };
    onError(error, call);
  }

  const peers: Peers<RoomItem> = new Peers(driver, access.names.keyspace, {
    onStart(peer) {
      // Shared rooms go into the first packet, so that the peer's pages see no gap.
      for (const isShared of [true, false])
        for (const room of rooms.values()) if (room.isSharedWith(peer) === isShared) room.introduce(peer);
    },
    onReset: (peer) => rooms.forEach((room, name) => room.onItem(peer, ["close", name])),
    onItem: (peer, item) => rooms.get(item[1])?.onItem(peer, item),
    onRound: () => visits?.sweep([...peers.addresses()]),
    visitorsOf: (object) => pages.of(object),
    onError: report,
  });
  const hasMethods = options !== null && (options.join ?? options.leave) !== undefined;
  const visits = hasMethods
    ? new Visits({ access, address: peers.address, allow, time, report }, options)
    : null;
  const host: RoomHost = { driver, options, peers, visits, rooms };
  const forgetClient = driver.onClose(() => void peers.close());
  if (options !== null) peers.start("sharing");

  return {
    list(name, page) {
      peers.start("answering");
      return pages.add(name, page);
    },
    room(name, listener) {
      const room = rooms.get(name) ?? new SharedRoom(host, name);
      rooms.set(name, room);
      room.listener = listener;
      return room;
    },
    async close() {
      for (const room of rooms.values()) room.clear();
      await waitAtMost(driver.clock, CLOSE_WAIT_MS, visits?.settled());
      isClosed = true;
      visits?.close();
      forgetClient();
      await peers.close();
    },
  };
};
