// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createSite,
  httpRequest,
  parseMetrics,
  startProcess,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";

test("a server with more threads than usual counts the queries of all of them", async (t) => {
  const node = { workers: 17, log: { level: "info" } };
  const site = createSite(t, { node, zones: { "a.test": { file: "a.zone" } } });
  site.write("a.zone", zoneText(1));
  const { v4, url } = await startProcess(site);
  await until("it is ready", async () => (await httpRequest(`${url}/readyz`)).status === 200);

  const countAnswers = async () =>
    parseMetrics((await httpRequest(`${url}/metrics`)).text).get(
      'azimuth_zone_answers_total{zone="a.test."}',
    ) ?? 0;
  const before = await countAnswers();
  for (let i = 0; i < 200; i += 1) assert.deepEqual(await ask(v4, "ns1.a.test"), ["127.0.0.1"]);
  assert.ok((await countAnswers()) >= before + 200);
});
