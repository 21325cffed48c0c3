// SPDX-License-Identifier: Apache-2.0
/**
 * What samples of queries cost: processor time per answer without any, with dnstap and with spans.
 * All servers run side by side and are asked interleaved.
 *
 *     node bench/telemetry.ts        ROUNDS=3 for fewer rounds
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { hasCommand, inFolder, interleave, median, round, storeResults, tableText } from "./kit.ts";
import { RESOURCES, type Run, runDnsperf } from "./served.ts";
import { compileProgram, type Server, startAzimuth } from "./server.ts";
import { hostName, staticQueries, writeQueries, writeZone } from "./zones.ts";

const ROUNDS = Number(process.env["ROUNDS"] ?? 7);
const RUN_SECS = 1;
const NAMES = 20_000;
const OFF = "off";

if (!hasCommand("dnsperf") || !hasCommand("fstrm_capture")) {
  throw new Error("needs the Debian packages dnsperf and fstrm-bin");
}

/** Takes whatever comes, and answers at once. */
const collector = createServer((request, response) => {
  request.resume().on("end", () => response.end("{}"));
});
await new Promise<void>((resolve) => collector.listen(0, "127.0.0.1", resolve));
const { port } = collector.address() as AddressInfo;

await inFolder(async (folder) => {
  const socket = join(folder, "dnstap.sock");
  const args = ["-t", "protobuf:dnstap.Dnstap", "-u", socket, "-w", "/dev/null"];
  const receiver: ChildProcess = spawn("fstrm_capture", args, { stdio: "ignore" });
  const otlp = (sample: number): string =>
    `otlp: { url: "http://127.0.0.1:${port}", sample: ${sample} }`;
  const variants: Readonly<Record<string, readonly string[]>> = {
    [OFF]: [],
    "dnstap, one in 1,000": [`dnstap: { socket: ${socket}, sample: 1000 }`],
    "dnstap, all": [`dnstap: { socket: ${socket}, sample: 1 }`],
    "spans, one in 10,000": [otlp(10_000)],
  };
  const queries = join(folder, "static.q");
  writeQueries(queries, staticQueries(NAMES, 100_000, 20));
  const program = compileProgram(folder);
  const servers: Server[] = [];
  try {
    const sides: Record<string, () => Promise<Run>> = {};
    for (const [i, [name, nodeLines]] of Object.entries(variants).entries()) {
      const own = join(folder, String(i));
      mkdirSync(own);
      writeZone(join(own, "bench.zone"), NAMES);
      const site = { folder: own, program, resources: RESOURCES, probe: hostName(0) };
      const server = await startAzimuth({ ...site, nodeLines, cpu: 1 });
      servers.push(server);
      await runDnsperf(server, queries, RUN_SECS, true);
      sides[name] = () => runDnsperf(server, queries, RUN_SECS, true);
    }
    const runs = await interleave(sides, ROUNDS);
    const cpuUs = (name: string): number => median(runs[name]!.map((run) => run.cpuUs));
    const rows = Object.keys(variants).map((name) => [
      name,
      round(cpuUs(name), 2),
      round(cpuUs(name) / cpuUs(OFF), 2),
    ]);
    const head = ["samples", "µs per answer", "to off"];
    const title = "Processor time of an answer with samples of queries";
    process.stdout.write(`${tableText({ title, head, rows })}\n`);
    storeResults("telemetry", `ROUNDS=${ROUNDS} node bench/telemetry.ts`, { rows, runs });
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
    receiver.kill();
  }
});
collector.close();
