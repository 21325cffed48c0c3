// SPDX-License-Identifier: Apache-2.0
/**
 * Run by test/unit/workers/prober/index.test.ts in a network namespace of its own, where ::1 is gone and
 * one address of 127.0.0.0/8 unreachable: what the prober thread makes of it, as JSON.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { MessageChannel, Worker } from "node:worker_threads";
import type { Outcome, ProberReport } from "../../../src/steering/health/types.ts";
import { target } from "../../unit/steering/plugins/servers.ts";

const server = createServer((_, response) => void response.end());
server.listen(0, "127.0.0.1");
await once(server, "listening");
const { port } = server.address() as AddressInfo;

const pace = { intervalMs: 200, timeoutMs: 5000, retries: 0 };
const named = {
  alive: target(port, pace),
  unreachable: target(port, pace, "127.0.0.9"),
  v6: target(port, pace, "::1"),
};

const { port1, port2 } = new MessageChannel();
const entry = new URL("../../../workers/prober/index.ts", import.meta.url);
const worker = new Worker(entry, { workerData: { port: port2 }, transferList: [port2] });
port1.postMessage({ kind: "targets", targets: Object.values(named) });

const last = new Map<string, Outcome>();
for (;;) {
  const [report] = (await once(port1, "message")) as [ProberReport];
  if (report.kind === "outcomes") for (const one of report.outcomes) last.set(one.key, one);
  const judged = last.get(named.unreachable.key)?.abstained === false;
  if (report.kind !== "stats" || !judged || report.cutFamilies.length === 0) continue;
  const shown = Object.entries(named).map(([name, { key }]) => {
    const { passed, abstained, reason } = last.get(key)!;
    return [name, { passed, abstained, reason }];
  });
  console.log(JSON.stringify({ ...Object.fromEntries(shown), cut: report.cutFamilies }));
  break;
}
port1.close();
await once(worker, "exit");
server.closeAllConnections();
server.close();
