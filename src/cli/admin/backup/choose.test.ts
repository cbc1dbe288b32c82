import { expect, test } from "vitest";
import { type Spec, timeText } from "../../../server/backup/repository/manifest.ts";
import { stored } from "../../../server/backup/repository/repository.testkit.ts";
import { Repository } from "../../../server/backup/repository/repository.ts";
import { choosePoint, endsOfEarlierClusters } from "./choose.ts";

const SPEC: Spec = {
  name: "p",
  replication: "raft",
  replicas: 1,
  shards: 1,
  limits: { maxKeyBytes: 9, maxValueBytes: 9 },
  placement: "spread",
  quorum: null,
  conflicts: null,
};

test("a time is in a gap if the log has stalled or ended there, however briefly", () =>
  Repository.temporary(async (repository) => {
    const keyspaces = [{ spec: SPEC, commandNumber: 0, keys: 0, bytes: 0, shards: [], origins: [] }];
    const first = { ...(await stored(repository, 1000)), keyspaces };
    await repository.commit(first);
    const log = await repository.beginChanges(first.id);
    for (const time of [1100, 1200, 1310, 1400, 1700, 1800]) await log.moment(time);
    await log.close();
    await repository.commit(await stored(repository, 1850));
    const points = await Promise.all(
      [1250, 1400, 1450, 1750, 1810, 1850].map((time) => choosePoint(repository, [], timeText(time))),
    );
    expect(points.map(({ time, isInGap }) => [time, isInGap])).toEqual([
      [1200, false],
      [1400, false],
      [1400, true],
      [1700, false],
      [1800, true],
      [1850, false],
    ]);
  }));

test("a recovered cluster has the data of its predecessors, and skipped tokens prove nothing", () =>
  Repository.temporary(async (repository) => {
    const keyspaces = [{ spec: SPEC, commandNumber: 1e12, keys: 0, bytes: 0, shards: [] }];
    await repository.commit({ ...(await stored(repository, 1000)), keyspaces });
    const newest = { ...(await stored(repository, 2000)), keyspaces, cluster: "d" };
    const endsFor = (recoveredFrom: string[]): Promise<number[]> =>
      endsOfEarlierClusters(repository, { ...newest, recoveredFrom }, [], () => true);
    expect([await endsFor([]), await endsFor(["c"])]).toEqual([[1000], []]);
  }));
