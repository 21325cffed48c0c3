// SPDX-License-Identifier: Apache-2.0
/**
 * Every way in which a large input reaches a server. Each takes `share` of its largest size, which no server with
 * 512 MiB holds unless the API has a lower limit.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { request } from "node:http";
import { gzipSync } from "node:zlib";
import { type ApiReply, until, zoneText } from "../daemon.ts";
import { requesterOf } from "../limited.ts";
import { startPrimary } from "../peers/primaries.ts";
import { type LimitedServer, TRANSFER_KEY } from "./limited-server.ts";

export interface Outcome {
  /** The text of the refusal; null if the input was taken. */
  readonly refusal: string | null;
  /** Whether clients get what the input has brought. Null for an input that changes no answer. */
  readonly isServed: boolean | null;
}

/** `zone` is a name of its own, without the final dot. A way removes what it has added. */
export type Way = (server: LimitedServer, zone: string, share: number) => Promise<Outcome>;

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: Math.ceil(count) }, (_, i) => make(i));

export const addressLines = (count: number): string =>
  times(count, (i) => `h${i} A 10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`).join("\n");

/** So many addresses in few lines. */
const generateAddresses = (count: number): string =>
  times(count / 50_000, (i) => `$GENERATE 1-50000 g${i}-$ A 10.0.0.1`).join("\n");

/** A line of 58 kB, which makes as many at each step. */
export const generateTexts = (owner: string, steps: number): string =>
  `$GENERATE 1-${Math.ceil(steps)} ${owner} 5 TXT "${`${"x".repeat(250)} `.repeat(230)}"`;

const findRefusal = ({ status, text }: { status: number; text: string }): string | null =>
  status < 300 ? null : `${status} ${text}`;

/** A reload reports the faults of all files, so those of other inputs are left out. */
function findFault({ body }: ApiReply, subject: string): string | null {
  const findings: string[] = [...(body.reasons ?? []), ...(body.warnings ?? [])];
  return findings.find((line) => line.includes(subject) && !line.includes("CONFIG_UNUSED")) ?? null;
}

async function awaitZone(server: LimitedServer, zone: string): Promise<Outcome> {
  return until(`${zone} is served or refused`, async () => {
    if (await server.isServed(`h0.${zone}.`)) return { refusal: null, isServed: true };

    const { text } = await server.api("GET", `/zones/${zone}`);
    return /MiB of memory/.test(text) && { refusal: text, isServed: false };
  });
}

function zoneFile(makeLines: (share: number) => string, settings = {}): Way {
  return async (server, zone, share) => {
    server.site.write(`${zone}.zone`, zoneText(1, "h0 A 10.0.0.1", makeLines(share)));
    server.sections.zones[zone] = { file: `${zone}.zone`, ...settings };
    await server.reload();
    const outcome = await awaitZone(server, zone);

    delete server.sections.zones[zone];
    await server.reload();
    return outcome;
  };
}

/** `send` is a request that brings the name `h0` to the zone. */
function byRequest(
  send: (server: LimitedServer, zone: string, share: number) => ReturnType<LimitedServer["api"]>,
  needsZone = false,
): Way {
  return async (server, zone, share) => {
    if (needsZone) {
      const created = await server.api("POST", "/zones", { zone, text: zoneText(1) });
      assert.equal(created.status, 201, created.text);
    }
    const refusal = findRefusal(await send(server, zone, share));
    const isServed = await server.isServed(`h0.${zone}.`);

    await server.api("DELETE", `/zones/${zone}?force=true`);
    return { refusal, isServed };
  };
}

const powerDnsSets = (zone: string, count: number) =>
  times(count, (i) => ({
    name: `h${i}.${zone}.`,
    type: "A",
    ttl: 5,
    changetype: "REPLACE",
    records: [{ content: "10.0.0.1" }],
  }));

const secondary: Way = async (server, zone, share) => {
  const primary = await startPrimary("nsd", {
    folder: server.site.path(zone),
    apex: `${zone}.`,
    text: zoneText(1, addressLines(2_000_000 * share)),
    notifyPort: null,
    key: TRANSFER_KEY,
  });
  server.site.atEnd(primary.stop);
  const settings = { primaries: [`127.0.0.1:${primary.port}`], key: "transfer" };
  const created = await server.api("POST", "/zones", { zone, settings });
  assert.equal(created.status, 201, created.text);
  const outcome = await awaitZone(server, zone);

  await server.api("DELETE", `/zones/${zone}?force=true`);
  await primary.stop();
  return outcome;
};

const dryRunOfChallenges: Way = async ({ process: { url } }, _, share) => {
  const send = requesterOf({ daemon: { api: [url] } }, "acme");
  const text = generateTexts("_acme-challenge.g$", 40_000 * share);
  const reply = await send("POST", "/api/v1/zones/example.org/import?dryRun=true", { text });
  return { refusal: findRefusal(reply), isServed: null };
};

