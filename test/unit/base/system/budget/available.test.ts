// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { createMemoryMeter } from "../../../../../src/base/system/budget/available.ts";

const MIB = 2 ** 20;

/** Measures a machine of 4 GiB with these files. Numbers are mebibytes, also in the result. */
function measure(
  t: TestContext,
  files: Record<string, string | number>,
  [available, swap] = [3000, 0],
) {
  const root = mkdtempSync(join(tmpdir(), "azimuth-meter-"));
  t.after(() => rmSync(root, { recursive: true }));
  const meminfo = `MemTotal:  ${4096 * 1024} kB\nMemAvailable:  ${available * 1024} kB\nSwapFree:  ${swap * 1024} kB\n`;

  for (const [name, content] of Object.entries({ ...files, "proc/meminfo": meminfo })) {
    const path = join(root, name.startsWith("proc/") ? name : `sys/fs/cgroup/${name}`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === "number" ? `${content * MIB}\n` : content);
  }
  const figures = createMemoryMeter(root)();
  return [figures.limit / MIB, figures.available / MIB];
}

const SERVICE = {
  "proc/self/cgroup": "0::/system.slice/azimuth.service\n",
  "system.slice/azimuth.service/memory.max": 512,
  "system.slice/azimuth.service/memory.high": "max\n",
  "system.slice/azimuth.service/memory.current": 500,
  "system.slice/azimuth.service/memory.stat": `anon 1\ninactive_file ${200 * MIB}\nactive_file ${50 * MIB}\nslab_reclaimable ${10 * MIB}\n`,
};

test("without a cgroup the machine's memory is used, including free swap", (t) => {
  assert.deepEqual(measure(t, {}, [3000, 100]), [4096, 3100]);
});

test("the page cache of a cgroup counts as available", (t) => {
  assert.deepEqual(measure(t, SERVICE), [512, 272]);
});

test("memory.high is a limit, since it throttles the answers", (t) => {
  const files = { ...SERVICE, "system.slice/azimuth.service/memory.high": 400 };
  assert.deepEqual(measure(t, files), [400, 160]);
});

test("the limit of a parent cgroup or the machine applies if it has less memory left", (t) => {
  const parent = {
    "system.slice/memory.max": 1024,
    "system.slice/memory.current": 1000,
    "system.slice/memory.stat": "",
  };
  assert.deepEqual(measure(t, { ...SERVICE, ...parent }), [1024, 24]);
  assert.deepEqual(measure(t, SERVICE, [100, 0]), [4096, 100]);
});

test("swap counts as far as the cgroup may use it", (t) => {
  const limited = {
    "system.slice/azimuth.service/memory.swap.max": 64,
    "system.slice/azimuth.service/memory.swap.current": 14,
  };
  assert.deepEqual(measure(t, { ...SERVICE, ...limited }, [3000, 1000]), [512, 322]);
  assert.deepEqual(measure(t, SERVICE, [3000, 1000]), [512, 1272]);
});

test("a container with cgroup v1 finds its cgroup at the top of the mount", (t) => {
  const files = {
    "proc/self/cgroup": "5:cpu,cpuacct:/docker/a1\n4:memory:/docker/a1\n0::/\n",
    "memory/memory.limit_in_bytes": 256,
    "memory/memory.usage_in_bytes": 200,
    "memory/memory.stat": `inactive_file 1\ntotal_inactive_file ${100 * MIB}\n`,
  };
  assert.deepEqual(measure(t, files), [256, 156]);
});
