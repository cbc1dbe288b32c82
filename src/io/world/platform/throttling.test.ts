import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { watchThrottling } from "./throttling.ts";

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

/** A process in `groups`, of which the one in `folder` has a limit. */
function limited(groups: string, folder: string) {
  let [all, throttled] = [1000, 900];
  const watch = watchThrottling((path) => {
    if (path === "/proc/self/cgroup") return groups;
    return path === `${folder}/cpu.stat`
      ? `usage_usec 5\nnr_periods ${all}\nnr_throttled ${throttled}\nnr_bursts 0\n`
      : "";
  });
  function pass(seconds: number, periodsPerSecond: number, ratio: number): [number, boolean] {
    for (let second = 0; second < seconds; second++) {
      all += periodsPerSecond;
      throttled += periodsPerSecond * ratio;
      vi.advanceTimersByTime(1000);
    }
    return [watch.ratio(), watch.isLasting()];
  }
  return { watch, pass };
}

const SERVICE = ["0::/system.slice/kvorum.service\n", "/sys/fs/cgroup/system.slice/kvorum.service"] as const;

test.each([
  ["a service, version 2", ...SERVICE],
  ["its slice, version 2", SERVICE[0], "/sys/fs/cgroup/system.slice"],
  ["a container, version 2", "0::/\n", "/sys/fs/cgroup"],
  ["a group, version 1", "3:cpuset:/\n2:cpuacct:/\n1:cpu:/a\n0::/\n", "/sys/fs/cgroup/cpu/a"],
  ["a container, version 1", "4:cpu,cpuacct:/docker/1f\n", "/sys/fs/cgroup/cpu,cpuacct"],
])("the limit of %s is reported while it throttles", (_, groups, folder) => {
  const { pass } = limited(groups, folder);
  expect(pass(30, 10, 0.5)).toEqual([0.5, true]);
  expect(pass(30, 10, 0)).toEqual([0, false]);
});

test("a burst does not count as lasting, although the kernel counts no periods while the process idles", () => {
  const { pass } = limited(...SERVICE);
  expect(pass(15, 10, 1)).toEqual([0.5, false]);
  expect(pass(15, 0, 0)).toEqual([0.5, false]);
});

test("a long start can be forgotten", () => {
  const { watch, pass } = limited(...SERVICE);
  pass(63, 10, 1);
  watch.forget();
  expect(pass(5, 10, 0)).toEqual([0, false]);
});

test("a system without control groups is never throttled", () => {
  expect(limited("", "/sys/fs/cgroup").pass(30, 10, 1)).toEqual([0, false]);
});
