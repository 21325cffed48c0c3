// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Call,
  lazy,
  withActions,
  withServer,
} from "../../../../src/runtime/terminal/command.ts";
import { fakeActions, fakeTerminal } from "../../app/cli/fake.ts";

function callOf(options: Call["options"], actions = fakeActions()): Call {
  return { actions, terminal: fakeTerminal(), json: false, color: "auto", args: [], options };
}

test("a lazy function is not loaded before its first call", async () => {
  let isLoaded = false;
  const add = lazy(async () => {
    isLoaded = true;
    return (a: number, b: number) => a + b;
  });
  assert.equal(isLoaded, false);
  assert.equal(await add(2, 3), 5);
});

test("a verb gets the functions of its feature, unless the program was given others", () => {
  const row = {
    name: "count",
    summary: "",
    doc: "",
    arguments: [],
    options: [],
    negative: null,
    examples: [],
  };
  const [verb] = withActions({ count: () => 7 }, [
    { ...row, run: ({ actions }) => actions.count() },
  ]);
  assert.equal(verb!.run(callOf({})), 7);
  const actions = { ...fakeActions(), count: () => 8 };
  assert.equal(verb!.run(callOf({}, actions)), 8);
});

test("--socket takes precedence over the configuration", async () => {
  const actions = fakeActions({ controlSocket: async (config) => `${config}.sock` });
  const paths: string[] = [];
  for (const options of [{}, { config: "x.yaml" }, { config: "x.yaml", socket: "s" }]) {
    await withServer(callOf(options, actions), async ({ socketPath }) => paths.push(socketPath));
  }
  assert.deepEqual(paths, ["/etc/here/azimuth.yaml.sock", "/etc/here/x.yaml.sock", "/etc/here/s"]);
});
