// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  createMemoryMeter,
  findSmallestLimit,
} from "../../../../../src/base/system/budget/available.ts";

const MIB = 2 ** 20;
const KERNEL = `SReclaimable: ${200 * 1024} kB\nSUnreclaim: ${20 * 1024} kB\nVmallocUsed: ${10 * 1024} kB\n`;

/** Makes a machine of 4 GiB with these files, whose kernel must keep 30 MiB. Numbers are mebibytes. */
function createRoot(
  t: TestContext,
  files: Record<string, string | number>,
  [available, swap] = [3000, 0],
) {
  const root = mkdtempSync(join(tmpdir(), "azimuth-meter-"));
  t.after(() => rmSync(root, { recursive: true }));
  const meminfo = `MemTotal:  ${4096 * 1024} kB\nMemAvailable:  ${available * 1024} kB\nSwapFree:  ${swap * 1024} kB\n${KERNEL}`;

  for (const [name, content] of Object.entries({ ...files, "proc/meminfo": meminfo })) {
    const path = join(root, name.startsWith("proc/") ? name : `sys/fs/cgroup/${name}`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === "number" ? `${content * MIB}\n` : content);
  }
  return root;
}

/** Returns the limit and the available memory in mebibytes. */
function measure(...machine: Parameters<typeof createRoot>) {
  const figures = createMemoryMeter(createRoot(...machine))();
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

/** A container with cgroup v1 and no limit of its own, below parents with these limits. */
function makeContainer(memoryMiB: number | null, withSwapMiB: number | null = null) {
  const toText = (mib: number | null) => (mib === null ? "9223372036854771712" : mib * MIB);
  return {
    "proc/self/cgroup": "4:memory:/kubepods/a1\n",
    "memory/memory.limit_in_bytes": `${toText(null)}\n`,
    "memory/memory.usage_in_bytes": 200,
    "memory/memory.swappiness": "60\n",
    "memory/memory.stat": `hierarchical_memory_limit ${toText(memoryMiB)}\nhierarchical_memsw_limit ${toText(withSwapMiB)}\ntotal_swap ${8 * MIB}\n`,
  };
}

test("a container with cgroup v1 finds the limits of parents that it cannot see", (t) => {
  assert.deepEqual(measure(t, makeContainer(512)), [512, 312]);
  assert.deepEqual(measure(t, makeContainer(512, 612), [3000, 1000]), [512, 404]);
  assert.deepEqual(measure(t, makeContainer(512), [3000, 1000]), [512, 1312]);
  assert.deepEqual(measure(t, makeContainer(null), [3000, 1000]), [4096, 4000]);
});

test("heaps are sized by the smallest limit on the path", (t) => {
  const parent = { "system.slice/memory.max": 400, "system.slice/memory.current": 1 };
  const roots = [makeContainer(512), { ...SERVICE, ...parent }, {}].map((f) => createRoot(t, f));
  assert.deepEqual(
    roots.map((root) => findSmallestLimit(root) / MIB),
    [512, 400, Infinity],
  );
});

test("with a swappiness of 0, swap counts for the machine, but not at a limit", (t) => {
  const never = { "proc/sys/vm/swappiness": "0\n" };
  assert.deepEqual(measure(t, { ...SERVICE, ...never }, [3000, 1000]), [512, 272]);
  assert.deepEqual(measure(t, never, [3000, 1000]), [4096, 4000]);
  const container = { ...makeContainer(512), "memory/memory.swappiness": "0\n" };
  assert.deepEqual(measure(t, container, [3000, 1000]), [512, 312]);
});

test("a limit of swap applies without a limit of memory, also that of a parent", (t) => {
  const parent = {
    "system.slice/memory.current": 600,
    "system.slice/memory.swap.max": 0,
    "system.slice/memory.swap.current": 0,
  };
  const unlimited = { ...SERVICE, "system.slice/azimuth.service/memory.max": "max\n" };
  assert.deepEqual(measure(t, { ...unlimited, ...parent }, [512, 1000]), [4096, 512]);
  assert.deepEqual(measure(t, { ...SERVICE, ...parent }, [3000, 1000]), [512, 272]);
});

test("with cgroup v1, kernel memory is available as far as it must be a cache", (t) => {
  const measureWith = (kernel: number, more = {}) =>
    measure(t, { ...makeContainer(512), "memory/memory.kmem.usage_in_bytes": kernel, ...more })[1];
  assert.equal(measureWith(25), 312);
  assert.equal(measureWith(130), 412);
  assert.equal(measureWith(400, { "memory/memory.usage_in_bytes": 500 }), 212);
});
