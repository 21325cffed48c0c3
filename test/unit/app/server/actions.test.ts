// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { runProgram } from "../../../../src/app/cli/program.ts";
import { createActions } from "../../../../src/app/server/actions.ts";
import { start } from "../../../../src/app/server/serve.ts";
import { version } from "../../../../src/base/system/version.ts";
import { CONFIG, createFolder } from "../../../support/control.ts";
import { fakeTerminal } from "../cli/fake.ts";

test("verbs that need no server do their work", async (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", `${CONFIG}node: { state: ./here }\n`);
  const actions = createActions();
  assert.equal(actions.version, version);
  for (const words of [["check"], ["compile", "-o", join(folder, "out")]]) {
    assert.equal(await runProgram(actions, [...words, config], fakeTerminal()), 0);
  }
  assert.equal(await actions.controlSocket(config), join(folder, "here/control.sock"));
  const socket = await actions.controlSocket(write("bad.yaml", "zones: [\n"));
  assert.equal(
    socket,
    join(folder, "state/control.sock"),
    "where it is unless something else is said",
  );
});

test("the control socket is found in every form of the configuration", async (t) => {
  const { folder, write } = createFolder(t);
  const folders = {
    "node:\n  workers: 1\n": "state",
    "node:\n  state: ./a\nzones: [\n": "a",
    "node:\n  stat: ./b\n": "b",
    "nod:\n  state: ./c\n": "c",
    '{ "node": { "state": "./d" } }': "d",
    "x: &place ./e\nnode:\n  state: *place\n": "e",
    "x: &base { state: ./f }\nnode:\n  <<: *base\n": "f",
    "node: { state: g }\n": "g",
    "node: { state: ~ }\n": "state",
  };
  for (const [text, state] of Object.entries(folders)) {
    const socket = await createActions().controlSocket(write("azimuth.yaml", text));
    assert.equal(socket, join(folder, state, "control.sock"), text);
  }
});

test("a start that fails reports the reason", async (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", "zones: [\n");
  await assert.rejects(start(config), /azimuth\.yaml has errors/);
  assert.equal(await createActions().serve(join(folder, "none")), 1);
});
