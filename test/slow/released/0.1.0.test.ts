// SPDX-License-Identifier: Apache-2.0
/** The state folder that release 0.1.0 left behind. */
import assert from "node:assert/strict";
import { listRemovedNames, readSerial, startWithAnswers } from "../../support/released/answers.ts";
import { openSample, testSample } from "../../support/released/server.ts";

testSample(
  "0.1.0: updates, a fetched zone and the journal are served without a primary",
  async () => {
    const server = openSample("e44e299");
    // The fetched zone expires four weeks after its primary has confirmed it.
    const file = "state/zones/fetched.example.json";
    const stored = JSON.parse(server.read(file));
    const confirmedAt = Date.now();
    const expiresAt = confirmedAt + stored.times.expireSecs * 1000;
    server.write(file, JSON.stringify({ ...stored, confirmedAt, expiresAt }));

    await startWithAnswers(
      server,
      `new1.example.org A = NOERROR * A 203.0.113.1
    new2.example.org TXT = NOERROR * TXT "kept across releases"
    gone.example.org A = NXDOMAIN
    kept.fetched.example TXT = NOERROR * TXT "fetched twice"
    www.steered.example A +subnet=85.0.0.0/24 = NOERROR * A 192.0.2.1`,
    );
    assert.equal(await readSerial(server, "example.org"), 12);
    assert.deepEqual(listRemovedNames(server), ["gone.example.org."]);
  },
);
