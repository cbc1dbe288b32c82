import * as fc from "fast-check";
import type { Wire } from "../../../src/server/resp/client.testkit.ts";
import {
  both,
  type Command,
  command,
  key,
  listOf,
  maybe,
  member,
  orElse,
  type Part,
  word,
} from "./commands.testkit.ts";
import { compareFamily, mostly } from "./family.testkit.ts";

/** Without a bias to round numbers: the order of equal distances is chance. */
const between = (min: number, max: number): Part =>
  fc.noShrink(fc.noBias(fc.integer({ min: min * 1e6, max: max * 1e6 }))).map((n) => String(n / 1e6));

const place = mostly(
  orElse(both(between(13, 14), between(52, 53)), both(between(-180, 180), between(-60, 60))),
  both(word("181", "x", "-inf", "1"), word("86", "", "-90")),
);
const length = mostly(orElse(between(0, 100), between(0, 2000)), word("0", "-1", "x", "50000"));
const unit = mostly(word("km", "KM", "mi"), word("m", "ft", "yd"));
const radius = both(length, unit);
const centre = orElse(both(word("FROMMEMBER"), member), both(word("FROMLONLAT"), place));
const shape = orElse(both(word("BYRADIUS"), radius), both(word("BYBOX"), length, radius));
const area = mostly(both(centre, shape), listOf(orElse(centre, shape), 2, 3));
const options = listOf(
  mostly(
    orElse(
      word("WITHDIST", "WITHHASH", "withcoord"),
      word("ASC", "DESC"),
      both(word("COUNT"), word("1", "3", "0", "x"), maybe(word("ANY"))),
    ),
    word("ANY", "JUNK"),
  ),
  0,
  3,
);
const store = listOf(both(word("STORE"), key), 0, 1);

compareFamily("geo indexes", {
  commands: fc.oneof(
    {
      weight: 5,
      arbitrary: command(
        "GEOADD",
        key,
        listOf(word("NX", "XX", "ch"), 0, 2),
        listOf(both(place, member), 1, 6),
      ),
    },
    ...["GEOPOS", "GEOHASH"].map((name) => command(name, key, listOf(member, 0))),
    command("GEODIST", key, member, member, maybe(unit)),
    command("GEOSEARCH", key, area, options),
    command("GEOSEARCHSTORE", key, key, area, options),
    ...["", "_RO"].flatMap((suffix) => [
      command(`GEORADIUS${suffix}`, key, place, radius, options, store),
      command(`GEORADIUSBYMEMBER${suffix}`, key, member, radius, options, store),
    ]),
  ),
  state: (each) => [
    ["ZRANGE", each, "0", "-1", "WITHSCORES"],
    ["GEORADIUS", each, "13", "52", "30000", "km", "STOREDIST", "distances{t}"],
    ["ZPOPMIN", "distances{t}", "99"],
  ],
  comparable,
  changes: [
    "geoadd a{t} 13 52 m",
    "georadius a{t} 13 52 1 km store b{t}",
    "georadiusbymember a{t} m 1 km storedist c{t}",
    "geosearchstore d{t} a{t} frommember m bybox 1 1 km",
    "georadius a{t} 0 0 1 km store b{t}",
  ],
});

/**
 * The last digits of a stored distance depend on the C library. An error repeats the command's name in the client's
 * letter case.
 */
function comparable(words: Command, reply: Wire): Wire {
  if (Array.isArray(reply)) return (reply as Wire[]).map((part) => comparable(words, part));
  if (typeof reply !== "string") return reply;
  if (words[0] === "ZPOPMIN") return reply.replace(/\d+\.\d+/, (digits) => Number(digits).toPrecision(9));
  return reply.replace(/(?<=specified for )\w+/, (name) => name.toUpperCase());
}
