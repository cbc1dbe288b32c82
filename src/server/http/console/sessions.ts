/**
 * Sessions of the console. It sends the header `Kvorum-Console` with every request, with a token if it has one. Whatever has
 * that header is read-only unless its token says otherwise.
 *
 * A token is the session itself, sealed with a key derived from the user's verifier. So it holds at every node, behind a load
 * balancer and after a restart, and one can log in to a cluster that has lost its majority. It contains the password, which is
 * checked like any other: a verifier from a backup is not enough to make a token, and a token does not reveal the password.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes, randomUUID } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { z } from "zod";
import type { KvorumNode } from "../../../node/api.ts";
import { BoundedMap } from "../../security/bounded-map.ts";
import type { ConsoleSettings } from "./settings.ts";

export const UNLOCK_MS = 15 * 60_000;
export const SESSION_MS = 12 * 3_600_000;
const REMEMBERED = 10_000;

const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

const sessionSchema = z.object({
  id: z.uuid(),
  /** Empty, like the password, while the cluster has no users. */
  name: z.string(),
  password: z.string(),
  endsAt: z.number(),
  unlocked: z.object({ id: z.uuid(), until: z.number() }).nullable(),
});
type Session = z.infer<typeof sessionSchema>;

/** Undefined: the request is not from a console. */
export const consoleToken = ({ headers }: { readonly headers: IncomingHttpHeaders }): string | undefined =>
  headers["kvorum-console"]?.toString();

export class ConsoleSessions {
  /** Ids of sessions and unlocks that were ended early at this node. */
  readonly #ended = new BoundedMap<true>(REMEMBERED);
  readonly #node: Pick<KvorumNode, "users">;
  readonly #mode: ConsoleSettings["mode"];
  readonly #now: () => number;

  constructor(node: Pick<KvorumNode, "users">, mode: ConsoleSettings["mode"], now: () => number = Date.now) {
    this.#node = node;
    this.#mode = mode;
    this.#now = now;
  }

  /** The token of a new, locked session. */
  open(name: string, password: string): string {
    return this.#seal(this.#begin(name, password));
  }

  close(token: string | undefined): void {
    const session = this.#find(token);
    if (session !== null) this.#ended.set(session.id, true);
  }

  /** Still to be checked. Null: the token is not that of a user's running session. */
  credentials(token: string): { readonly name: string; readonly password: Uint8Array } | null {
    const session = this.#find(token);
    return session?.name ? { name: session.name, password: Buffer.from(session.password) } : null;
  }

  writes(token: string | undefined): "allowed" | "locked" | "never" {
    if (this.#mode !== "on") return "never";
    const unlocked = this.#find(token)?.unlocked;
    return unlocked && this.#lasts(unlocked.id, unlocked.until) ? "allowed" : "locked";
  }

  /** Returns the token to go on with. */
  allowWrites(token: string | undefined, allow: boolean): string {
    const session = this.#find(token) ?? this.#begin("", "");
    if (session.unlocked !== null) this.#ended.set(session.unlocked.id, true);
    const unlocked = allow ? { id: randomUUID(), until: this.#now() + UNLOCK_MS } : null;
    return this.#seal({ ...session, unlocked });
  }

  #begin(name: string, password: string): Session {
    return { id: randomUUID(), name, password, endsAt: this.#now() + SESSION_MS, unlocked: null };
  }

  #lasts(id: string, until: number): boolean {
    return until > this.#now() && this.#ended.get(id) === undefined;
  }

  #keyOf(name: string): Buffer {
    const users = this.#node.users();
    // Without users there is no secret, and anybody may unlock anyway.
    const secret =
      users.length === 0 ? "" : (users.find((user) => user.name === name)?.verifier ?? randomUUID());
    return createHmac("sha256", secret).update("kvorum console session").digest();
  }

  #seal(session: Session): string {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#keyOf(session.name), nonce);
    const sealed = Buffer.concat([cipher.update(JSON.stringify(session)), cipher.final()]);
    return [Buffer.from(session.name), nonce, sealed, cipher.getAuthTag()]
      .map((part) => part.toString("base64url"))
      .join(".");
  }

  #find(token = ""): Session | null {
    const [name, nonce, sealed, tag] = token.split(".", 4).map((part) => Buffer.from(part, "base64url"));
    if (this.#mode === "off" || nonce?.length !== NONCE_BYTES || tag?.length !== TAG_BYTES) return null;
    const decipher = createDecipheriv(CIPHER, this.#keyOf(name!.toString()), nonce).setAuthTag(tag);
    try {
      const text = Buffer.concat([decipher.update(sealed!), decipher.final()]).toString();
      const session = sessionSchema.parse(JSON.parse(text));
      return this.#lasts(session.id, session.endsAt) ? session : null;
    } catch {
      // Damaged, of another cluster, or sealed before the password changed.
      return null;
    }
  }
}
