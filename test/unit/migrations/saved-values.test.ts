// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { serialize } from "node:v8";
import { savedValues } from "../../../src/migrations/saved-values.ts";
import {
  hadLargeFolders,
  LAST_BASE_NAME,
  LAST_GOOD_NAME,
  readLastGood,
} from "../../../src/reconciler/reload/last-good.ts";
import { zonesToRuns } from "../../../src/reconciler/reload/zone-runs.ts";
import { readSavedSteeringRules } from "../../../src/reconciler/service-host/saved-steering.ts";
import { loadConfig } from "../../../src/state/config/load.ts";
import { iterateSteeredNames } from "../../../src/steering/resource/steered-names.ts";
import { CONFIG, createFolder } from "../../support/control.ts";
import { copyState, runStep } from "../../support/released/draft.ts";

test("the files of 0.6.0 are read, also if a newer Node.js has written them", async (t) => {
  const folder = copyState(t, "d6b5e6c1/single");
  // The second octet is the version of V8's format.
  for (const file of [LAST_GOOD_NAME, "steering.last"].map((name) => join(folder, name)))
    writeFileSync(file, readFileSync(file).fill(99, 1, 2));

  assert.deepEqual(await runStep(savedValues, folder), []);
  const { state, node } = readLastGood(folder, "/srv/azimuth/single/azimuth.yaml");
  assert.equal(node.edns.rateLimit.largeAnswersPerSecond, 200);
  assert.ok(state.zones.some(({ apex }) => apex === "file.example."));
  assert.ok(readSavedSteeringRules(folder)[0].pools.some(({ id }) => id === "web"));
});

/** The fields of 0.2.0: plain rows of names, and no settings of later features. */
function createOldConfiguration(t) {
  const { folder, write } = createFolder(t);
  const names = Array.from({ length: 100 }, (_, i) => `      n${i}: nearest\n`).join("");
  const configFile = write(
    "azimuth.yaml",
    `${CONFIG}  many.example:\n    file: m\n    steer:\n${names}`,
  );
  const { node, state, files, folders } = loadConfig(configFile, { defaultCountryFile: "" }).value;

  const { overload, signing, apiAccess, requireForce, ...oldNode } = node;
  const zones = state.zones.map((zone) => ({
    ...zone,
    steered: [...iterateSteeredNames(zone.steered)],
  }));
  const lastGood = {
    node: oldNode,
    state: { ...state, zones },
    files,
    folders,
    digest: "d",
    faults: [],
  };
  const read = async () => {
    assert.deepEqual(await runStep(savedValues, folder), []);
    return readLastGood(folder, configFile);
  };
  return { folder, write, read, node, state, old: { version: "0.1.0", configFile, lastGood } };
}

test("a configuration gets its defaults and packed names, and its text is read again", async (t) => {
  const { write, read, node, state, old } = createOldConfiguration(t);
  write(LAST_GOOD_NAME, serialize(old));
  const lastGood = await read();
  assert.deepEqual([lastGood.state.zones, lastGood.digest], [state.zones, ""]);
  assert.deepEqual([lastGood.node.overload, lastGood.node.signing], [node.overload, node.signing]);
  const { loopbackRole, withoutToken } = lastGood.node.apiAccess;
  assert.deepEqual([loopbackRole, withoutToken], ["none", "select"]);
  assert.equal(lastGood.node.requireForce, true);
});

test("an edit is applied to its base, in the same file or in its own", async (t) => {
  const { folder, write, read, state, old } = createOldConfiguration(t);
  const changes = {
    zones: { removed: ["plain.example."], put: [] },
    policies: { removed: [], put: [] },
  };
  const rest = state.zones.filter(({ apex }) => apex !== "plain.example.");

  const base = serialize(old);
  write(LAST_GOOD_NAME, Buffer.concat([serialize({ baseSize: base.length, changes }), base]));
  assert.deepEqual((await read()).state.zones, rest);

  const runs = zonesToRuns(old.lastGood.state.zones);
  const lastGood = { ...old.lastGood, state: { ...state, zones: [] } };
  write(LAST_BASE_NAME, serialize({ ...old, version: "runs", lastGood, runs, id: "a" }));
  write(LAST_GOOD_NAME, serialize({ baseSize: 1, baseId: "a", changes }));
  assert.deepEqual((await read()).state.zones, rest);
  assert.ok(hadLargeFolders(folder) && !readdirSync(folder).includes(LAST_BASE_NAME));
});

test("a file that cannot be read is emptied, and is reported", async (t) => {
  const { folder, write, old } = createOldConfiguration(t);
  const octets = serialize(old).fill(99, 1, 2);
  const file = write(LAST_GOOD_NAME, octets);
  assert.match(
    (await runStep(savedValues, folder)).join(),
    /configuration\.last .* newer Node\.js/,
  );
  assert.equal(readFileSync(file).length, 0);
});
