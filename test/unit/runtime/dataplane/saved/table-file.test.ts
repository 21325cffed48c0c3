// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { copyFileSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { sha256 } from "../../../../../src/base/system/digest.ts";
import { nameFromText } from "../../../../../src/dns/protocol/names.ts";
import { compileZone } from "../../../../../src/reconciler/compile/zone.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { createMemory, type Memory } from "../../../../../src/runtime/dataplane/memory.ts";
import { writePlans } from "../../../../../src/runtime/dataplane/plan-writer.ts";
import {
  createPublisher,
  listRunsInUse,
  type Publication,
  publish,
  reclaimAll,
} from "../../../../../src/runtime/dataplane/publisher.ts";
import { readTable, readTableFile } from "../../../../../src/runtime/dataplane/saved/read-table.ts";
import { viewTableMemories } from "../../../../../src/runtime/dataplane/saved/saved.ts";
import { SAVED_TABLE_NAME } from "../../../../../src/runtime/dataplane/saved/saved-name.ts";
import { createTableFile } from "../../../../../src/runtime/dataplane/saved/table-file.ts";
import { buildSteering } from "../../../../../src/serving/table/build/build-steering.ts";
import { liveExtents } from "../../../../../src/serving/table/live-memory.ts";
import { PLAN_ROW_SIZE } from "../../../../../src/serving/table/plans.ts";
import { currentRoot } from "../../../../../src/serving/table/publish.ts";
import { packPlans, planAt } from "../../../../../src/steering/rules/plan-vectors.ts";
import {
  CONFIG,
  createFolder,
  desiredState,
  drive,
  publications,
} from "../../../../support/control.ts";
import { zoneText } from "../../../../support/daemon.ts";
import { rounds } from "../../../../support/long.ts";
import { createPrng, nextRandom } from "../../../../support/prng.ts";
import { loaded } from "../../../../support/table/saved.ts";

/**
 * Builds a publisher and its table file, with helpers that publish changes and compare the file
 * with the active table.
 */
function setUp(t: TestContext) {
  const { folder, write } = createFolder(t);
  const publisher = createPublisher(createMemory(16));
  const file = join(folder, SAVED_TABLE_NAME);
  let revision = 0;
  const change = (parts: Omit<Publication, "revision">): void => {
    revision += 1;
    assert.ok("epoch" in publish(publisher, { revision, ...parts }));
    reclaimAll(publisher);
  };
  const zone = (name: string, names = 1) => {
    const lines = Array.from({ length: names }, (_, i) => `h${i} TXT ${revision}`);
    const path = write("next.zone", zoneText(1, ...lines));
    return compileZone({ apex: `${name}.test.`, file: path, steered: [], known: null }).built!;
  };
  const steer = (text: string) => {
    const state = desiredState(folder, text);
    const event = { kind: "configured", now: 0, state, tableInForce: false } as const;
    const { steering, put } = publications(drive(createCore(), event))[0]!;
    const { maps, groups, policies } = steering!;
    const built = buildSteering(state, maps!, sha256).value!;
    change({ put, maps: maps!, steering: built, plans: { groups, policies } });
    return { groups, policies };
  };
  /** The octets of `memory` where the table in force has its segments and rows. */
  const live = (memory: Memory) => {
    const [table, plans] = viewTableMemories(memory);
    return Buffer.concat([
      Buffer.from(`${currentRoot(memory.control)}`),
      ...[...liveExtents(publisher.image)].map(({ ref, size }) => table.subarray(ref, ref + size)),
      ...listRunsInUse(publisher).map(({ row, count }) =>
        plans.subarray(row * PLAN_ROW_SIZE, (row + count) * PLAN_ROW_SIZE),
      ),
    ]);
  };
  const isSaved = () => live(loaded(folder).memory).equals(live(publisher.memory));
  const table = createTableFile(file, publisher);
  return { folder, file, publisher, table, change, zone, steer, isSaved };
}

