/** A server: it runs some of the objects, and has a gateway to all of them. Any number may run. */
import { gateway, paged } from "kvorum/gateway";
import type { Db } from "./chat.ts";
import { NAME } from "./names.ts";

export async function serve(db: Db, onError: (error: unknown) => void = console.error) {
  const servers = await Promise.all([db.channels.serve({ onError }), db.users.serve({ onError })]);
  const app = gateway(db, {
    // A name is the whole login. A real site would verify a token here.
    authenticate: ({ token }) => ({ id: NAME.test(token) ? token : "(guest)" }),
    objects: {
      channels: {
        allow: "allow",
        expose: ["join", "leave", "post", "ask", "markRead"],
        callsPerMinute: { ask: 5 },
        views: { history: paged(), unread: true, answering: true },
      },
      users: { allow: ({ id }, name) => id === name, expose: ["deleteAccount"], views: { myChannels: true } },
    },
  });
  /** Lets the running answers finish, and moves the objects to other servers. */
  const handOver = () => Promise.all(servers.map((server) => server.drain().catch(onError)));
  return Object.assign(app, { handOver });
}
export type App = Awaited<ReturnType<typeof serve>>;
