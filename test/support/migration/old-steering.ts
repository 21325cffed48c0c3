// SPDX-License-Identifier: Apache-2.0
/** Knot, gdnsd and PowerDNS, each with the same steered names in example.org. */
import { spawn } from "node:child_process";
import { globSync } from "node:fs";
import { stringify } from "yaml";
import { type Site, zoneText } from "../daemon.ts";
import { findDaemon, stopDaemon } from "../peers/peers.ts";

/** A name has places, networks or several `others`, but not two of these. */
export interface OldSteering {
  /** Addresses by `EU`, `EU/DE` or `NA/US/CA`. The most specific place wins. */
  readonly places?: Readonly<Record<string, string>>;
  /** Addresses by prefix. */
  readonly networks?: Readonly<Record<string, string>>;
  /** Weights by address, in percent, for all other clients. */
  readonly others: Readonly<Record<string, number>>;
}

/** By label. */
export type OldNames = readonly (readonly [string, OldSteering])[];

export interface OldServer {
  readonly name: string;
  readonly skip: string | false;
  /** The site has the database, with the fields of MaxMind's cities. */
  start(site: Site, port: number, names: OldNames): void;
}

export const DATABASE = "geoip/places.mmdb";

const isWeighted = ({ others }: OldSteering): boolean => Object.keys(others).length > 1;
const firstAddress = ({ others }: OldSteering): string => Object.keys(others)[0]!;

export function startDaemon(site: Site, daemon: string, args: readonly string[]): void {
  const child = spawn(findDaemon(daemon)!, args, { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));
}

/** Clients without a view get the record of the zone, with scope 0. */
function startKnot(site: Site, port: number, names: OldNames): void {
  const padPlace = (place: string) => [...place.split("/"), "*", "*"].slice(0, 3).join(";");
  const views: Record<string, (steering: OldSteering) => string[]> = {
    geodb: ({ places = {} }) =>
      Object.entries(places).map(
        ([place, address]) => `geo: "${padPlace(place)}"\n    A: ${address}`,
      ),
    subnet: ({ networks = {} }) =>
      Object.entries(networks).map(([network, address]) => `net: ${network}\n    A: ${address}`),
    weighted: (steering) =>
      Object.entries(isWeighted(steering) ? steering.others : {}).map(
        ([address, weight]) => `weight: ${weight}\n    A: ${address}`,
      ),
  };
  const modes = Object.entries(views).flatMap(([mode, listViews]) => {
    const lines = names.flatMap(([label, steering]) => {
      const own = listViews(steering).map((view) => `  - ${view}\n`);
      return own.length === 0 ? [] : [`${label}.example.org:\n`, ...own];
    });
    site.write(`${mode}.conf`, lines.join(""));
    return lines.length === 0 ? [] : mode;
  });

  const modules = modes.map(
    (mode) => `  - id: ${mode}
    mode: ${mode}
    ttl: 300
    config-file: ${site.path(`${mode}.conf`)}
    geodb-file: ${site.path(DATABASE)}
    geodb-key: [ continent/code, country/iso_code, subdivisions/0/iso_code ]
`,
  );
  const records = names.map(([label, steering]) => `${label} A ${firstAddress(steering)}`);
  site.write("example.org.zone", zoneText(1, ...records));
  site.write(
    "knot.conf",
    `server:
    listen: 127.0.0.1@${port}
    rundir: ${site.folder}
    edns-client-subnet: on
database:
    storage: ${site.folder}
mod-geoip:
${modules.join("")}acl:
  - id: here
    address: 127.0.0.1
    action: transfer
zone:
  - domain: example.org
    storage: ${site.folder}
    acl: here
    module: [ ${modes.map((mode) => `mod-geoip/${mode}`)} ]
`,
  );
  startDaemon(site, "knotd", ["-c", site.path("knot.conf")]);
}

