// SPDX-License-Identifier: Apache-2.0
/**
 * The time of `azimuth compare` for zones that share their steering, between Knot with mod-geoip and Azimuth on
 * loopback. Both use the built-in database. Each zone steers its apex and `www` in both families. Knot allows no
 * transfers, which adds questions.
 *
 *   node bench/zones/compare-zones.ts [zones]        saved in bench/results
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { continentOf } from "../../src/base/common/countries.ts";
import type { CompareReport } from "../../src/features/compare/compare.ts";
import { findPackagedDatabase } from "../../src/reconciler/compile/builtin-map.ts";
import { findDaemon } from "../../test/support/peers/peers.ts";
import { freePort } from "../../test/support/ports.ts";
import { inFolder, round, storeResults } from "../support/kit.ts";
import { compileProgram, type Server, startAzimuth, startProcess } from "../support/server.ts";

const ZONES = Number(process.argv[2] ?? 800);
const apexes = Array.from({ length: ZONES }, (_, i) => `z${i}.example`);
const PROBE = `www.${apexes.at(-1)}`;

/** The first one has all other clients. */
const SITES = [[], ["DE", "FR", "GB", "PL"], ["JP", "SG", "IN"], ["BR", "AR"], ["ZA", "KE"]].map(
  (countries, i) => ({ id: `s${i}`, countries, v4: `192.0.2.${i + 1}`, v6: `2001:db8::${i + 1}` }),
);

const ZONE_TEXT = `$TTL 300
@ SOA ns.example.net. host 1 86400 1800 1209600 300
@ NS ns.example.net.
@ MX 10 mail.example.net.
@ TXT "v=spf1 -all"
`;

async function startKnot(folder: string): Promise<Server> {
  const { v4, v6 } = SITES[0]!;
  const records = ["@", "www"].map((owner) => `${owner} A ${v4}\n${owner} AAAA ${v6}\n`);
  writeFileSync(join(folder, "knot.zone"), ZONE_TEXT + records.join(""));

  const views = SITES.flatMap(({ countries, v4, v6 }) =>
    countries.map((country) => `  - geo: ${country}\n    A: ${v4}\n    AAAA: ${v6}\n`),
  ).join("");
  const modules = apexes.map((apex, i) => {
    const file = join(folder, `${apex}.views`);
    writeFileSync(file, `${apex}:\n${views}www.${apex}:\n${views}`);
    return `  - id: m${i}
    mode: geodb
    ttl: 300
    config-file: ${file}
    geodb-file: ${findPackagedDatabase()}
    geodb-key: country_code
`;
  });

  const port = await freePort();
  const zones = apexes.map(
    (apex, i) =>
      `  - domain: ${apex}\n    file: ${folder}/knot.zone\n    module: mod-geoip/m${i}\n`,
  );
  writeFileSync(
    join(folder, "knot.conf"),
    `server:
    listen: 127.0.0.1@${port}
    rundir: ${folder}
    edns-client-subnet: on
log:
  - target: stderr
    any: error
database:
    storage: ${folder}
mod-geoip:
${modules.join("")}zone:
${zones.join("")}`,
  );
  const command = [findDaemon("knotd")!, "-c", join(folder, "knot.conf")];
  return startProcess(port, PROBE, command, undefined, 120_000);
}

function printResources(): string {
  const rules = SITES.flatMap(({ id, countries }) =>
    countries.map((country) => [`${continentOf(country)}/${country}`, id]),
  );
  const pools = SITES.map(({ id, v4, v6 }) => [id, { endpoints: { a: { pop: "fra", v4, v6 } } }]);
  const zones = apexes.map((apex) => [
    apex,
    { file: "own.zone", steer: { "@": "geo", www: "geo" } },
  ]);
  return stringify({
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: Object.fromEntries(pools),
    policies: {
      geo: { match: { ...Object.fromEntries(rules), default: "s0" }, negativeTtlSecs: 300 },
    },
    zones: Object.fromEntries(zones),
  });
}

const results = await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  writeFileSync(join(folder, "own.zone"), ZONE_TEXT);
  const servers = [
    await startKnot(folder),
    await startAzimuth({ folder, program, resources: printResources(), probe: PROBE }),
  ];

  const addresses = servers.map(({ port }) => `127.0.0.1:${port}`);
  const args = [program, "compare", ...addresses, "-c", "azimuth.yaml", "--rate=100000", "--json"];
  const startedAt = performance.now();
  const { status, stdout } = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  const secs = round((performance.now() - startedAt) / 1000);
  const [knotCpuSecs, azimuthCpuSecs] = servers.map((server) => round(server.cpuMs() / 1000));
  await Promise.all(servers.map((server) => server.stop()));
  if (status !== 0) throw new Error(`compare ended with ${status}: ${stdout.slice(0, 2000)}`);

  const { zones, questions, queries, parts }: CompareReport = JSON.parse(stdout);
  const compared = zones.compared.length;
  return { zones: compared, questions, queries, secs, knotCpuSecs, azimuthCpuSecs, parts };
});

process.stdout.write(`${JSON.stringify(results, null, 2)}\n`);
storeResults("compare-zones", `node bench/zones/compare-zones.ts ${ZONES}`, results);