test("after any changes the file holds the active table", async (t) => {
  const { publisher, table, change, zone, steer, isSaved } = setUp(t);
  const random = createPrng(11);
  const below = (count: number) => nextRandom(random) % count;
  let plans = steer(CONFIG);
  const changes = [
    () => change({ put: [zone(`z${below(8)}`, 1 + below(300))] }),
    () => change({ remove: [nameFromText(`z${below(8)}.test.`)!] }),
    () => {
      const more = (count: number, row: (i: number) => string) =>
        Array.from({ length: count }, (_, i) => row(i)).join("");
      const endpoints = more(below(40), (i) => `      e${i}: { pop: fra, v4: 10.0.0.${i} }\n`);
      const policies = more(below(4), (i) => `  p${i}: { map: world, pool: web }\n`);
      plans = steer(
        CONFIG.replace("maps:", `${endpoints}maps:`).replace("zones:", `${policies}zones:`),
      );
    },
    () => {
      const { policy, rows } = plans.policies[below(plans.policies.length)]!;
      const region = below(rows.lineOf.length);
      const content = { ...planAt(rows, region), ttlSecs: below(1000) };
      writePlans(
        publisher,
        [],
        [{ policy, regions: [region], rows: packPlans(Array(region + 1).fill(content)) }],
      );
    },
    () => {
      const group = below(plans.groups.length);
      const shares = plans.groups[group]!.shares.map((one) => ({
        ...one,
        ramp: 1 + below(one.ramp),
        answers: below(2) * one.answers,
      }));
      writePlans(publisher, [{ group, shares }], []);
    },
  ];
  const changeSome = () => {
    for (let n = below(4); n >= 0; n -= 1) changes[below(changes.length)]!();
  };
  let appended = 0;
  const count = rounds(45, 150);
  for (let round = 0; round < count; round += 1) {
    changeSome();
    // What changes during a save belongs to the next one.
    const saving = round % 20 === 0 ? table.replace(round) : table.append(round);
    changeSome();
    await saving;
    if ((await table.append(round)) > 0) appended += 1;
    else await table.replace(round);
    assert.ok(isSaved(), `round ${round}`);
  }
  assert.ok(appended > (14 * count) / 15, `${appended}`);
});

test("an edit among many zones writes only a small fraction of their size", async (t) => {
  const { table, change, zone, isSaved } = setUp(t);
  change({ put: Array.from({ length: 500 }, (_, i) => zone(`z${i}`, 20)) });
  const whole = await table.replace(1);
  change({ put: [zone("z7")] });
  const octets = await table.append(2);
  assert.ok(octets > 0 && octets < whole / 50, `${octets} of ${whole}`);
  assert.ok(isSaved());
});

test("T1: nothing is appended to a file that was removed or replaced", async (t) => {
  const { file, table, change, zone } = setUp(t);
  change({ put: [zone("a")] });
  assert.equal(await table.append(1), 0, "nothing was saved yet");
  await table.replace(1);
  copyFileSync(file, `${file}.copy`);
  renameSync(`${file}.copy`, file);
  const before = readFileSync(file);
  assert.equal(await table.append(2), 0);
  assert.deepEqual(readFileSync(file), before);
  await table.replace(3);
  rmSync(file);
  assert.equal(await table.append(4), 0);
});

test("T2: increments do not pile up", async (t) => {
  const { table, change, zone } = setUp(t);
  change({ put: [zone("a")] });
  await table.replace(1);
  let count = 0;
  while (count < 1000 && (await table.append(2)) > 0) count += 1;
  assert.equal(count, 64);
});

/** A file with two increments, of the seconds 20 and 30, and where each of its three parts ends. */
async function withIncrements(t: TestContext) {
  const { folder, file, table, change, zone } = setUp(t);
  const ends: number[] = [];
  for (const secs of [10, 20, 30]) {
    change({ put: [zone(`z${secs}`)] });
    await (secs === 10 ? table.replace(secs) : table.append(secs));
    ends.push(statSync(file).size);
  }
  const memory = createMemory(16);
  /** The second of the table that is read from these octets, or the fault. */
  const read = (octets: Uint8Array) => {
    writeFileSync(file, octets);
    const found = readTable(memory, folder);
    if (found.header !== null) return found.header.savedAtSecs;
    assert.ok(memory.table.u8.subarray(0, 2 * octets.length).every((octet) => octet === 0));
    return found.faults[0]!.key;
  };
  return { file, octets: readFileSync(file), ends: ends as [number, number, number], read };
}

test("an unfinished increment is ignored, wherever it ends", async (t) => {
  const { octets, ends, read } = await withIncrements(t);
  for (let size = ends[0]; size <= ends[2]; size += 1) {
    const expected = 10 * ends.filter((end) => end <= size).length;
    assert.equal(read(octets.subarray(0, size)), expected, `${size} octets`);
  }
  assert.equal(read(Buffer.from(octets).fill(0, ends[1])), 20);
  assert.equal(read(Buffer.from(octets).fill(0, ends[1] + 100)), 20);
});

test("damage in front of the last increment refuses the file", async (t) => {
  const { octets, ends, read } = await withIncrements(t);
  for (let at = ends[0]; at < ends[1]; at += 1) {
    const damaged = Buffer.from(octets);
    damaged[at]! ^= 1 << (at % 8);
    assert.equal(read(damaged), "TABLE_IMAGE", `octet ${at}`);
  }
  const without = Buffer.concat([octets.subarray(0, ends[0]), octets.subarray(ends[1])]);
  assert.equal(read(without), 10, "an increment fits only after the one before it");
});

test("a file is read up to any time", async (t) => {
  const { file } = await withIncrements(t);
  const at = (secs: number) => readTableFile(createMemory(16), file, secs).header!.savedAtSecs;
  assert.deepEqual([19, 20, 29, 30, 99].map(at), [10, 20, 20, 30, 30]);
});
