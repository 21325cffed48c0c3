// SPDX-License-Identifier: Apache-2.0
/** The benchmarks behind docs/reference/benchmarks.md and `npm run bench:peers`, in the order in which they run. */

export interface Part {
  /** Script in bench/ and its arguments. */
  readonly command: string;
  /** Further arguments for the published figures. */
  readonly full: string;
  /** Further arguments for the shortest run that shows that the part works. */
  readonly smoke: string;
  /** Usual duration on two idle processors. A part is stopped after three times as long. */
  readonly seconds: number;
  /** It compares Azimuth with other servers, and so belongs to `npm run bench:peers`. */
  readonly peers?: true;
  /** With `--prepare` the script only writes its zone files. */
  readonly prepares?: true;
}

export const PARTS = {
  cdn: {
    command: "cdn/run.ts",
    full: "--rounds 200",
    smoke: "--rounds 1 --settle 0 --servers azimuth-native,gdnsd",
    peers: true,
    seconds: 330,
  },
  threads: { command: "cdn/threads.ts", full: "100", smoke: "1", seconds: 30 },
  answers: {
    command: "peers/run.ts --workloads W1 --servers azimuth-native,azimuth-ts,nsd,knot,gdnsd",
    full: "--rounds 5 --seconds 0.5",
    smoke: "--quick",
    peers: true,
    seconds: 120,
  },
  large: {
    command: "peers/run.ts --workloads W3 --servers azimuth-native,nsd,knot,gdnsd",
    full: "--rounds 3 --seconds 0.5",
    smoke: "--quick",
    peers: true,
    seconds: 220,
  },
  tcp: { command: "answers/tcp.ts", full: "3 0.4", smoke: "1 0.1", peers: true, seconds: 50 },
  "one-processor": {
    command: "answers/one-processor.ts",
    full: "5 3",
    smoke: "1 0.3",
    peers: true,
    seconds: 160,
  },
  overload: {
    command: "answers/overload.ts",
    full: "3 3 azimuth-native,nsd,knot,gdnsd",
    smoke: "1 3 azimuth-native,nsd",
    peers: true,
    seconds: 40,
  },
  "signed-steering": {
    command: "dnssec/signed-steering.ts",
    full: "5 0.7",
    smoke: "1 0.1 20",
    peers: true,
    seconds: 90,
  },
  signing: {
    command: "dnssec/signing.ts",
    full: "200000",
    smoke: "200 --rounds 1",
    peers: true,
    seconds: 240,
  },
  forward: { command: "answers/forward.ts", full: "3", smoke: "1", peers: true, seconds: 40 },
  http: {
    command: "http/run.ts --rates 500,1000",
    full: "--seconds 4 --warmup 10",
    smoke: "--seconds 1 --warmup 1 --requests 128 --rounds 1",
    seconds: 270,
  },
  failover: {
    command: "steering/failover-time.ts --store",
    full: "POP",
    smoke: "POP",
    seconds: 115,
  },
  "data-sets": {
    command: "answers/data-sets.ts",
    full: "",
    smoke: "--delegations 300 --zones 100 --rounds 1 --seconds 0.1",
    peers: true,
    prepares: true,
    seconds: 240,
  },
  zones: {
    command: "zones/many-zones.ts",
    full: "100000 3",
    smoke: "20 1",
    peers: true,
    prepares: true,
    seconds: 480,
  },
  updates: {
    command: "changes/updates.ts",
    full: "100 10000 1000000",
    smoke: "1 10 100",
    peers: true,
    seconds: 30,
  },
  store: {
    command: "changes/changes.ts single cluster --store",
    full: "",
    smoke: "--smoke",
    seconds: 90,
  },
  tiny: { command: "operations/tiny.ts", full: "100 5", smoke: "100 1", seconds: 50 },
  memory: {
    command: "memory/memory.ts --store",
    full: "--limit 256",
    smoke: "--rest 0 --rounds 1",
    seconds: 210,
  },
  "large-cdn": {
    command: "large-cdn/run.ts",
    full: "--sizes full --changes 3",
    smoke: "--forms equal --sizes tenth --rounds 1 --changes 1 --sides azimuth",
    seconds: 600,
  },
  operations: { command: "operations/run.ts", full: "", smoke: "--smoke", seconds: 360 },
  "transfer-out": {
    command: "transfers/axfr.ts",
    full: "1000000 11",
    smoke: "100 1",
    peers: true,
    seconds: 20,
  },
  "transfer-in": {
    command: "transfers/axfr-in.ts",
    full: "1000000 3",
    smoke: "100 1",
    peers: true,
    seconds: 60,
  },
  "ixfr-in": {
    command: "transfers/ixfr-in.ts",
    full: "200000 12 unsigned,nsec3",
    smoke: "4000 2 unsigned",
    peers: true,
    seconds: 60,
  },
  secondaries: {
    command: "transfers/many-secondaries.ts",
    full: "20000",
    smoke: "20 azimuth,knot 1",
    peers: true,
    seconds: 150,
  },
  xdp: {
    command: "xdp/run.ts --sides bare-xdp,azimuth-xdp,azimuth-xdp-signed,knot-xdp,azimuth,gdnsd",
    full: "--rounds 60 --seconds 0.05",
    smoke: "--rounds 1 --seconds 0.2 --workloads W1,W2",
    peers: true,
    seconds: 300,
  },
  upgrade: {
    command: "restarts/upgrade.ts --store",
    full: "--times 5",
    smoke: "--times 1",
    seconds: 45,
  },
  restarts: { command: "restarts/restarts.ts", full: "5", smoke: "1", seconds: 600 },
  load: {
    command: "steering/load-loop.ts --store",
    full: "--real",
    smoke: "--only preset",
    seconds: 370,
  },
} as const satisfies Record<string, Part>;

export type PartName = keyof typeof PARTS;
export const PART_NAMES = Object.keys(PARTS) as readonly PartName[];
