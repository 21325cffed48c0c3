// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { findPackagedDatabase } from "../../../../src/reconciler/compile/builtin-map.ts";
import { createCompilers } from "../../../../src/reconciler/compile/compilers.ts";
import {
  canUsePackagedFolding,
  foldedFile,
  readFolded,
} from "../../../../src/reconciler/compile/folded-file.ts";
import { compileMap } from "../../../../src/reconciler/compile/map.ts";
import type { GeoMap } from "../../../../src/steering/resource/types.ts";
import { createFolder } from "../../../support/control.ts";

const MAP: GeoMap = {
  ...{ id: "world", isBuiltin: true, isRouted: true, granularity: "subdivision" },
  ...{ cityFile: "", countryFile: "", asnFile: "", networks: [], asns: [] },
  defaultLocation: "NA/US/CA",
};

test("the folded file equals a fresh build; if not, run scripts/build-map.ts", () => {
  assert.ok(canUsePackagedFolding(MAP));
  assert.ok(readFolded("") !== null);

  const packaged = compileMap({ map: MAP, pops: [] });
  const fresh = compileMap({ map: { ...MAP, cityFile: findPackagedDatabase() }, pops: [] });
  assert.deepEqual(packaged.built!.digest, fresh.built!.digest);
  assert.deepEqual([packaged.regions, packaged.faults], [fresh.regions, fresh.faults]);
});

test("the built-in map needs no compiler thread, and a later job replaces an earlier one", async (t) => {
  const compilers = createCompilers(new URL("missing.ts", import.meta.url));
  t.after(compilers.close);

  const jobs = [1, 2].map(() => compilers.map({ map: MAP, pops: [] }));
  const [first, second] = await Promise.all(jobs);
  assert.equal(first, null);
  assert.deepEqual(second!.faults, []);
});

test("a map with other networks is folded from the database", () => {
  const rule = { name: "own", location: null, latitude: null, longitude: null };
  const changes: Partial<GeoMap>[] = [
    { granularity: "country" },
    { networks: [{ ...rule, prefixes: ["192.0.2.0/24"] }] },
    { asnFile: "asn.mmdb" },
    { feedFiles: ["feed.csv"] },
    { resolverFile: "resolvers.csv" },
    { defaultLocation: "nowhere" },
  ];
  assert.deepEqual(
    changes.filter((change) => canUsePackagedFolding({ ...MAP, ...change })),
    [],
  );
});

test("a missing or truncated file is not used", (t) => {
  const file = join(createFolder(t).folder, "world.folded.gz");
  assert.equal(readFolded("", file), null);
  writeFileSync(file, readFileSync(foldedFile()).subarray(0, 100_000));
  assert.equal(readFolded("", file), null);
});