/** Members of gzip may follow each other. */
const packedDatabase: Way = async ({ site }, _, share) => {
  const member = gzipSync(Buffer.alloc(20_000_000));
  const body = Buffer.concat(times(100 * share, () => member));
  const path = `/api/v1/databases/city?sha256=${hash("sha256", body)}`;
  const how = { socketPath: site.socket, method: "PUT", path };

  return new Promise((resolve, reject) => {
    const sent = request(how, async (response) => {
      const text = Buffer.concat(await response.toArray()).toString();
      // It is no database, so that finding means that it was read.
      const isRead = text.includes("not a MaxMind database");
      resolve({ refusal: isRead ? null : `${response.statusCode} ${text}`, isServed: null });
    });
    sent.on("error", reject).end(body);
  });
};

const latencyFile: Way = async (server, zone, share) => {
  const lines = times(
    4_000_000 * share,
    (i) => `${11 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}.1,fra,20`,
  );
  const id = zone.replaceAll(".", "-");
  server.site.write(`${id}.csv`, `${lines.join("\n")}\n`);
  const value = { database: "builtin", default: "EU", latency: `${id}.csv` };
  Object.assign(server.sections.maps, { [id]: value });
  Object.assign(server.sections.policies, { [id]: { map: id, pool: "www" } });
  await until(
    "the map is built or refused",
    async () => !(await server.reload()).text.includes("still running"),
  );
  const refusal =
    server.process
      .stderr()
      .split("\n")
      .find((line) => line.includes(`"map ${id}: `)) ?? null;

  delete server.sections.maps[id];
  delete server.sections.policies[id];
  await server.reload();
  return { refusal, isServed: null };
};

/** Policies that all differ, each with eight POPs of its own choice. */
function makeSteering(
  id: string,
  count: number,
): [kind: "pops" | "pools" | "policies", [string, object][]][] {
  const pops = times(8, (i): [string, object] => [
    `${id}-${i}`,
    { latitude: 10 * i - 30, longitude: 40 * i - 150 },
  ]);
  const endpoints = Object.fromEntries(
    pops.map(([pop], i) => [`e${i}`, { pop, v4: `10.0.0.${i + 1}` }]),
  );
  return [
    ["pops", pops],
    ["pools", times(count, (i) => [`${id}-${i}`, { endpoints: structuredClone(endpoints) }])],
    ["policies", times(count, (i) => [`${id}-${i}`, { map: "world", pool: `${id}-${i}` }])],
  ];
}

const policiesInFile: Way = async (server, zone, share) => {
  const { sections } = server;
  const id = zone.replaceAll(".", "-");
  const steering = makeSteering(id, 6000 * share);
  for (const [kind, rows] of steering) Object.assign(sections[kind], Object.fromEntries(rows));
  const refusal = findFault(await server.reload(), "azimuth.yaml");
  const { status } = await server.api("GET", `/resources/policies/${id}-0`);

  for (const [kind, rows] of steering) for (const [key] of rows) delete sections[kind][key];
  await server.reload();
  return { refusal, isServed: status === 200 };
};

const dryRunOfPolicies: Way = async (server, zone, share) => {
  const steering = makeSteering(zone.replaceAll(".", "-"), 490 * share);
  const changes: object[] = steering.flatMap(([kind, rows]) =>
    rows.map(([id, value]) => ({ kind, id, value })),
  );
  changes.push({ kind: "endpoints", id: "www/fra1", set: { weight: 5 } });
  const reply = await server.api("POST", "/resources?dryRun=true", { changes });
  return { refusal: findRefusal(reply), isServed: null };
};

/** These change the configuration file, which all share. */
export const WAYS_OF_STEERING: Readonly<Record<string, Way>> = {
  "a latency file": latencyFile,
  "policies in the configuration": policiesInFile,
};

export const WAYS: Readonly<Record<string, Way>> = {
  "a zone file": zoneFile((share) => addressLines(2_000_000 * share)),
  "a zone file with $GENERATE": zoneFile((share) => generateTexts("g$", 10_000 * share)),
  "a zone file to be signed": zoneFile((share) => generateAddresses(600_000 * share), {
    dnssec: "on",
  }),
  "a secondary zone": secondary,
  "a new zone": byRequest((server, zone, share) =>
    server.api("POST", "/zones", { zone, text: zoneText(1, addressLines(49_000 * share)) }),
  ),
  "a new zone with $GENERATE": byRequest((server, zone, share) => {
    const text = zoneText(1, "h0 A 10.0.0.1", generateTexts("g$", 2000 * share));
    return server.api("POST", "/zones", { zone, text });
  }),
  "an import": byRequest(
    (server, zone, share) =>
      server.api("POST", `/zones/${zone}/import`, {
        text: zoneText(1, addressLines(49_000 * share)),
      }),
    true,
  ),
  "a batch of records": byRequest((server, zone, share) => {
    const set = (i: number) => ({ name: `h${i}.${zone}`, type: "A", ttl: 5, data: ["10.0.0.1"] });
    return server.api("POST", `/zones/${zone}/records`, { changes: times(10_000 * share, set) });
  }, true),
  "a patch by the API of PowerDNS": byRequest((server, zone, share) => {
    const rrsets = powerDnsSets(zone, 100_000 * share);
    return server.api("PATCH", `/servers/localhost/zones/${zone}.`, { rrsets });
  }, true),
  "a dry run by a token for ACME": dryRunOfChallenges,
  "a dry run of policies": dryRunOfPolicies,
  "a compressed database": packedDatabase,
};
