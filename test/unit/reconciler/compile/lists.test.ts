// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { savedListFile } from "../../../../src/reconciler/compile/lists.ts";
import { compileMap } from "../../../../src/reconciler/compile/map.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

const LISTED = CONFIG.replace("world: {", "world: { resolvers: resolvers.csv,");
const GOOD = "44.1.2.3,OC/AU\n";

test("a list that is deleted, emptied or of another kind does not replace the last good one", (t) => {
  const { folder, write } = createFolder(t);
  const { maps, pops } = desiredState(folder, LISTED);
  const map = maps[0]!;
  const kept = savedListFile(map.listFolder!, "resolvers", "world");
  // As after a restart: nothing is remembered but the files.
  const compile = (keeps = true) => {
    const { built, regions, faults } = compileMap({ map, pops, keeps });
    assert.ok(built !== null);
    return { isPlaced: regions.some(({ name }) => name === "OC/AU"), fault: faults[0] };
  };
  write("resolvers.csv", GOOD);
  assert.deepEqual(compile(), { isPlaced: true, fault: undefined });
  assert.equal(readFileSync(kept, "utf8"), GOOD);
  const users = Array.from({ length: 30 }, (_, i) => `44.1.${i}.1,44.2.1.1`).join("\n");
  for (const [bad, why] of [
    ["", /it has no entries; the last good version, of \d{4}-\d\d-\d\d, is used/],
    ["network,location\n", /no entries/],
    ["8.8.8.8,Sydney\n8.8.4.4,Perth\n44.1.2.4,EU\n", /most .* line 1: Sydney is not a location/],
    ["\u0000\u0001\u0002\n\u0003", /line 1 cannot be decoded/],
    [Buffer.from(`${GOOD}8.8.8.8,EU/CH/ZH/Zürich\n`, "latin1"), /line 2 cannot be decoded: save/],
    [users, /swapped/],
  ] as const) {
    write("resolvers.csv", bad);
    for (const keeps of [true, false]) {
      const { isPlaced, fault } = compile(keeps);
      assert.deepEqual([isPlaced, fault?.key], [true, "MAP_LIST_REFUSED"]);
      assert.match(fault!.detail, why);
    }
  }
  rmSync(join(folder, "resolvers.csv"));
  assert.match(compile().fault!.detail, /ENOENT|no such file/i);
  mkdirSync(join(folder, "resolvers.csv"));
  assert.deepEqual(compile().isPlaced, true);
  assert.equal(readFileSync(kept, "utf8"), GOOD);
  // Without the option there is no list, and none comes back with it.
  compileMap({ map: { ...map, resolverFile: "" }, pops, keeps: true });
  assert.equal(compile().isPlaced, false);
});

test("the valid lines of a list's first version are used despite invalid ones", (t) => {
  const { folder, write } = createFolder(t);
  const { maps, pops } = desiredState(folder, LISTED);
  write("resolvers.csv", `${GOOD}8.8.8.8,Sydney\n8.8.4.4,Perth\n`);
  const { regions, faults } = compileMap({ map: maps[0]!, pops, keeps: true });
  assert.ok(regions.some(({ name }) => name === "OC/AU"));
  assert.deepEqual(new Set(faults.map(({ key }) => key)), new Set(["MAP_RESOLVERS"]));
});

test("the last good latencies are kept when their list is emptied", (t) => {
  const { folder, write } = createFolder(t);
  const { maps, pops } = desiredState(
    folder,
    CONFIG.replace("world: {", "world: { latency: rum.csv,"),
  );
  const compile = () => compileMap({ map: maps[0]!, pops, keeps: true });
  write("rum.csv", Array.from({ length: 30 }, (_, i) => `44.1.2.${i},iad,9`).join("\n"));
  assert.equal(compile().latencies[0]!.ms, 9);
  write("rum.csv", "");
  const { latencies, faults } = compile();
  assert.deepEqual([latencies[0]!.ms, faults[0]!.key], [9, "MAP_LIST_REFUSED"]);
});

test("a list that only an earlier release could use is a warning", (t) => {
  const { folder, write } = createFolder(t);
  const { maps, pops } = desiredState(
    folder,
    CONFIG.replace("world: {", "world: { latency: rum.csv,"),
  );
  for (const file of ["rum.csv", "latency-world.last"])
    write(file, "44.1.2.3,iad,9,40\n".repeat(30));

  const { faults } = compileMap({ map: { ...maps[0]!, listFolder: folder }, pops });
  assert.deepEqual(new Set(faults.map(({ key }) => key)), new Set(["MAP_LATENCY"]));
});

test("a finding does not quote a list that is outside the revision", (t) => {
  const { folder, write } = createFolder(t);
  const { maps, pops } = desiredState(folder, LISTED);
  write("resolvers.csv", `${GOOD}${GOOD}8.8.8.8,Sydney\n`);
  const describe = (revision: string): string => {
    const bounds = { folder: revision, kind: "revision", readsOutside: true, secrets: [] } as const;
    return compileMap({ map: maps[0]!, pops, bounds }).faults[0]!.detail;
  };

  assert.match(describe(folder), /line 3: Sydney is not a location/);
  assert.match(describe(join(folder, "other")), /the first is line 3$/);
});
