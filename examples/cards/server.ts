/** A server: it runs some of the tables, and has a gateway to all of them. */
import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { connect, served } from "kvorum/client";
import { gateway, type LoginRequest } from "kvorum/gateway";
import { z } from "zod";
import { assignment } from "../web/process.ts";
import { START_MS } from "../web/run.ts";
import { HOST } from "../web/site.ts";
import { DECK, REACTIONS, SUITS } from "./rules.ts";
import { type Player, Table } from "./table.ts";

const MOODS = ["Bold", "Sly", "Lucky", "Calm", "Swift", "Merry", "Wily", "Grand"];
const ANIMALS = ["Fox", "Otter", "Heron", "Lynx", "Badger", "Wren", "Moose", "Hare"];

/** Each tab is a guest. Its public id is the hash of its secret, so nobody can take another's seat. */
function authenticate({ token }: LoginRequest): Player | null {
  const hash = createHash("sha256").update(token).digest();
  const name = `${MOODS[hash[0]! % MOODS.length]} ${ANIMALS[hash[1]! % ANIMALS.length]}`;
  return token === "" ? null : { id: hash.toString("base64url", 0, 12), name };
}

const { url, name, port } = assignment<{ url: string; name: string; port: number }>();
const onError = (error: unknown): void => console.error(`${name}: ${String(error)}`);

const tables = served(Table, {
  shards: 1,
  schemas: { play: z.tuple([z.int(), z.enum(DECK), z.enum(SUITS)]), draw: z.tuple([z.int()]) },
});
const db = await connect(url, { keyspaces: { tables }, ensure: true, openTimeout: START_MS });
const server = await db.tables.serve({ name, onError });

const app = gateway(db, {
  authenticate,
  onError,
  objects: {
    tables: {
      expose: ["play", "draw"],
      allow: (_player, table) => /^[\w-]{1,40}$/.test(table),
      view: "view",
      // A page's state is the place of the card that its player is touching.
      presence: {
        show: ({ id }) => ({ id }),
        join: "join",
        leave: "leave",
        state: z.int().nullable(),
        events: z.enum(REACTIONS),
      },
    },
  },
});
export type App = typeof app;

// The site asks which tables live here, to label its buttons.
const http = createServer((_request, response) => response.end(JSON.stringify(server.objects())));
app.attach(http);
http.listen(port, HOST);
