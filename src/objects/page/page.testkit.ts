/** A page with a scripted gateway, in virtual time. */
import type { AppType } from "../protocol/app.ts";
import type { GatewayMessage, PageMessage } from "../protocol/messages.ts";
import type { Wire } from "../protocol/values.ts";
import { connectPage } from "./connect.ts";
import type { PageOptions, SocketEvents } from "./options.ts";

export type App = AppType<{
  lists: {
    view: readonly unknown[];
    methods: { add(item: unknown): number; tell(): AsyncGenerator<number> };
    visitor: string;
    state: number;
    event: string;
  };
}>;

export const LIMITS = { frameBytes: 1000, openCalls: 64, rate: 200 };
export const REFUSAL = { code: "forbidden", message: "No.", definite: true };

export const settle = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));
export const view = (id: number, value: Wire): GatewayMessage => ({ type: "view", id, delta: ["=", value] });
export const outcome = (reply: Promise<unknown>): Promise<unknown> => reply.catch((error: unknown) => error);

export function scene(options: PageOptions = {}) {
  let now = 0;
  const timers = new Set<{ at: number; fire(): void }>();
  const sockets: { events: SocketEvents; frames: string[]; at: number }[] = [];
  const page = connectPage<App>("/kvorum", {
    socket(_url, events) {
      const frames: string[] = [];
      sockets.push({ events, frames, at: now });
      return { send: (frame) => void frames.push(frame), close: () => undefined };
    },
    clock: {
      now: () => now,
      setTimer(delay, fire) {
        const timer = { at: now + delay, fire };
        timers.add(timer);
        return { cancel: () => void timers.delete(timer) };
      },
    },
    random: { next: () => 0.5 },
    ...options,
  });
  const say = (...messages: GatewayMessage[]): Promise<void> => {
    sockets.at(-1)!.events.onMessage(JSON.stringify(messages));
    return settle();
  };
  const pass = async (duration: number): Promise<void> => {
    for (const end = now + duration; now < end;) {
      await settle();
      now = Math.min(end, ...[...timers].map(({ at }) => at));
      for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.fire();
    }
    await settle();
  };
  return {
    page,
    list: page.lists.get("a"),
    sockets,
    timers,
    say,
    pass,
    sent: (type: PageMessage["type"]) =>
      sockets
        .at(-1)!
        .frames.flatMap((frame) => JSON.parse(frame) as PageMessage[])
        .filter((each) => each.type === type),
    async welcome(visitor = "ada", limits = LIMITS, byToken = false) {
      sockets.at(-1)!.events.onOpen();
      await settle();
      await say({
        type: "welcome",
        revision: 1,
        visitor,
        byToken,
        key: "me",
        time: now,
        heartbeat: 5000,
        limits,
      });
    },
    async lose() {
      sockets.at(-1)!.events.onClose();
      await pass(4000);
    },
  };
}
