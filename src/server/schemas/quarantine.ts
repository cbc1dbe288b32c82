/** Quarantine over HTTP: what `GET /v1/quarantine` answers, and what `POST /v1/admin` takes. */
import { z } from "zod";
import { EVIDENCE, HARMS } from "../../api/quarantine.ts";
import { FINGERPRINT } from "../../api/quarantine.ts";
import { MAX_INCIDENTS, MAX_REQUEST_CHARACTERS } from "../../node/catalog/quarantine/cases.ts";

const fingerprint = z.string().toLowerCase().regex(FINGERPRINT, "must be 20 hexadecimal digits");
const name = z.string().min(1).max(256);
const time = z.number().min(0).max(Date.UTC(9999, 0)).meta({ description: "Milliseconds since 1970." });

const incident = z.strictObject({
  victim: name,
  event: name,
  at: time,
  harm: z.enum(HARMS),
  evidence: z.enum(EVIDENCE),
});

/** Only of a service: Kvorum's own requests are reported by the nodes that ran them. */
const accusation = z.strictObject({
  fingerprint,
  service: name,
  request: z.string().max(MAX_REQUEST_CHARACTERS),
  incidents: z.array(incident).min(1).max(MAX_INCIDENTS),
  until: time,
});

export const quarantineRequests = [
  z.strictObject({ type: z.literal("quarantine-release"), fingerprint }),
  z.strictObject({ type: z.literal("quarantine-skip"), fingerprint }),
  z.strictObject({ type: z.literal("quarantine-accuse"), accusation }),
  z.strictObject({ type: z.literal("quarantine-acquit"), fingerprint }),
] as const;

export const quarantineInfo = z.looseObject({
  cases: z.array(
    z.looseObject({
      ...accusation.shape,
      service: name.nullable().meta({ description: "Behind a proxy; null: Kvorum's own nodes." }),
      state: z.enum(["suspected", "quarantined"]),
    }),
  ),
  held: z.array(
    z.looseObject({
      fingerprint,
      group: z.int(),
      keyspace: z.string(),
      shard: z.int(),
      index: z.int(),
      awaited: z
        .array(z.string())
        .meta({ description: "Nodes that the shard waits for; none: for an operator." }),
    }),
  ),
});
