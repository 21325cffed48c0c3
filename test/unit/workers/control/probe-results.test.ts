// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageChannel } from "node:worker_threads";
import { listenToProber } from "../../../../workers/control/probe-results.ts";
import { until } from "../../../support/daemon.ts";

test("each report of the prober gets to those who need it", async (t) => {
  const { port1, port2 } = new MessageChannel();
  t.after(() => port1.close());
  const heard: string[] = [];
  const hear = (name: string) => () => void heard.push(name);
  const readers = {
    loop: {
      setProber: hear("prober"),
      feed: ({ kind }: { kind: string }) => void heard.push(kind),
    },
    latencies: { reported: hear("latencies") },
    cluster: { probed: hear("cluster") },
    now: () => 0,
  };
  listenToProber(readers, port1, { report: hear("stats"), families: () => [] });
  for (const kind of ["stats", "loads", "outcomes"]) {
    port2.postMessage({ kind, readings: [], outcomes: [] });
  }
  await until("all have arrived", () => heard.includes("probe-reported"));
  const wanted = ["prober", "stats", "load-reported", "latencies", "cluster", "probe-reported"];
  assert.deepEqual(heard, wanted);
});
