import { expect, test } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import { element, Harm } from "../../../node/cluster/repair/harm.testkit.ts";
import { Backups } from "../../../server/backup/cluster/backups.ts";
import { Holder } from "../../../server/backup/cluster/holder.ts";
import { Repository } from "../../../server/backup/repository/repository.ts";
import { SUPERVISION } from "../../../server/backup/restore.testkit.ts";
import { takeBackup } from "../../../server/backup/take.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";

test("a test restore names damaged keys, and fails until they are repaired", () =>
  Repository.temporary(async (repository) => {
    const source = new Harm(1);
    const backUp = async () => {
      const chunks = new Map<string, Uint8Array>();
      // In memory first, since virtual time does not wait for a real disk.
      const put = async (hash: string, chunk: Uint8Array) => chunks.set(hash, chunk).size;
      const sink = { key: null, put, commit: async () => undefined };
      const backups = new Backups(new Holder(source.host("n1").node!));
      const { manifest } = await passing(source.cluster, takeBackup(backups, ["u"], sink, SUPERVISION));
      for (const [hash, chunk] of chunks) await repository.put(hash, chunk);
      await repository.commit(manifest);
    };
    const verify = async (flag: string) => {
      const { run, out, err } = fakeProcess();
      return { code: await run("backup", "verify", repository.storage.place, flag), text: out() + err() };
    };
    source.run("sadd u:set a b", "set u:intact 1");
    source.remember();
    source.run("srem u:set a");
    source.revert("n1", element("a"));
    await backUp();
    expect(await verify("--test")).toEqual({ code: 1, text: expect.stringMatching(/1 damaged key: .u:set/) });
    expect(await verify("--strict")).toEqual({ code: 2, text: expect.stringMatching(/Write --test/) });

    source.run("del u:set");
    source.pass(1000);
    await backUp();
    expect(await verify("--test")).toEqual({
      code: 1,
      text: expect.stringMatching(/all equal[^]*1 of 2 backups is not whole/),
    });
    await repository.exclusively(() => repository.prune(1));
    expect(await verify("--test")).toEqual({ code: 0, text: expect.stringMatching(/1 key, all equal/) });
  }));
