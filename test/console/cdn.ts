// SPDX-License-Identifier: Apache-2.0
/**
 * A CDN of eight POPs for the tests and pictures of the console. Its clients ask from 24 countries, and
 * its machines report the load that the answers give them.
 */
import { createSocket } from "node:dgram";
import type { TestContext } from "node:test";
import dns from "dns-packet";
import {
  countryMmdb,
  createSite,
  type Sections,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { writeMadeUpDay } from "./made-up-day.ts";

/** Latitude, longitude, country, and the capacity of each machine in answers of a hundred. */
const POPS = {
  fra: [50.11, 8.68, "DE", 11],
  lhr: [51.47, -0.45, "GB", 11],
  waw: [52.17, 20.97, "PL", 5],
  iad: [38.95, -77.45, "US", 14],
  gru: [-23.43, -46.47, "BR", 6],
  sin: [1.35, 103.99, "SG", 8],
  nrt: [35.77, 140.39, "JP", 7],
  syd: [-33.94, 151.18, "AU", 4],
} as const;

/** Queries of a hundred. */
const COUNTRIES = Object.entries({
  ...{ US: 18, GB: 12, DE: 11, JP: 7, BR: 6, IN: 6, FR: 5, AU: 4, CA: 3, PL: 3, IT: 3, ES: 3 },
  ...{ NL: 2, KR: 2, MX: 2, ID: 2, SG: 2, SE: 2, AR: 2, IE: 1, ZA: 1, TR: 1, NZ: 1, CH: 1 },
});

/** An address in a country of that list. */
export const clientIn = (country: string): string =>
  `44.${COUNTRIES.findIndex(([code]) => code === country)}.0.1`;

const MACHINES = Object.entries(POPS).flatMap(([pop, [, , , share]], i) =>
  [1, 2, 3].map((n) => ({ id: `${pop}${n}`, pop, v4: `192.0.2.${10 * (i + 1) + n}`, share })),
);

/** The load of a machine that gets one answer of a hundred. */
const LOAD = 100;

export function cdnSections(): Sections {
  const pops = Object.entries(POPS).map(([id, [latitude, longitude, country]]) => [
    id,
    { latitude, longitude, country },
  ]);
  const endpoints = (hasCapacity: boolean) =>
    Object.fromEntries(
      MACHINES.map(({ id, pop, v4, share }) => [
        id,
        { pop, v4, ...(hasCapacity ? { capacity: share * LOAD } : {}) },
      ]),
    );
  return {
    node: { name: "ns1" },
    pops: { ...Object.fromEntries(pops), cloud: { latitude: 53.35, longitude: -6.26 } },
    probes: { monitor: { kind: "push", otherwise: "up" } },
    loads: { agent: { format: "push", load: "requests", intervalMs: 10_000 } },
    pools: {
      www: { probes: ["monitor"], load: "agent", endpoints: endpoints(true) },
      video: { probes: ["monitor"], endpoints: endpoints(false) },
      backup: { endpoints: { copy: { pop: "cloud", v4: "203.0.113.250" } } },
    },
    maps: { world: { country: "country.mmdb", default: "EU" } },
    policies: {
      www: { pools: ["www", "backup"], ttlSecs: 60, ttlDegradedSecs: 30, slowStartSecs: 0 },
      video: { pools: ["video", "backup"], answers: 2, ttlSecs: 60, slowStartSecs: 0 },
    },
    zones: {
      "example.org": { file: "example.org.zone", steer: { www: "www", video: "video" } },
      "example.net": { file: "example.net.zone" },
    },
  };
}

/** The files that `cdnSections` names. */
export function cdnFiles(): Record<string, string | Uint8Array> {
  const mail = ["@ MX 10 mail", "mail A 192.0.2.200", '@ TXT "v=spf1 mx -all"'];
  const networks = COUNTRIES.map(([code], i) => [`44.${i}.0.0/16`, code]);
  return {
    "example.org.zone": zoneText(2026010101, ...mail, "shop CNAME www", "api A 192.0.2.201"),
    "example.net.zone": zoneText(7, ...mail, "www CNAME www.example.org."),
    "country.mmdb": countryMmdb(
      { ...Object.fromEntries(networks), "2a00:1::/32": "DE" },
      Math.floor(Date.now() / 1000),
    ),
  };
}

export interface Cdn extends TestDaemon {
  readonly site: Site;
  /** Of the API and the console. */
  readonly url: string;
  /** Reports all machines of a POP, or one machine such as `iad2`, and waits until that counts. */
  report(what: string, state: "up" | "down"): Promise<void>;
  /** Starts the clients, which end with the site. */
  startClients(perSecond?: number): Clients;
}

/** `change` gets the configuration, and returns the one to serve. `hasPast`: with a made-up day of history. */
export async function startCdn(
  t: TestContext,
  change = (given: Sections) => given,
  { hasPast = false } = {},
): Promise<Cdn> {
  const site = createSite(t, change(cdnSections()));
  for (const [name, content] of Object.entries(cdnFiles())) site.write(name, content);
  if (hasPast) await writeMadeUpDay(site.path("state"));
  const server = await startTestDaemon(site);
  const endpoints = async () => (await server.api("/api/v1/endpoints")).body;
  await until("all endpoints are known", async () =>
    (await endpoints()).every(({ status }) => status !== "unknown"),
  );
  return {
    ...server,
    site,
    url: server.daemon.api.find((one) => one.startsWith("http://"))!,
    async report(what, state) {
      const chosen = MACHINES.filter(({ id, pop }) => what === id || what === pop);
      const reason = state === "down" ? "connection timed out" : "";
      const verdicts = chosen.map(({ v4 }) => ({ subject: v4, state, reason }));
      await server.api("/api/v1/verdicts/monitor", "POST", { for: "2h", verdicts });
      await until(`${what} is ${state}`, async () =>
        (await endpoints()).every(
          ({ endpoint, status }) =>
            status === state || !chosen.some(({ id }) => endpoint.endsWith(`/${id}`)),
        ),
      );
    },
    startClients: (perSecond = 200) => startClients(site, server, perSecond),
  };
}

export interface Clients {
  /** May be changed at any time. */
  perSecond: number;
  /** Factors by country, for a crowd. May be changed at any time. */
  readonly crowds: Record<string, number>;
}

/** Questions of twenty. */
const QUESTIONS = [
  ...Array(11).fill(["www.example.org", "A"]),
  ...Array(4).fill(["video.example.org", "A"]),
  ...Array(2).fill(["api.example.org", "AAAA"]),
  ["example.net", "MX"],
  ["example.org", "TXT"],
  ["old.example.net", "A"],
];
const TICK_MS = 100;
const REPORT_MS = 5000;

/** Sends queries from many countries, and reports the load that the answers give each machine. */
export function startClients(
  site: Pick<Site, "atEnd">,
  server: Pick<TestDaemon, "v4" | "api">,
  perSecond: number,
): Clients {
  const clients: Clients = { perSecond, crowds: {} };
  const socket = createSocket("udp4").on("error", () => {});
  let answers = new Map<string, number>();
  let expected = 0;
  socket.on("message", (reply) => {
    // The id is the place in QUESTIONS.
    if (reply.readUInt16BE(0) >= 11) return;
    const address = dns.decode(reply).answers?.[0]?.data;
    answers.set(address, (answers.get(address) ?? 0) + 1);
  });
  const owed = COUNTRIES.map(() => 0);
  const counts = COUNTRIES.map((_, i) => 3 * i);
  const asking = setInterval(() => {
    const hundredth = (clients.perSecond * TICK_MS) / 1000 / 100;
    expected += (hundredth * 11) / QUESTIONS.length;
    for (const [i, [code, share]] of COUNTRIES.entries()) {
      for (owed[i] += hundredth * share * (clients.crowds[code] ?? 1); owed[i] >= 1; owed[i] -= 1)
        socket.send(queryOf(i, counts[i]++), server.v4.port, "127.0.0.1");
    }
  }, TICK_MS);
  const reporting = setInterval(() => {
    for (const { id, v4 } of expected > 0 ? MACHINES : []) {
      const load = Math.round((LOAD * (answers.get(v4) ?? 0)) / expected);
      server.api(`/api/v1/load?endpoint=www/${id}&load=${load}`, "POST").catch(() => {});
    }
    [answers, expected] = [new Map(), 0];
  }, REPORT_MS);
  site.atEnd(async () => {
    clearInterval(asking);
    clearInterval(reporting);
    socket.close();
  });
  return clients;
}

function queryOf(country: number, count: number): Buffer {
  const id = (7 * count) % QUESTIONS.length;
  const [name, type] = QUESTIONS[id];
  const ip = `44.${country}.${count % 61}.0`;
  const options = [{ code: 8, family: 1, sourcePrefixLength: 24, ip }];
  const additionals = [{ type: "OPT", name: ".", udpPayloadSize: 1232, options }];
  return dns.encode({ type: "query", id, questions: [{ name, type }], additionals });
}
