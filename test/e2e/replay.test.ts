// SPDX-License-Identifier: Apache-2.0
/** The present program answers as the last release did, except for the requests that are listed here. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestDaemon } from "../support/daemon.ts";
import { play, RECORDING_FILE, siteOf } from "../support/packages/replay.ts";
import { SCENES } from "../support/packages/replay-scenes.ts";

const recording = JSON.parse(readFileSync(RECORDING_FILE, "utf8"));

/** The release accepted these, and stored something else than they say. */
const MISREAD = [
  'PUT text2 TXT "a" ; why',
  "PUT text5 TXT a\ud800",
  "PUT office A 192.0.2.1 ; office",
  "PUT ptr PTR localhost",
  "PUT mx MX 10 mail",
  "PUT at MX 10 @",
  "PUT label MX 10 @.a.test.",
  "PUT @ A 192.0.2.3",
  "PUT idn MX 10 bücher.example",
  "PUT bücher A 192.0.2.4",
  "PUT caa CAA 0 issue ca.example; validationmethods=dns-01",
  "POST both A 60 192.0.2.1 | both A 60 192.0.2.2",
  "POST ttl A 60 192.0.2.1 | ttl A 120 192.0.2.2",
];
/** The release accepted these, and never served them. */
const HIDDEN = ["PUT x.sub TXT below", "PUT app.own A 192.0.2.5"];

for (const title of [...MISREAD, ...HIDDEN])
  assert.equal(recording.requests[title].status, 200, title);
for (const title of MISREAD) recording.requests[title] = { status: 400, answers: ["NXDOMAIN aa"] };
for (const title of HIDDEN) recording.requests[title].status = 422;

for (const scene of SCENES) {
  test(`${scene.name}: answers and statuses are those of the last release`, async (t) => {
    const site = siteOf(t, scene);
    const results = await play(scene, site, (await startTestDaemon(site)).v4);
    assert.deepEqual(results, recording[scene.name]);
  });
}
