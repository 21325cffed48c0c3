// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConfig } from "../../../../../src/reconciler/offline/check-config.ts";
import { CONFIG, createFolder, desiredState } from "../../../../support/control.ts";

const withFirst = (fields: string): string => CONFIG.replace("v4: 192.0.2.1", fields);

test("a host may be mixed with address endpoints, but may not have its own addresses or form a cycle", async (t) => {
  const { write, folder } = createFolder(t);
  const rows = [
    ["host: lb.example.net", ["CONFIG_NOT_LOOKED_UP"]],
    ["host: lb.example.net, v4: 192.0.2.1", ["CONFIG_KEYS_EXCLUSIVE"]],
    ["host: 192.0.2.1", ["CONFIG_NAME"]],
    ["host: WWW.example.org", ["CONFIG_HOST_CIRCLE"]],
  ] as const;
  for (const [fields, keys] of rows) {
    const { faults } = await checkConfig(write("azimuth.yaml", withFirst(fields)));
    assert.deepEqual(
      faults.map(({ key }) => key),
      keys,
      fields,
    );
  }
  const [first] = desiredState(folder, withFirst("host: Bücher.example")).pools[0]!.endpoints;
  assert.equal(first!.host, "xn--bcher-kva.example.");
});
