// SPDX-License-Identifier: Apache-2.0
/**
 * The CDN of workload.ts on each server. gdnsd and Knot cannot fill in hints, and serve one fixed HTTPS record.
 * Knot steers by continent, to one machine, and has no probes; it ignores cookies, since its module would
 * refuse each first query.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Type } from "../../src/dns/protocol/iana.ts";
import { rdatasFromText } from "../../src/dns/protocol/rdata-text.ts";
import { queryOf, writeQuestions } from "../load/questions.ts";
import type { PeerServer, Site } from "../peers/kinds.ts";
import type { Prepares } from "../peers/life.ts";
import { appendLines } from "../peers/servers/settings.ts";
import { writeCityDatabase } from "./database.ts";
import {
  CDN_APEX,
  CDN_NAMES,
  CDN_TTL_SECS,
  CDN_ZONE_HEAD,
  cdnOwner,
  cdnQuestions,
  HINTED_RECORD,
  POPS,
  STEERED_LABEL,
} from "./workload.ts";

const QUESTIONS = 400_000;
const PROBE_SECS = 2;
const [FIRST] = POPS[0]!.machines;
const FIXED_DATA = `1 . alpn=h2,h3 ipv4hint=${FIRST!.v4} ipv6hint=${FIRST!.v6}`;

export interface Cdn {
  readonly ready: Prepares;
  readonly database: string;
  /** The same questions for `dnsperf -B`. */
  readonly streamFile: string;
  /** Where all machines answer probes and requests for their load. Not given: nothing is probed. */
  readonly probePort?: number;
  readonly hasV6?: boolean;
}

export function prepareCdn(folder: string): Cdn {
  const at = (name: string): string => join(folder, `cdn.${name}`);
  const questions = [...cdnQuestions(QUESTIONS)];
  writeQuestions(at("questions"), questions);
  const framed = questions
    .map(queryOf)
    .flatMap((one) => [Uint8Array.of(one.length >> 8, one.length), one]);
  writeFileSync(at("dnsperf"), Buffer.concat(framed));
  writeFileSync(at("zone"), CDN_ZONE_HEAD);
  writeCityDatabase(at("mmdb"));
  const workload = { apex: CDN_APEX, steering: null, questions: () => questions };
  const ready = { workload, zoneFile: at("zone"), questionsFile: at("questions") };
  return { ready, database: at("mmdb"), streamFile: at("dnsperf") };
}

const owners = (): string[] => Array.from({ length: CDN_NAMES }, (_, i) => cdnOwner(i));

const byId = <T extends { id: string }>(list: readonly T[], make: (one: T) => object) =>
  Object.fromEntries(list.map((one) => [one.id, make(one)]));

/** Where Azimuth signs, one wildcard stands for all names: each name needs a signature for each machine. */
function azimuth({ zoneFile, signs }: Site, { database, probePort: port }: Cdn): Partial<Site> {
  const names = signs ? [`*.${STEERED_LABEL}`] : owners();
  appendLines(
    zoneFile,
    names.map((owner) => `${owner} ${HINTED_RECORD}`),
  );
  const machines = POPS.flatMap(({ id: pop, machines }) =>
    machines.map((one) => ({ ...one, pop })),
  );
  const intervalMs = PROBE_SECS * 1000;
  const sections = {
    pops: byId(POPS, ({ latitude, longitude }) => ({ latitude, longitude })),
    ...(port && {
      probes: { web: { kind: "http", port, intervalMs } },
      loads: { agent: { format: "agent", port, path: "/", load: "n", intervalMs } },
    }),
    pools: {
      edge: {
        ...(port && { probes: ["web"], load: "agent" }),
        endpoints: byId(machines, ({ pop, v4, v6 }) => ({ pop, v4, v6, probeAddress: v4 })),
      },
    },
    maps: { world: { city: database, granularity: "subdivision", default: "EU" } },
    policies: { cdn: { pool: "edge", ttlSecs: CDN_TTL_SECS, slowStartSecs: 0 } },
  };
  return { own: { sections, steer: Object.fromEntries(names.map((owner) => [owner, "cdn"])) } };
}

function gdnsd({ zoneFile }: Site, { database, probePort }: Cdn): Partial<Site> {
  const data = Buffer.from((rdatasFromText(Type.HTTPS, [FIXED_DATA]) as Uint8Array[])[0]!);
  const https = `TYPE65 \\# ${data.length} ${data.toString("hex")}`;
  appendLines(
    zoneFile,
    owners().map((owner) => `${owner} DYNA geoip!cdn\n${owner} ${https}`),
  );
  const each = (make: (pop: (typeof POPS)[number]) => string): string =>
    POPS.map((pop) => `${pop.id} => ${make(pop)}`).join("\n");
  const family = (pop: (typeof POPS)[number], key: "v4" | "v6", probe: string): string => {
    const machines = pop.machines.map((one) => `${one.id} => [ "${one[key]}", 1 ]`);
    return `addrs_${key} => { service_types => ${probe}, ${machines.join(", ")} }`;
  };
  const probe = `web => { plugin => http_status, port => ${probePort}, interval => ${PROBE_SECS}, timeout => 1 }`;
  const text = `${probePort ? `service_types => { ${probe} }` : ""}
plugins => {
  weighted => { ${each((pop) => `{ ${family(pop, "v4", probePort ? "web" : "up")}, ${family(pop, "v6", "up")} }`)} }
  geoip => {
    maps => { world => {
      geoip2_db => "${database}"
      datacenters => [ ${POPS.map(({ id }) => id).join(", ")} ]
      auto_dc_coords => { ${each((pop) => `[ ${pop.latitude}, ${pop.longitude} ]`)} }
    } }
    resources => { cdn => { map => world, dcmap => { ${each(({ id }) => `"%weighted!${id}"`)} } } }
  }
}
`;
  return { own: { text } };
}

function knot({ folder, zoneFile }: Site, { database }: Cdn): Partial<Site> {
  const fallback = [`A ${FIRST!.v4}`, `AAAA ${FIRST!.v6}`, `HTTPS ${FIXED_DATA}`];
  appendLines(
    zoneFile,
    owners().flatMap((owner) => fallback.map((data) => `${owner} ${data}`)),
  );
  const views = POPS.filter(({ continent }) => continent !== "").map(
    ({ continent, machines: [one] }) => {
      return `  - geo: "${continent}"\n    A: "${one!.v4}"\n    AAAA: "${one!.v6}"\n`;
    },
  );
  const file = join(folder, "geo.conf");
  writeFileSync(
    file,
    owners()
      .map((owner) => `${owner}.${CDN_APEX}:\n${views.join("")}`)
      .join(""),
  );
  const text = `mod-geoip:
  - id: steer
    config-file: "${file}"
    ttl: ${CDN_TTL_SECS}
    mode: geodb
    geodb-file: "${database}"
    geodb-key: [ continent/code ]
`;
  return { own: { text } };
}

const SETUPS: Readonly<Record<string, typeof azimuth>> = {
  "azimuth-native": azimuth,
  before: azimuth,
  gdnsd,
  knot,
  bare: () => ({}),
};

/** The server as it serves the CDN; null if it cannot steer. */
export function servingCdn(server: PeerServer, cdn: Cdn): PeerServer | null {
  const setUp = SETUPS[server.name];
  if (setUp === undefined) return null;
  const hasV6 = cdn.hasV6 === true;
  return {
    ...server,
    configure: (site) => server.configure({ ...site, hasV6, ...setUp(site, cdn) }),
  };
}
