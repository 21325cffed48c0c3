// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfigReader } from "../../../../src/reconciler/reload/config-reader.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { CONFIG, createFolder } from "../../../support/control.ts";

const options = { defaultCountryFile: "", served: true };

test("an unchanged text is parsed only once, whichever thread read it", (t) => {
  const { write } = createFolder(t);
  const file = write("azimuth.yaml", CONFIG);
  const { value, faults } = loadConfig(file, options);
  const { placeOf, ...known } = value!;
  const read = createConfigReader(file, options, { ...known, faults });
  const first = read();
  assert.equal(first.value!.state, known.state);
  assert.deepEqual(first.faults, faults);
  assert.equal(read().value, first.value);
  assert.deepEqual(first.value!.placeOf(["zones"]), placeOf(["zones"]));
  write("azimuth.yaml", `${CONFIG}# another\n`);
  const second = read();
  assert.notEqual(second.value, first.value);
  assert.equal(read().value, second.value);
  write("azimuth.yaml", "zones: [");
  assert.equal(read().value, null);
  write("azimuth.yaml", `${CONFIG}# another\n`);
  assert.equal(read().value, second.value);
});

test("a text that this thread has read is not parsed again for source positions", (t) => {
  const file = createFolder(t).write("azimuth.yaml", CONFIG);
  const known = loadConfig(file, options).value!;
  assert.equal(createConfigReader(file, options, known)().value!.placeOf, known.placeOf);
});

test("after a start on what another thread has read, an edit keeps all other rows", (t) => {
  const { write } = createFolder(t);
  const file = write("azimuth.yaml", CONFIG);
  const { placeOf, ...known } = loadConfig(file, options).value!;
  const read = createConfigReader(file, options, known);
  read();
  write("azimuth.yaml", CONFIG.replace("order: nearest", "ttlSecs: 0.5"));
  assert.equal(read().value, null);
  write("azimuth.yaml", CONFIG.replace("order: nearest", "ttlSecs: 7"));
  const { state } = read().value!;
  assert.equal(state.policies[0]!.ttlSecs, 7);
  assert.equal(state.zones, known.state.zones);
});

test("C3: the active configuration keeps its source positions while other texts are read", (t) => {
  const { write } = createFolder(t);
  const file = write("azimuth.yaml", CONFIG);
  const read = createConfigReader(file, options, null);
  const readAs = (text: string) => write("azimuth.yaml", text) && read().value;
  const withTtl = (secs: number) => CONFIG.replace("order: nearest", `ttlSecs: ${secs}`);
  const { line } = readAs(CONFIG)!.placeOf(["zones"], "key");
  for (const secs of [7, 7, 8, 900, 900]) {
    const { state, placeOf } = readAs(withTtl(secs))!;
    assert.equal(state.policies[0]!.ttlSecs, secs);
    for (const text of [withTtl(secs), "zones: [", "zones: {"]) readAs(text);
    assert.equal(placeOf(["zones"], "key").line, line);
  }
});

test("C1: members that were named count until a configuration with them is accepted", (t) => {
  const { write } = createFolder(t);
  const text = "zoneFolders: [zones]\n";
  const file = write("azimuth.yaml", text);
  write("zones/a.example.zone", "");
  const read = createConfigReader(file, options, null);
  read();
  write("azimuth.yaml", "zones: [");
  assert.equal(read(new Set([write("zones/b.example.zone", "")])).value, null);
  write("azimuth.yaml", text);
  write("zones/unnamed.example.zone", "");
  assert.equal(read(new Set()).value!.state.zones.length, 2);
  assert.equal(read().value!.state.zones.length, 3);
});

test("C1: a text that names a folder is read each time", (t) => {
  const { folder, write } = createFolder(t);
  const file = write("azimuth.yaml", `zoneFolders: [{ folder: ${folder}/zones }]\n`);
  write("zones/a.example.zone", "");
  const read = createConfigReader(file, options, null);
  assert.equal(read().value!.state.zones.length, 1);
  write("zones/b.example.zone", "");
  assert.equal(read().value!.state.zones.length, 2);
});
