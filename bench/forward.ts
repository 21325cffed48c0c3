// SPDX-License-Identifier: Apache-2.0
/**
 * What a forwarded query costs, with a warm and a cold cache, beside unbound as a forwarder. Both ask the
 * same upstream, another unbound with a wildcard. A cold query has a name that nobody has asked for.
 *
 *   node bench/forward.ts [rounds]        saved in bench/results
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../test/support/ports.ts";
import { hasCommand, inFolder, interleave, logLine, median, round, storeResults } from "./kit.ts";
import { type Run, runDnsperf } from "./served.ts";
import { compileProgram, type Server, startAzimuth, startProcess } from "./server.ts";
import { queryOctets, writeQueries } from "./zones.ts";

const ROUNDS = Number(process.argv[2] ?? 3);
const RUN_SECS = 1;
/** Both can answer that many without a cache, so that latency is not that of a queue. */
const RATE = 1000;
const WARM_NAMES = 1000;
const APEX = "bench.example.";

const head = (folder: string, port: number): string => `server:
  directory: "${folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1
  port: ${port}
  num-threads: 1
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

async function measure(folder: string): Promise<Readonly<Record<string, readonly Run[]>>> {
  const zone = `auth-zone:\n  name: ${APEX}\n  zonefile: zone\n`;
  const upstream = await startUnbound(join(folder, "upstream"), zone);
  const to = `forward-zone:\n  name: ${APEX}\n  forward-addr: 127.0.0.1@${upstream.port}\n`;
  const unbound = await startUnbound(join(folder, "forwarder"), to);
  const program = compileProgram(join(folder, "program"));
  const resources = `zones:\n  ${APEX}: { forward: ["127.0.0.1:${upstream.port}"] }\n`;
  const probe = `first.${APEX}`;
  const azimuth = await startAzimuth({ folder, program, resources, probe });
  const file = join(folder, "queries");
  let cold = 0;
  const ask = (server: Server, isWarm: boolean, rate: number) => async () => {
    const first = isWarm ? 0 : (cold += 1);
    const count = isWarm ? WARM_NAMES : 100_000;
    const names = Array.from({ length: count }, (_, i) => `n${first}-${i}.${APEX}`);
    writeQueries(
      file,
      names.map((name) => queryOctets(name)),
    );
    return runDnsperf(server, file, RUN_SECS, false, rate);
  };
  const sides = Object.entries({ azimuth, unbound }).flatMap(([name, server]) =>
    [true, false].flatMap((isWarm) =>
      [RATE, 0].map((rate) => {
        const side = `${name} ${isWarm ? "warm" : "cold"} ${rate === 0 ? "most" : rate}`;
        return [side, ask(server, isWarm, rate)] as const;
      }),
    ),
  );
  try {
    for (const server of [azimuth, unbound]) await ask(server, true, 0)();
    return await interleave(Object.fromEntries(sides), ROUNDS);
  } finally {
    await Promise.all([azimuth.stop(), unbound.stop(), upstream.stop()]);
  }
}

if (!hasCommand("dnsperf") || !hasCommand("unbound")) {
  logLine("needs dnsperf and unbound: scripts/install-peers.sh");
  process.exit(0);
}
const runs = await inFolder(measure);
const rows = Object.entries(runs).map(([side, each]) => {
  const middle = (key: keyof Run): number => round(median(each.map((one) => one[key])), 1);
  const [perSec, cpuUs, latencyUs] = [middle("perSec"), middle("cpuUs"), middle("latencyUs")];
  return { side, perSec, cpuUs, latencyUs, lostPart: middle("lostPart") };
});
console.table(rows);
storeResults("forward", `node bench/forward.ts ${ROUNDS}`, { rate: RATE, rows, runs });
