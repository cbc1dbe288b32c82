/** What pages may do. Everything that is not named here is closed to them. */
import type { Database } from "kvorum-client";
import { gateway } from "kvorum-client/gateway";
import { RELEASE } from "../release.ts";
import { authenticate } from "./login.ts";
import { polls } from "./poll.ts";

export const keyspaces = { polls };

export const createApp = (db: Database<typeof keyspaces>) =>
  gateway(db, {
    authenticate,
    release: RELEASE,
    objects: {
      polls: {
        expose: ["vote", "suggest"],
        allow: (_visitor, name) => /^[\w-]{1,40}$/.test(name),
        views: { results: true },
        presence: { views: ["results"] },
      },
    },
  });

export type App = ReturnType<typeof createApp>;
