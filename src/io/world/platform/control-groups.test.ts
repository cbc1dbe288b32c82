import { expect, test } from "vitest";
import { cpuLimit, memoryLimit, type ReadFile } from "./control-groups.ts";

const machine =
  (groups: string, files: Readonly<Record<string, string>>): ReadFile =>
  (path) =>
    path === "/proc/self/cgroup" ? groups : (files[path.replace("/sys/fs/cgroup/", "")] ?? "");

test("a service has the tightest limits of its own group and its slice", () => {
  const read = machine("0::/a.slice/b.service\n", {
    "a.slice/memory.max": "512\n",
    "a.slice/cpu.max": "150000 100000\n",
    "a.slice/b.service/memory.max": "1024\n",
    "a.slice/b.service/memory.high": "max\n",
    "a.slice/b.service/cpu.max": "max 100000\n",
  });
  expect([memoryLimit(read), cpuLimit(read)]).toEqual([512, 1.5]);
});

test("in version 1, a container has the memory limit of a group that it cannot see", () => {
  const read = machine("4:memory:/task/one\n3:cpu,cpuacct:/task/one\n", {
    "memory/memory.limit_in_bytes": "9223372036854771712\n",
    "memory/memory.stat": "rss 1\nhierarchical_memory_limit 512\n",
    "cpu,cpuacct/cpu.cfs_quota_us": "-1\n",
    "cpu,cpuacct/cpu.cfs_period_us": "100000\n",
    "cpu,cpuacct/task/cpu.cfs_quota_us": "50000\n",
    "cpu,cpuacct/task/cpu.cfs_period_us": "100000\n",
  });
  expect([memoryLimit(read), cpuLimit(read)]).toEqual([512, 0.5]);
});

test("without control groups there is no limit", () => {
  expect([memoryLimit(() => ""), cpuLimit(() => "")]).toEqual([Infinity, Infinity]);
});
