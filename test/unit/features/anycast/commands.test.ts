// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../app/cli/fake.ts";

test("announce runs with the configuration, and ends with the exit code of the announcer", async () => {
  const configs: string[] = [];
  const announce = async (config: string) => {
    configs.push(config);
    return 1;
  };
  assert.equal((await run("announce x.yaml", { announce })).code, 1);
  assert.equal((await run("announce x.yaml -c y.yaml", { announce })).code, 2);
  assert.deepEqual(configs, ["/etc/here/x.yaml"]);
});
