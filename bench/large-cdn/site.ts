// SPDX-License-Identifier: Apache-2.0
/** The CDN of the benchmark, as a configuration of Azimuth and of gdnsd. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { APEX, zoneText } from "../changes/writers.ts";
import { ROOT } from "../support/kit.ts";

export const SIZES = {
  tenth: { pops: 20, policies: 200 },
  full: { pops: 200, policies: 2000 },
  tenfold: { pops: 200, policies: 20_000 },
} as const;

export interface Site {
  /** `equal`: one pool, and equal policies. `varied`: overlapping pools, and policies that differ. */
  readonly form: "equal" | "varied";
  readonly pops: number;
  readonly policies: number;
  /** Of the web server that stands for all machines. */
  readonly probePort: number;
  /** Every machine reports its load. */
  readonly hasLoads: boolean;
}

export const MACHINES = 20;
export const PROBE_SECS = 5;
/** They take a machine out: one round with its retries in Azimuth, and three rounds in gdnsd. */
export const FAILED_REQUESTS = 3;
const POOLS = 20;
const TTLS = [10, 20, 30, 45, 60, 120, 300];
const LOCATIONS = ["EU", "NA", "AS", "SA", "AF", "OC", "EU/DE", "EU/FR", "AS/JP", "AS/IN", "NA/US"];
const SIGNED_APEX = "signed.example.";

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
export const machineAddress = (pop: number, machine: number): string =>
  `127.1.${pop}.${machine + 1}`;

/** The largest cities that are some hundred kilometres apart. */
export function choosePlaces(count: number): readonly (readonly [number, number])[] {
  const cities = gunzipSync(readFileSync(join(ROOT, "data/places.tsv.gz")))
    .toString()
    .trim()
    .split("\n")
    .map((line) => line.split("\t").slice(4).map(Number) as [number, number, number])
    .filter(([, , people]) => people > 100)
    .sort((a, b) => b[2] - a[2]);

  const places: [number, number][] = [];
  for (const [latitude, longitude] of cities) {
    const isNear = places.some(([y, x]) => Math.hypot(y - latitude, x - longitude) < 4);
    if (!isNear && places.length < count) places.push([latitude, longitude]);
  }
  return places;
}

/** In the varied form each pool is at half of the POPs, and each machine is in two pools. */
function listMachines({ form, pops }: Site, pool: number): (readonly [number, number])[] {
  if (form === "equal")
    return range(pops).flatMap((pop) => range(MACHINES).map((i) => [pop, i] as const));

  return range(pops).flatMap((pop) => {
    const seat = (pool + pop) % POOLS;
    return seat < POOLS / 2 ? range(4).map((i) => [pop, (2 * seat + i) % MACHINES] as const) : [];
  });
}

/** No two varied policies are equal. Each tenth one has shares. */
function writePolicy({ form }: Site, i: number): string {
  if (form === "equal") return "{ pool: edge0 }";

  const pool = (offset: number): string => `edge${(i + offset) % POOLS}`;
  const other = pool(1 + (i % 19));
  const usual =
    i % 10 === 9 ? `[{ ${pool(0)}: ${60 + (i % 37)}, ${other}: 10 }]` : `[${pool(0)}, ${other}]`;
  const rule = `${LOCATIONS[i % LOCATIONS.length]}: ${pool(i % 13)}`;
  return `{ ttlSecs: ${TTLS[i % TTLS.length]}, match: { ${rule}, default: ${usual} } }`;
}

/** Writes the zone file, and gives the sections. */
export function writeAzimuthSite(site: Site, folder: string): string {
  const { form, hasLoads, probePort } = site;
  writeFileSync(join(folder, "zone"), zoneText(10));
  const zones = Map.groupBy(range(site.policies), (i) =>
    form === "varied" && i % 101 === 100 ? SIGNED_APEX : APEX,
  );
  const capacity = hasLoads ? ", capacity: 100" : "";

  return [
    "pops:",
    ...choosePlaces(site.pops).map(
      ([y, x], pop) => `  p${pop}: { latitude: ${y}, longitude: ${x} }`,
    ),
    `probes: { web: { kind: http, port: ${probePort}, intervalMs: ${PROBE_SECS * 1000} } }`,
    ...(hasLoads ? [`loads: { busy: { load: load, port: ${probePort}, path: /load } }`] : []),
    "maps: { world: { database: builtin } }",
    "pools:",
    ...range(form === "equal" ? 1 : POOLS).flatMap((pool) => [
      `  edge${pool}:`,
      "    probes: [web]",
      ...(hasLoads ? ["    load: busy"] : []),
      "    endpoints:",
      ...listMachines(site, pool).map(
        ([pop, i]) =>
          `      p${pop}-${i}: { pop: p${pop}, v4: ${machineAddress(pop, i)}${capacity} }`,
      ),
    ]),
    "policies:",
    ...range(site.policies).map((i) => `  n${i}: ${writePolicy(site, i)}`),
    "zones:",
    ...[...zones].flatMap(([apex, names]) => [
      `  ${apex}:`,
      "    file: zone",
      ...(apex === SIGNED_APEX ? ["    dnssec: on"] : []),
      "    steer:",
      ...names.map((i) => `      n${i}: n${i}`),
    ]),
    "",
  ].join("\n");
}

/** The equal form, with a fixed order of POPs and no database. Gives the command line. */
export function writeGdnsdSite(site: Site, folder: string, port: number): readonly string[] {
  const [pops, names] = [range(site.pops), range(site.policies)];
  const machinesAt = (pop: number): string =>
    range(MACHINES)
      .map((i) => `m${i} => [${machineAddress(pop, i)}, 1]`)
      .join(", ");
  const order = `datacenters => [${pops.map((pop) => `p${pop}`)}]`;
  const places = `dcmap => { ${pops.map((pop) => `p${pop} => %weighted!p${pop}`)} }`;

  for (const name of ["zones", "run", "state"]) mkdirSync(join(folder, name));
  const records = names.map((i) => `n${i} DYNA metafo!n${i}\n`);
  writeFileSync(join(folder, "zones", APEX.slice(0, -1)), zoneText(10) + records.join(""));
  writeFileSync(
    join(folder, "config"),
    `options => {
  listen => "127.0.0.1:${port}", udp_threads => 1, tcp_threads => 1
  run_dir => "${folder}/run", state_dir => "${folder}/state"
}
service_types => {
  web => { plugin => http_status, port => ${site.probePort}, interval => ${PROBE_SECS}, timeout => 2, down_thresh => ${FAILED_REQUESTS} }
}
plugins => {
  weighted => { service_types => web, up_thresh => 0.01
${pops.map((pop) => `    p${pop} => { ${machinesAt(pop)} }`).join("\n")}
  }
  metafo => { resources => {
${names.map((i) => `    n${i} => { ${order}, ${places} }`).join("\n")}
  } }
}
`,
  );
  return ["sh", "-c", 'exec gdnsd -c "$0" start 2>"$0/log"', folder];
}
