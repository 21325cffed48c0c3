// SPDX-License-Identifier: Apache-2.0
/** The state folders that release 0.5.0 left behind: what it has learned, and a table with shared plans. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestDaemon, untilPasses } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { copySample } from "../../support/packages/samples.ts";
import { runVerb } from "../../support/verbs.ts";

const SAMPLE = join(import.meta.dirname, "../../released/ff0fcb575");

const assertAnswers = (address, rows: readonly (readonly string[])[]) =>
  untilPasses("the stored answers are served", async () => {
    for (const [name, type, client, answer] of rows)
      assert.deepEqual(await ask(address, name, type, client), [answer], `${name} ${client}`);
  });

test("the learned and stored data of 0.5.0 is still served", async (t) => {
  const site = copySample(t, join(SAMPLE, "single"));
  // Latencies last a day.
  const latencies = readFileSync(site.path("state/latencies.json"), "utf8");
  const now = `"at": "${new Date().toISOString()}"`;
  site.write("state/latencies.json", latencies.replaceAll(/"at": ?"[^"]*"/g, now));

  await assertAnswers((await startTestDaemon(site)).v4, [
    ["www.example.org", "A", "10.1.200.0/24", "198.51.100.1"],
    ["www.example.org", "A", "10.2.200.0/24", "198.51.100.1"],
    ["www.example.org", "A", "10.3.200.0/24", "192.0.2.1"],
    ["plain.example.org", "A", "10.1.200.0/24", "192.0.2.1"],
    ["whoami.example.org", "A", "203.0.113.0/24", "203.0.113.0"],
    ["note.example.org", "TXT", "203.0.113.0/24", '"before the export"'],
  ]);
  assert.equal((await runVerb(site, "learning")).out.match(/ fra +lhr /g)?.length, 2);
});

test("the shared plans and the drain of 0.5.0 are served despite an error in the configuration", async (t) => {
  const site = copySample(t, join(SAMPLE, "many"));
  const text = readFileSync(site.configFile, "utf8");
  site.write("azimuth.yaml", text.replace("pop: fra", "pop: nowhere"));

  await assertAnswers((await startTestDaemon(site)).v4, [
    ["w0.many.example", "A", "10.1.0.0/24", "192.0.2.10"],
    ["w1.many.example", "A", "10.1.1.0/24", "198.51.100.20"],
    ["w258.many.example", "A", "10.1.253.0/24", "198.51.100.10"],
    ["w259.many.example", "A", "10.1.255.0/24", "192.0.2.20"],
    ["w131.many.example", "A", "10.1.254.0/24", "192.0.2.20"],
  ]);
});
