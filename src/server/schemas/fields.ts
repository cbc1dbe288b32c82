/** Fields that administrative requests share with the requests for data. */
import { z } from "zod";

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** Bytes in JSON: text stands for its UTF-8, anything else is given in base64. */
export const bytes = z
  .union(
    [z.string(), z.strictObject({ base64: z.string().regex(BASE64, "expected base64") })],
    'expected text, or { "base64": "…" } for bytes that are not UTF-8',
  )
  .transform((value) =>
    typeof value === "string" ? Buffer.from(value, "utf8") : Buffer.from(value.base64, "base64"),
  )
  .meta({ description: "Text, encoded as UTF-8, or { base64 } for bytes that are not UTF-8." });

export const transactionId = z
  .string()
  .regex(/^\d{1,20}\.\d{1,20}\.\d{1,20}$/, "expected the id of a transaction");
