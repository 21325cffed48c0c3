// SPDX-License-Identifier: Apache-2.0
/** Configurations and scripts on which the last release and this program must agree (test/slow/packages/last-release.test.ts). */
import { stringify } from "yaml";
import { countryMmdb, type Sections, zoneText } from "../daemon.ts";
import { quickZone } from "../dnssec/signing-server.ts";

/**
 * A line of a script is a command, which runs with `--json`, or it begins with one of these words:
 *
 *   terminal COMMAND        without `--json`, at a terminal where each question gets "no"
 *   GET PATH, PUT PATH JSON a request to the API, also with POST and DELETE
 *   clients LABEL …         the answers to all clients for these names of a.test
 *   dig NAME TYPE           one answer
 *   count NAME TYPE         the number of records in it, where their data is random
 *   await PATTERN LINE      repeats the line until its result matches, which is not compared
 */
export interface Script {
  readonly name: string;
  readonly isCluster: boolean;
  readonly sections: Sections;
  readonly files: Readonly<Record<string, string | Uint8Array>>;
  readonly lines: readonly string[];
}

const COUNTRIES = ["DE", "US", "SG", "BR", "ZA", "GB"];

/** In each country, in an own network, and in places that the map does not know. */
export const CLIENTS = Array.from({ length: 300 }, (_, i) =>
  i % 10 === 9 ? `2a00:${i}::/48` : `${80 + (i % 10)}.${i >> 3}.${i % 251}.0/24`,
);

export const WORLD_MAP = countryMmdb(
  Object.fromEntries(COUNTRIES.map((code, i) => [`${80 + i}.0.0.0/8`, code])),
);

function listEndpoints(pop: string, network: number, count: number) {
  const rows = Array.from({ length: count }, (_, i) => {
    const addresses = {
      v4: `198.18.${network + (i >> 8)}.${i & 255}`,
      v6: `2001:db8:${network}::${i}`,
    };
    return [`${pop}${i}`, { pop, ...addresses, weight: 1 + (i % 3) }];
  });
  return Object.fromEntries(rows);
}

/** Each steers the name of its id. Pickers that draw by chance or by turn cannot be compared. */
const POLICIES = {
  near: { pool: "web" },
  all: { pool: "web", picker: "all" },
  spread: { pool: "web", spread: 2, answers: 2 },
  weight: { pool: "web", order: "weight" },
  cache: { pool: "medium", picker: "name" },
  medium: { pool: "medium" },
  large: { pool: "large" },
  rules: { match: { default: ["web"], NA: ["medium", "web"], "net/office": ["policy:large"] } },
  shares: { shares: { web: 70, medium: 30 } },
  probed: { pools: ["dead", "web"] },
  rented: { pool: "rented", ttlSecs: 300 },
  cdn: { pools: ["cdn", "spare"] },
};
const LABELS = [...Object.keys(POLICIES), "alias"].join(" ");

/** `webPort`: a server that passes probes of `/` for the host www.a.test only. */
function createSteering(webPort: number, mapFile: string) {
  const probe = {
    kind: "http",
    port: webPort,
    host: "www.a.test",
    intervalMs: 30_000,
    timeoutMs: 9000,
  };
  const steer = Object.fromEntries(Object.keys(POLICIES).map((id) => [id, id]));
  // Otherwise answers depend on the time since the last change.
  const steady = { map: "world", slowStartSecs: 0, ttlHoldSecs: 0 };
  return {
    pops: {
      fra: { latitude: 50.11, longitude: 8.68 },
      iad: { latitude: 38.95, longitude: -77.45 },
      sin: { latitude: 1.36, longitude: 103.99 },
    },
    maps: {
      world: {
        country: mapFile,
        default: "EU",
        networks: { office: { prefixes: ["86.0.0.0/8"], location: "AS/SG" } },
      },
    },
    allowAddresses: ["127.0.0.1"],
    probes: { site: probe, broken: { ...probe, path: "/broken" } },
    pools: {
      web: {
        endpoints: {
          ...listEndpoints("fra", 1, 3),
          ...listEndpoints("iad", 2, 2),
          ...listEndpoints("sin", 3, 2),
        },
      },
      medium: { endpoints: listEndpoints("iad", 4, 40) },
      large: { endpoints: listEndpoints("fra", 5, 260) },
      dead: {
        probes: ["broken"],
        endpoints: { one: { pop: "fra", v4: "192.0.2.66", probeAddress: "127.0.0.1" } },
      },
      rented: { endpoints: { one: { pop: "fra", host: "edge.cdn.test" } } },
      cdn: { probes: ["site"], endpoints: { one: { pop: "fra", target: "edge.cdn.test" } } },
      spare: { endpoints: { one: { pop: "fra", target: "spare.cdn.test" } } },
    },
    policies: Object.fromEntries(
      Object.entries(POLICIES).map(([id, row]) => [id, { ...steady, ...row }]),
    ),
    zones: {
      "a.test": { file: "a.zone", steer: { ...steer, cdn: { policy: "cdn", types: ["CNAME"] } } },
    },
  };
}

