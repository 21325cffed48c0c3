// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  countAffordableConnections,
  readDescriptorLimit,
} from "../../../../src/app/server/descriptor-limit.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

test("a low limit of open files lowers the number of connections, and a usual one does not", (t) => {
  const file = createFolder(t).write("a.yaml", "node: { workers: 1 }\nzones: {}\n");
  const { node } = loadConfig(file, { defaultCountryFile: "" }).value!;
  const within = (limit: number) => countAffordableConnections(limit, node, 2);
  assert.deepEqual(
    [50, 256, 1024, 4096, Number.POSITIVE_INFINITY].map(within),
    [1, 88, 472, 1000, 1000],
  );
  assert.ok(readDescriptorLimit() >= 256);
});
