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
/** A page whose visit is not handed over by then begins another at its next gateway. */
const HANDOVER_WAIT_MS = 1_000;
const VACATED_CHECK_MS = 50;
const REPEAT_ERROR_MS = 60_000;

export const openPresence: OpenPresence = (access, options, onError, time, allow) => {
  const { driver } = access.caller;
  const rooms = new Map<string, SharedRoom>();
  /** By gateway, the names of the rooms that it has open. */
  const roomsAt = new Map<string, Set<string>>();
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
    onReset(peer) {
      roomsAt.delete(peer);
      rooms.forEach((room, name) => room.onItem(peer, ["close", name]));
    },
    onItem(peer, item) {
      const [type, name] = item;
      if (type === "close") roomsAt.get(peer)?.delete(name);
      else if (type === "open" || type === "have")
        roomsAt.set(peer, (roomsAt.get(peer) ?? new Set<string>()).add(name));
      rooms.get(name)?.onItem(peer, item);
    },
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
      const others = [...roomsAt].flatMap(([peer, names]) => (names.has(name) ? peer : []));
      const room = rooms.get(name) ?? new SharedRoom(host, name, others);
      rooms.set(name, room);
      room.listener = listener;
      return room;
    },
    handOver: (keys) =>
      waitAtMost(
        driver.clock,
        HANDOVER_WAIT_MS,
        Promise.all(Array.from(rooms.values(), (room) => room.handOver(keys))),
      ),
    async vacated() {
      const awaitsPage = (): boolean => [...rooms.values()].some((room) => room.awaitsPage);
      // Nobody could tell that its pages were gone for a moment.
      if ((visits === null && peers.isAlone) || !awaitsPage()) return;
      while (awaitsPage() && !driver.closed) await driver.sleep(VACATED_CHECK_MS);
      await waitAtMost(driver.clock, CLOSE_WAIT_MS, visits?.settled());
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
