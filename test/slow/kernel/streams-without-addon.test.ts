// SPDX-License-Identifier: Apache-2.0
/** The tests of a stream thread use the native pump where there is one. Here they run without it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../scripts/native/cmake.ts";
import { longTest } from "../../support/long.ts";

const files = globSync("test/{rfc,unit}/**/*.test.ts", { cwd: ROOT }).filter((file) =>
  readFileSync(join(ROOT, file), "utf8").includes("startStreamThread("),
);

test("the stream tests to run without the addon are found", () => assert.ok(files.length >= 7));

/** TCP, TLS and HTTPS. */
const TRANSPORTS = /rfc(7766|7858|8484)/;

for (const file of files) {
  (TRANSPORTS.test(file) ? test : longTest)(file, () => {
    const env: NodeJS.ProcessEnv = { ...process.env, AZIMUTH_NATIVE: "off" };
    delete env["NODE_TEST_CONTEXT"];
    const run = spawnSync(process.execPath, [join(ROOT, file)], { env, encoding: "utf8" });
    assert.equal(run.status, 0, `${run.stdout}${run.stderr}`);
    assert.match(run.stdout, /pass [1-9]/);
  });
}
