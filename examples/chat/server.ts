/** A server: it runs some of the objects, and has a gateway to all of them. Any number may run. */
import { gateway, paged } from "kvorum/gateway";
import { type Db, NAME } from "./chat.ts";

export async function serve(db: Db, onError: (error: unknown) => void = console.error) {
  await Promise.all([db.channels.serve({ onError }), db.users.serve({ onError })]);
  return gateway(db, {
    // A name is the whole login. A real site would verify a token here.
    authenticate: ({ token }) => ({ id: NAME.test(token) ? token : "(guest)" }),
    objects: {
      channels: {
        allow: "allow",
        expose: ["join", "leave", "post", "ask", "markRead"],
        callsPerMinute: { ask: 5 },
        views: { history: paged(), unread: true },
      },
      users: { allow: ({ id }, name) => id === name, expose: ["deleteAccount"], views: { myChannels: true } },
    },
  });
}
export type App = Awaited<ReturnType<typeof serve>>;
