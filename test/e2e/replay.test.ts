// SPDX-License-Identifier: Apache-2.0
/** The present program answers as the last release did. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestDaemon } from "../support/daemon.ts";
import { play, RECORDING_FILE, siteOf } from "../support/packages/replay.ts";
import { SCENES } from "../support/packages/replay-scenes.ts";

const recording = JSON.parse(readFileSync(RECORDING_FILE, "utf8"));

for (const scene of SCENES) {
  test(`${scene.name}: answers and statuses are those of the last release`, async (t) => {
    const site = siteOf(t, scene);
    const results = await play(scene, site, (await startTestDaemon(site)).v4);
    assert.deepEqual(results, recording[scene.name]);
  });
}
