/**
 * How names of peers are looked up: anew for each connection, since the nodes behind them move. A name may stand for several
 * nodes, as that of a headless service does, and for the one that asks as well: each connection begins with any of them, so
 * that sooner or later everybody is reached.
 */
import { randomInt } from "node:crypto";
import { lookup } from "node:dns";
import type { LookupFunction } from "node:net";

export function lookupAnyOf(resolve: typeof lookup = lookup): LookupFunction {
  return (name, options, done) => {
    resolve(name, { ...options, all: true }, (error, found) => {
      const start = found === undefined || found.length === 0 ? 0 : randomInt(found.length);
      const addresses = error === null ? [...found.slice(start), ...found.slice(0, start)] : [];
      const [first] = addresses;
      if (options.all === true || first === undefined) done(error, addresses);
      else done(error, first.address, first.family);
    });
  };
}