/** Each address is a datacenter, and has its name. */
function startGdnsd(site: Site, port: number, names: OldNames): void {
  const printPlaces = (rows: readonly (readonly [string[], string])[]): string => {
    const byHead = Map.groupBy(rows, ([path]) => path[0] ?? "default");
    const members = [...byHead].map(([head, own]) => {
      const below = own.map(([path, address]) => [path.slice(1), address] as const);
      const isLeaf = below.every(([path]) => path.length === 0);
      return `${head} => ${isLeaf ? `[ ${below[0]![1]} ]` : printPlaces(below)}`;
    });
    return `{ ${members.join(", ")} }`;
  };

  const sections = { maps: "", resources: "", weighted: "" };
  const records = names.map(([label, steering]) => {
    const { places, networks, others } = steering;
    const address = firstAddress(steering);
    if (isWeighted(steering)) {
      const members = Object.entries(others).map(
        ([to, weight], i) => `m${i} => [ ${to}, ${weight} ]`,
      );
      sections.weighted += `${label} => { ${members.join(", ")} }\n`;
      return `${label} 300/300 DYNA weighted!${label}`;
    }
    if (places === undefined && networks === undefined) return `${label} A ${address}`;

    const centres = [...new Set([address, ...Object.values({ ...places, ...networks })])];
    const paths = Object.entries(places ?? {}).map(
      ([place, to]) => [place.split("/"), to] as const,
    );
    const nets = Object.entries(networks ?? {}).map(([network, to]) => `${network} => [ ${to} ]`);
    const rules = places
      ? `geoip2_db => ${site.path(DATABASE)}, map => ${printPlaces([[[], address], ...paths])}`
      : `nets => { ${nets.join(", ")} }`;
    sections.maps += `${label} => { datacenters => [ ${centres.join(", ")} ], ${rules} }\n`;
    const dcmap = centres.map((centre) => `${centre} => ${centre}`).join(", ");
    sections.resources += `${label} => { map => ${label}, dcmap => { ${dcmap} } }\n`;
    return `${label} 300/300 DYNA geoip!${label}`;
  });

  site.write("zones/example.org", zoneText(1, ...records));
  site.write(
    "config",
    `options => { listen => [ 127.0.0.1:${port} ], run_dir => ${site.path("run")}, state_dir => ${site.path("lib")} }
plugins => {
geoip => { maps => { ${sections.maps} }, resources => { ${sections.resources} } }
weighted => { ${sections.weighted} }
}`,
  );
  startDaemon(site, "gdnsd", ["-c", site.folder, "start"]);
}

/** With the backend geoip: a service takes the first of its names that has records. */
function startPowerDns(site: Site, port: number, names: OldNames): void {
  const soa = "ns1.example.org hostmaster.example.org 1 7200 1800 1209600 300";
  const records: Record<string, object[]> = {
    "example.org": [{ soa }, { ns: "ns1.example.org" }],
    "ns1.example.org": [{ a: "127.0.0.1" }],
  };
  const services: Record<string, object> = {};
  for (const [label, steering] of names) {
    const { places, networks, others } = steering;
    const own = Object.entries(others).map(([content, weight]) => ({
      a: isWeighted(steering) ? { content, weight } : content,
    }));
    if (places === undefined && networks === undefined) {
      records[`${label}.example.org`] = own;
      continue;
    }

    const nameTarget = (key: string) =>
      `${label}-${key.replaceAll(/[/.:]/g, "-").toLowerCase()}.example.org`;
    records[nameTarget("others")] = own;
    for (const [key, a] of Object.entries({ ...places, ...networks }))
      records[nameTarget(key)] = [{ a }];
    const byNetwork = Object.keys(networks ?? {}).map((network) => [network, nameTarget(network)]);
    services[`${label}.example.org`] = {
      default: [...(places ? ["%cn/%cc/%re", "%cn/%cc", "%cn"] : []), "others"].map(nameTarget),
      ...Object.fromEntries(byNetwork),
    };
  }

  const domains = [{ domain: "example.org", ttl: 300, records, services }];
  site.write("geo.yaml", stringify({ domains }));
  const settings = [
    `launch=geoip geoip-zones-file=${site.path("geo.yaml")} geoip-database-files=mmdb:${site.path(DATABASE)}`,
    `local-address=127.0.0.1 local-port=${port} socket-dir=${site.folder} security-poll-suffix=`,
    "edns-subnet-processing=yes disable-syslog=yes disable-axfr=yes distributor-threads=1",
    "cache-ttl=0 query-cache-ttl=0 negquery-cache-ttl=0",
  ];
  site.write("pdns.conf", `${settings.join(" ").replaceAll(" ", "\n")}\n`);
  startDaemon(site, "pdns_server", [`--config-dir=${site.folder}`]);
}

const lacks = (pattern: string): boolean => globSync(pattern).length === 0;

export const OLD_SERVERS: readonly OldServer[] = [
  {
    name: "Knot",
    skip: lacks("/usr/lib/*/knot/*/geoip.so") && "no Knot with mod-geoip here",
    start: startKnot,
  },
  { name: "gdnsd", skip: findDaemon("gdnsd") === null && "no gdnsd here", start: startGdnsd },
  {
    name: "PowerDNS",
    skip:
      lacks("/usr/lib/*/pdns/libgeoipbackend.so") && "needs the Debian package pdns-backend-geoip",
    start: startPowerDns,
  },
];
