// SPDX-License-Identifier: Apache-2.0
/**
 * What a forwarded query costs, with a warm and a cold cache, beside unbound as a forwarder. Both ask the
 * same upstream, another unbound with a wildcard. A cold query has a name that nobody has asked for.
 *
 *   node bench/answers/forward.ts [rounds] [queries per second]        saved in bench/results
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/support/ports.ts";
import { type Figures, printRounds } from "../peers/figures.ts";
import { hasCommand, inFolder, interleave, logLine, storeResults } from "../support/kit.ts";
import { compilePrograms, type Server, startAzimuth, startProcess } from "../support/server.ts";
import { queryOctets, writeQueries } from "../support/zones.ts";
import { type Run, runDnsperf } from "./served.ts";

const ROUNDS = Number(process.argv[2] ?? 3);
const RUN_SECS = 1;
/** Both can answer that many without a cache, so that latency is not that of a queue. */
const RATE = Number(process.argv[3] ?? 1000);
const WARM_NAMES = 1000;
const WARM_RUNS_MAX = 10;
const APEX = "bench.example.";
const LABELS = {
  warmCpuUs: "cached, at full rate: µs of processor time",
  warmPerSec: "cached: queries per second",
  warmPacedCpuUs: `cached, ${RATE} per second: µs of processor time`,
  warmPacedLatencyUs: `cached, ${RATE} per second: µs of latency`,
  coldPacedCpuUs: `not cached, ${RATE} per second: µs of processor time`,
  coldPacedLatencyUs: `not cached, ${RATE} per second: µs of latency`,
  lostPart: "largest part of lost queries",
};

const head = (folder: string, port: number): string => `server:
  directory: "${folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1
  port: ${port}
  num-threads: 1
  msg-cache-size: 32m
  rrset-cache-size: 32m
  use-syslog: no
  do-not-query-localhost: no
  module-config: "iterator"
remote-control:
  control-enable: no
`;

async function startUnbound(folder: string, zones: string): Promise<Server> {
  const port = await freePort();
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    join(folder, "zone"),
    `@ 300 SOA ns. h. 1 60 60 60 60\n@ 300 NS ns.\n* 300 A 10.0.0.1\n`,
  );
  writeFileSync(join(folder, "config"), `${head(folder, port)}${zones}`);
  const command = ["unbound", "-d", "-c", join(folder, "config")];
  return startProcess(port, `first.${APEX}`, command, undefined, 10_000);
}

async function startSides(folder: string, port: number, servers: Record<string, Server>) {
  const resources = `zones:\n  ${APEX}: { forward: ["127.0.0.1:${port}"] }\n`;
  for (const [side, program] of Object.entries(compilePrograms(folder))) {
    const own = join(folder, side);
    servers[side] = await startAzimuth({ folder: own, program, resources, probe: `first.${APEX}` });
  }
  const to = `forward-zone:\n  name: ${APEX}\n  forward-addr: 127.0.0.1@${port}\n`;
  servers["unbound"] = await startUnbound(join(folder, "forwarder"), to);
}

async function measure(folder: string): Promise<Readonly<Record<string, readonly Figures[]>>> {
  const zone = `auth-zone:\n  name: ${APEX}\n  zonefile: zone\n`;
  const upstream = await startUnbound(join(folder, "upstream"), zone);
  const file = join(folder, "queries");
  let cold = 0;
  const ask = (server: Server, isWarm: boolean, rate: number): Promise<Run> => {
    const first = isWarm ? 0 : (cold += 1);
    const count = isWarm ? WARM_NAMES : 100_000;
    writeQueries(
      file,
      Array.from({ length: count }, (_, i) => queryOctets(`n${first}-${i}.${APEX}`)),
    );
    return runDnsperf(server, file, RUN_SECS, false, rate);
  };
  /** On a busy machine one run does not reach all names. */
  const warmUp = async (server: Server): Promise<void> => {
    for (let run = 0; run < WARM_RUNS_MAX; run += 1) {
      if ((await ask(server, true, 0)).perSec * RUN_SECS > 2 * WARM_NAMES) return;
    }
  };
  const figuresOf = async (server: Server): Promise<Figures> => {
    const [warm, warmPaced] = [await ask(server, true, 0), await ask(server, true, RATE)];
    const coldPaced = await ask(server, false, RATE);
    return {
      warmCpuUs: warm.cpuUs,
      warmPerSec: warm.perSec,
      warmPacedCpuUs: warmPaced.cpuUs,
      warmPacedLatencyUs: warmPaced.latencyUs,
      coldPacedCpuUs: coldPaced.cpuUs,
      coldPacedLatencyUs: coldPaced.latencyUs,
      lostPart: Math.max(warm.lostPart, warmPaced.lostPart, coldPaced.lostPart),
    } satisfies Record<keyof typeof LABELS, number>;
  };
  const servers: Record<string, Server> = {};
  try {
    await startSides(folder, upstream.port, servers);
    for (const server of Object.values(servers)) await warmUp(server);
    const sides = Object.entries(servers).map(
      ([side, one]) => [side, () => figuresOf(one)] as const,
    );
    return await interleave(Object.fromEntries(sides), ROUNDS);
  } finally {
    await Promise.all([upstream, ...Object.values(servers)].map((one) => one.stop()));
  }
}

if (!hasCommand("dnsperf") || !hasCommand("unbound")) {
  logLine("needs dnsperf and unbound: scripts/install-peers.sh");
  process.exit(0);
}
const runs = await inFolder(measure);
const rows = printRounds("Forwarded queries", LABELS, runs);
const command = `node bench/answers/forward.ts ${ROUNDS} ${RATE}`;
storeResults("forward", command, { rate: RATE, rows, runs });
