// SPDX-License-Identifier: Apache-2.0
/**
 * The present program answers as the releases did. A request that any of them accepted is accepted, with
 * the result of the latest of those, unless its step names another one.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestDaemon } from "../support/daemon.ts";
import { RELEASES } from "../support/packages/earlier-version.ts";
import {
  play,
  type Recording,
  type Result,
  recordingFile,
  siteOf,
} from "../support/packages/replay.ts";
import { SCENES, type Step } from "../support/packages/replay-scenes.ts";

const recordings = Object.entries(RELEASES).map(([version, commit]) => ({
  version,
  recording: JSON.parse(readFileSync(recordingFile(commit), "utf8")) as Recording,
}));

function expectedOf(scene: string, { title, follows }: Step): Result {
  const results = recordings
    .filter(({ version }) => version === (follows ?? version))
    .flatMap(({ recording }) => recording[scene]?.[title] ?? []);
  assert.ok(results.length > 0, `"${title}" is not recorded: run test/support/packages/replay.ts`);
  return results.findLast(({ status = 200 }) => status < 300) ?? results.at(-1)!;
}

for (const scene of SCENES) {
  test(`${scene.name}: answers and statuses are those of the releases`, async (t) => {
    const site = siteOf(t, scene);
    const results = await play(scene, site, (await startTestDaemon(site)).v4);
    const expected = scene.steps.map((step) => [step.title, expectedOf(scene.name, step)]);
    assert.deepEqual(results, Object.fromEntries(expected));
  });
}