const splitLines = (text: string): string[] => text.trim().split(/\n\s*/);

/** Changes that only one of the programs accepts come last, because the serials differ after them. */
const SINGLE = splitLines(String.raw`
  await "down":1,"unknown":0 GET /status
  await IN dig near.a.test A
  await IN dig rented.a.test A
  await IN dig alias.a.test A
  clients ${LABELS}
  check azimuth.yaml
  check wrong.yaml
  zone check a.test a.zone
  zone check a.test wrong.zone
  zone diff a.test b.zone
  zones a.test
  endpoints web
  explain near.a.test --client 81.0.0.1
  policy show
  no-such-command

  record set a.test new A 192.0.2.1 192.0.2.2
  record add a.test new A 192.0.2.3
  record remove a.test new A 192.0.2.1
  record get a.test new A
  record get a.test none A
  record set a.test bad A 192.0.2.300
  record set a.test new CNAME b.test.
  record remove a.test new A --dry-run
  DELETE /zones/a.test/records/never.a.test/A
  POST /zones {}
  record list a.test

  zone add b.test --file b.zone
  zone add b.test --file b.zone
  zone settings b.test
  zone import b.test a.zone --dry-run
  zone remove b.test
  undo --yes
  dig www.b.test A
  zone remove a.test

  endpoint add medium/new pop=iad v4=192.0.2.41
  endpoint set web/fra0 weight=9
  endpoint remove large/fra7
  pool remove web
  steer add extra.a.test policy=near
  steer add new.a.test policy=near --replace
  steer set extra.a.test policy=rented
  steer add video.a.test 192.0.2.21@fra 192.0.2.22@iad --yes
  resource changes
  reload
  clients medium large cache alias extra new video

  drain fra
  drain sin
  force down web/iad0
  clients near spread weight rules
  undrain sin
  force auto web/iad0
  drain nowhere

  terminal record set a.test old TXT text
  terminal record remove a.test old A
  terminal zone remove b.test
  terminal undo

  zone add sub.signed.test --file child.zone --dnssec quick
  await 1 count sub.signed.test DS
  zone remove sub.signed.test
  await 0 count sub.signed.test DS

  record set a.test path TXT C:\temp
  PUT /zones/a.test/records/mx.a.test/MX {"data":["10 mail"]}
  dig path.a.test TXT
  dig mx.a.test MX
`);

const CLUSTER = splitLines(`
  await "code":0 fleet
  apply first.yaml
  apply first.yaml --yes
  apply first.yaml --yes
  apply wrong.yaml --yes
  clients near
  record remove a.test old A
  terminal record remove a.test old A
  record remove a.test old A --force
  apply second.yaml --yes --staged
  clients near
  terminal rollout promote --to 100
  clients near
  rollback 1 --yes
  rollback 9 --yes
  revision
  history
  fleet
  dig old.a.test A
  clients near
`);

/** Returns the configurations and scripts on which the last release and this program must agree. */
export function listScripts(webPort: number, mapFile: string): readonly Script[] {
  const steering = createSteering(webPort, mapFile);
  const { pops, maps, pools, policies } = steering;
  const createRevision = (near: object): string =>
    stringify({
      pops,
      maps,
      pools: { web: pools.web },
      policies: { near },
      zones: { "a.test": { file: "a.zone", steer: { near: "near" } } },
    });
  const wrong = { "wrong.yaml": "policies: { near: { pool: none } }\n" };

  return [
    {
      name: "a single server",
      isCluster: false,
      sections: {
        ...steering,
        signing: { quick: { parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1 } },
        zones: { ...steering.zones, "signed.test": { file: "signed.zone", dnssec: "quick" } },
      },
      files: {
        ...wrong,
        "a.zone": zoneText(1, "old A 192.0.2.9", "alias ALIAS cache"),
        "b.zone": zoneText(1, "www A 192.0.2.8"),
        "wrong.zone": zoneText(1, "www A 192.0.2.8", "www CNAME b.test."),
        "signed.zone": quickZone(1, "sub NS ns1"),
        "child.zone": quickZone(1),
      },
      lines: SINGLE,
    },
    {
      name: "a cluster with requireForce",
      isCluster: true,
      sections: { node: { requireForce: true } },
      files: {
        ...wrong,
        "a.zone": zoneText(1, "old A 192.0.2.9"),
        "first.yaml": createRevision(policies["near"]!),
        "second.yaml": createRevision(policies["weight"]!),
      },
      lines: CLUSTER,
    },
  ];
}
