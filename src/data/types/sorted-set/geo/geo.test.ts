import { expect, test } from "vitest";
import { Shard } from "../../../data.testkit.ts";
import { SeededRandom } from "../../../engine/state/random.ts";
import { pointOf, scoreOf } from "./geohash.ts";
import { asin, cos, distance, type Point, sin } from "./sphere.ts";

test("sin, cos and asin agree with Math", () => {
  const errors = Array.from({ length: 2001 }, (_, i) => {
    const x = (i - 1000) / 300;
    return [sin(x) - Math.sin(x), cos(x) - Math.cos(x), asin(i / 2000) - Math.asin(i / 2000)];
  });
  expect(Math.max(...errors.flat().map(Math.abs))).toBeLessThan(1e-15);
});

test("a search matches a brute-force scan, also near the poles and the date line", () => {
  const random = new SeededRandom();
  const nearEdge = (max: number): number =>
    (random.next() < 0.5 ? max : -max) * (1 - 0.999 * random.next() ** 3 - 1e-6);
  const points = Array.from({ length: 400 }, (): Point =>
    pointOf(scoreOf({ longitude: nearEdge(180), latitude: nearEdge(85.05) })),
  );
  const shard = new Shard();
  shard.run("geoadd", "g", ...points.flatMap(({ longitude, latitude }, i) => [longitude, latitude, i]));
  points.forEach((centre, i) => {
    const [east, north] = [10 ** (4 + 3.5 * random.next()), 10 ** (4 + 3.5 * random.next())];
    const shape = i % 2 === 0 ? ["byradius", east] : ["bybox", 2 * east, 2 * north];
    const isWithin = (point: Point): boolean => {
      const corner = { ...point, longitude: centre.longitude };
      return i % 2 === 0
        ? distance(centre, point) <= east
        : distance(centre, corner) <= north && distance(corner, point) <= east;
    };
    const found = shard.run("geosearch", "g", "frommember", i, ...shape, "m") as string[];
    expect(found.sort()).toEqual(points.flatMap((point, at) => (isWithin(point) ? [String(at)] : [])).sort());
  });
});
