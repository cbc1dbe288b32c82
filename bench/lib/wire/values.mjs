/** What a load writes: always its `value`, or with `valueBytes` another slice of one long text each time. */
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { keyName, PerKey } from "./connection.mjs";

/** @import { Load } from "../generator.mjs" */

/** Far more than a compressor looks back. */
const TEXT_BYTES = 1 << 20;

/**
 * The names of the fields repeat and their values do not, so it compresses about as an application's data does.
 * @param {number} bytes
 */
function jsonText(bytes) {
  let text = "";
  while (text.length < bytes)
    text += JSON.stringify({
      id: randomUUID(),
      email: `${randomInt(2 ** 40).toString(36)}@example.com`,
      status: ["open", "paid", "shipped"][randomInt(3)],
      createdAt: 1.7e12 + randomInt(1e11),
      items: [{ product: randomInt(1e6), quantity: randomInt(1, 10), price: randomInt(1e5) / 100 }],
    });
  return text;
}

/**
 * Settings that are mostly at their defaults, which compress far better.
 * @param {number} bytes
 */
function repetitiveText(bytes) {
  const names = [
    "billing",
    "comments",
    "digest",
    "invitations",
    "mentions",
    "releases",
    "security",
    "surveys",
  ];
  let text = "";
  while (text.length < bytes)
    text += JSON.stringify({
      user: randomInt(1e9),
      locale: "en-GB",
      notifications: names.map((topic) => ({
        topic,
        email: randomInt(8) > 0,
        push: false,
        schedule: "daily",
      })),
    });
  return text;
}

let text = "";

/**
 * The requests that `make` makes for the key of a number.
 * @type {(load: Partial<Load>, make: (key: string, value: string) => string) => Pick<PerKey, "get">}
 */
export function writesOf({ value = "", valueBytes, json = false, repetitive = false }, make) {
  if (valueBytes === undefined) return new PerKey((key) => make(key, value));
  const bytes = Math.max(TEXT_BYTES, 2 * valueBytes);
  if (text.length < bytes)
    text = json ? (repetitive ? repetitiveText : jsonText)(bytes) : randomBytes(bytes).toString("base64");
  return {
    get(number) {
      const at = Math.floor(Math.random() * (text.length - valueBytes));
      return make(keyName(number), text.slice(at, at + valueBytes));
    },
  };
}
