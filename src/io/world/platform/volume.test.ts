import { statfsSync } from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { afterEach, expect, test, vi } from "vitest";
import { volumeOf } from "./volume.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  syncBuiltinESMExports();
});

const [VIRTIOFS, ZFS] = [0x65735546, 0x2fc12fc1];
const MIB = 1024 * 1024;
const sized = (blockBytes: number) => ({ totalBytes: 100 * blockBytes, freeBytes: 10 * blockBytes });

function nodeTells(stats: { type: number; bsize: number; frsize?: number }): void {
  const counts = { blocks: 100, bfree: 20, bavail: 10, files: 0, ffree: 0 };
  vi.spyOn(files, "statfs").mockResolvedValue({ ...counts, ...stats } as Awaited<
    ReturnType<typeof files.statfs>
  >);
  syncBuiltinESMExports();
}

test("blocks are counted in frsize where Node tells it", async () => {
  nodeTells({ type: VIRTIOFS, bsize: MIB, frsize: 16_384 });
  expect(await volumeOf(tmpdir())).toEqual(sized(16_384));
});

test.each([VIRTIOFS, ZFS])(
  "where it tells only a large bsize, the system is asked (type %i)",
  async (type) => {
    nodeTells({ type, bsize: MIB });
    expect(await volumeOf(tmpdir())).toEqual(sized(statfsSync(tmpdir()).bsize));
  },
);

test.each([
  [VIRTIOFS, 4096],
  [ZFS, 2 * MIB],
])("without the program stat, a file system of type %i has blocks of %i bytes", async (type, blockBytes) => {
  vi.stubEnv("PATH", "/nowhere");
  nodeTells({ type, bsize: 2 * MIB });
  expect(await volumeOf(tmpdir())).toEqual(sized(blockBytes));
});
