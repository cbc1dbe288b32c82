/**
 * DNS resolution of peers, repeated for each connection because nodes move. A name, such as that of a
 * headless service, may resolve to several nodes, including this one. Each connection starts with an
 * arbitrary one, so every node is reached eventually.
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
