/** How relay and worker talk to the site, which shows their steps, plays the mail service, and may answer with kill -9. */
import type { Addresses } from "./shop.ts";

export type Moment = "relay" | "payment" | "stock" | "mail";

export interface Report {
  /** Its number, or the id of its first job. */
  readonly order: number | string;
  readonly text?: string;
  /** Now would be the worst time to die. */
  readonly moment?: Moment;
}

export type Assignment = Addresses & { readonly site: string };

export async function post(url: string, body: Report, key = ""): Promise<void> {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": key },
    body: JSON.stringify(body),
  });
  const answer = await response.text();
  if (!response.ok) throw new Error(`${url} answered ${response.status}: ${answer}`);
}
