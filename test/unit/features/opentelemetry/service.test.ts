// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOtlpService } from "../../../../src/features/opentelemetry/service.ts";
import { until } from "../../../support/daemon.ts";
import { exposition, gauge } from "../../../support/families.ts";
import { startReceiver } from "../../../support/receiver.ts";

test("an outage of the collector is one line of the log, and counted", async (t) => {
  const receiver = await startReceiver(t, (response, i) => {
    response.writeHead(i < 3 ? 500 : 200).end();
  });
  const lines: string[] = [];
  const log = {
    warn: (_: object, text: string) => lines.push(text),
    info: (text: string) => lines.push(text),
  };
  const source = { instance: "ns1", version: "1" };
  const settings = { url: receiver.url, tokenFile: "", intervalMs: 20, every: 0, source };
  const service = createOtlpService(settings, log as never);
  t.after(() => service.close());
  service.start(() => [gauge("a", "A.", 1)]);
  await until("it takes metrics again", () => lines.length === 2);
  assert.deepEqual(lines, [
    "metrics could not be exported to the collector",
    "the collector accepts metrics again",
  ]);
  assert.match(
    exposition(service.metrics()),
    /^azimuth_otlp_requests_total\{result="failed"\} 3$/m,
  );
});
