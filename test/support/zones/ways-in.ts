// SPDX-License-Identifier: Apache-2.0
/** One server, and each way by which the data of a zone can reach it. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { join } from "node:path";
import type { TestContext } from "node:test";
import {
  credentials,
  makeClientConstructor,
  type ServiceDefinition,
  type ServiceError,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { Rcode, rcodeText } from "../../../src/dns/protocol/iana.ts";
import {
  type ApiReply,
  countryMmdb,
  createSite,
  httpRequest,
  type Site,
  startProcess,
  until,
} from "../daemon.ts";
import { clientOf, KEY, replace } from "../migration/powerdns-client.ts";
import { freePort } from "../ports.ts";
import { runVerb } from "../verbs.ts";
import { dynamicZone, UPDATE_SECRET } from "./dynamic-zone.ts";
import { startSimplePrimary } from "./simple-primary.ts";
import { type FindingCase, HEAD, type WayKind } from "./zone-findings.ts";

const PROTO = join(import.meta.dirname, "../../../docs/reference/gen/azimuth.proto");

/** Zones that are sent together share the publication of a table, which costs most. */
export const BATCH_SIZE = 12;

export interface Outcome {
  readonly isAccepted: boolean;
  readonly text: string;
  /** The reply has no room for findings, so they are in the log. */
  readonly isLogged?: boolean;
}

export interface Way {
  readonly name: string;
  readonly kind: WayKind;
  /** The zone is served without the mistake before. */
  readonly needsZone?: true;
  /** Findings that others of its kind can carry. */
  readonly cannotCarry?: readonly string[];
  /** It is called for all zones of `batch` at once. Their findings have the same severity. */
  send(zone: TestZone, batch: readonly TestZone[]): Promise<Outcome>;
}

export type TestZone = ReturnType<typeof makeZone>;
export type World = Awaited<ReturnType<typeof openWorld>>;

/** A case as the zone `NAME.example`, in the forms that the ways need. */
export function makeZone(
  name: string,
  { head = HEAD, before = [], lines: written, settings = {} }: FindingCase,
) {
  const apex = `${name}.example.`;
  const lines = written.map((line) => line.replaceAll("ZONE.", apex));
  const octets = Buffer.from(`${[...head, ...lines].join("\n")}\n`, "latin1");

  const records = lines.map((line) => {
    const [owner = "", type = "", ...data] = line.split(" ");
    return { owner, name: owner === "@" ? apex : `${owner}.${apex}`, type, data: data.join(" ") };
  });
  const groups = Map.groupBy(records, ({ owner, type }) => `${owner} ${type}`);
  const sets = Array.from(groups.values(), (group) => {
    return {
      name: group[0]!.name,
      type: group[0]!.type,
      ttl: 60,
      data: group.map(({ data }) => data),
    };
  });
  return { name, apex, file: `${apex}zone`, settings, before, octets, records, sets };
}

/** Writes a configuration with these zones. Lookups stay on the server itself. */
function configure(site: Site, port: number, zones: readonly TestZone[]): void {
  const entries = zones.map(({ apex, file, settings }) => [
    apex,
    { file, allowUpdate: [{ key: "k1" }], ...settings },
  ]);
  site.write("world.mmdb", countryMmdb({ "85.214.0.0/16": "DE" }));
  site.configure({
    node: {
      listen: [`127.0.0.1:${port}`],
      resolvers: [`127.0.0.1:${port}`],
      watch: false,
      log: { level: "info" },
      apiAccess: { tokens: { tools: { role: "admin", sha256: hash("sha256", KEY) } } },
    },
    keys: { k1: { secret: UPDATE_SECRET } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } } },
    maps: { world: { country: "world.mmdb", default: "EU" } },
    policies: { web: { map: "world", pool: "web" } },
    zones: structuredClone(Object.fromEntries(entries)),
  });
}

export async function openWorld(t: TestContext) {
  const [site, port] = [createSite(t, {}), await freePort()];
  configure(site, port, []);
  const server = await startProcess(site);
  const api = (path: string, body?: object) =>
    httpRequest(`${server.url}/api/v1${path}`, body ? "POST" : "GET", undefined, body);

  const run = async (...args: string[]): Promise<Outcome> => {
    const { code, out, err } = await runVerb(site, ...args);
    return { isAccepted: code === 0, text: out + err };
  };
  await until("it is configured", async () => (await run("reload")).isAccepted);

  const writeFiles = (zones: readonly TestZone[]): void => {
    for (const { file, octets } of zones) site.write(file, octets);
    configure(site, port, zones);
  };

  return {
    site,
    server,
    api,
    run,
    writeFiles,
    async serveEmpty(zones: readonly TestZone[]): Promise<void> {
      const head = HEAD.join("\n").replace(" 10 ", " 1 ");
      const makeText = ({ before }: TestZone) => Buffer.from(`${[head, ...before].join("\n")}\n`);
      writeFiles(zones.map((zone) => ({ ...zone, octets: makeText(zone) })));
      const { isAccepted, text } = await run("reload");
      assert.ok(isAccepted, text);
    },
  };
}

export async function listWays(t: TestContext, world: World): Promise<Way[]> {
  return [
    ...listCommands(world),
    ...(await listDnsWays(t, world)),
    ...listApiWays(t, world),
    ...listPowerDnsWays(world),
  ];
}

/** The texts of a document, without the escapes of JSON. */
export function listTexts(value: unknown): string[] {
  return typeof value === "object" && value !== null
    ? Object.values(value).flatMap(listTexts)
    : [String(value)];
}

function readReply({ status, body }: Pick<ApiReply, "status" | "body">): Outcome {
  return { isAccepted: status < 300, text: listTexts(body).join("\n") };
}

function oncePerBatch(send: (batch: readonly TestZone[]) => Promise<Outcome>): Way["send"] {
  let outcome: Promise<Outcome>;
  return (zone, batch) => {
    if (zone === batch[0]) outcome = send(batch);
    return outcome;
  };
}

/** Lists the commands by which zone data can reach the server. */
function listCommands({ site, run, writeFiles, serveEmpty }: World): Way[] {
  const writeInput = ({ file, octets }: TestZone): string => {
    site.write(`input/${file}`, octets);
    return `input/${file}`;
  };

  return [
    {
      name: "reload with a new zone",
      kind: "file",
      send: oncePerBatch((batch) => {
        writeFiles(batch);
        return run("reload");
      }),
    },
    {
      name: "reload of an edited file",
      kind: "file",
      send: oncePerBatch(async (batch) => {
        await serveEmpty(batch);
        for (const { file, octets } of batch) site.write(file, octets);
        return run("reload");
      }),
    },
    {
      name: "zone add --file",
      kind: "newText",
      send: (zone) =>
        run(
          "zone",
          "add",
          zone.apex,
          "--file",
          writeInput(zone),
          "--settings",
          JSON.stringify(zone.settings),
        ),
    },
    {
      name: "zone import",
      kind: "import",
      needsZone: true,
      send: (zone) => run("zone", "import", zone.apex, writeInput(zone)),
    },
  ];
}

/** Lists the DNS operations by which zone data can reach the server: UPDATE and transfer. */
async function listDnsWays(t: TestContext, { server, api }: World): Promise<Way[]> {
  const zones = new Map<string, string[]>();
  const primary = await startSimplePrimary(t, { lines: (apex) => zones.get(apex)! });
  return [
    {
      name: "UPDATE",
      kind: "update",
      needsZone: true,
      async send({ name, records }) {
        const lines = records.map(({ owner, type, data }) => `${owner} 60 ${type} ${data}`);
        const rcode = await dynamicZone(server.v4, name).update(...lines);
        return { isAccepted: rcode === Rcode.NOERROR, text: rcodeText(rcode!), isLogged: true };
      },
    },
    {
      name: "transfer",
      kind: "transfer",
      async send({ apex, records, settings }) {
        zones.set(
          apex,
          records.map(({ name, type, data }) => `${name} 60 ${type} ${data}`),
        );
        const primaries = [`127.0.0.1:${primary.port}`];
        const made = await api("/zones", { zone: apex, settings: { ...settings, primaries } });
        assert.equal(made.status, 201, made.text);

        return until(`the transfer of ${apex} has ended`, async () => {
          const { state, faults, secondary } = (await api(`/zones/${apex}`)).body;
          if (state !== "loaded" && !secondary?.error) return false;
          return { isAccepted: state === "loaded", text: [...faults, secondary?.error].join("\n") };
        });
      },
    },
  ];
}

/** Lists the REST and gRPC calls by which zone data can reach the server. */
function listApiWays(t: TestContext, { server, api }: World): Way[] {
  const Client = makeClientConstructor(
    loadSync(PROTO)["azimuth.v1.Azimuth"] as ServiceDefinition,
    "Azimuth",
  );
  const client = new Client(new URL(server.url).host, credentials.createInsecure());
  t.after(() => client.close());

  const describe = ({ apex, sets, settings }: TestZone) => ({
    zone: apex,
    records: sets,
    nameservers: ["ns.invalid."],
    settings,
  });
  return [
    {
      name: "new zone by REST",
      kind: "newRecords",
      send: async (zone) => readReply(await api("/zones", describe(zone))),
    },
    {
      name: "new zone by gRPC",
      kind: "newRecords",
      send: (zone) =>
        new Promise((resolve) => {
          const request = { ...describe(zone), settings: JSON.stringify(zone.settings) };
          client["CreateZone"]!(request, (error: ServiceError | null, reply: unknown) =>
            resolve({
              isAccepted: error === null,
              text: error?.details ?? listTexts(reply).join("\n"),
            }),
          );
        }),
    },
    {
      name: "records by REST",
      kind: "records",
      needsZone: true,
      send: async ({ apex, sets }) =>
        readReply(await api(`/zones/${apex}/records`, { changes: sets })),
    },
  ];
}

/** Lists the PowerDNS API calls by which zone data can reach the server. */
function listPowerDnsWays({ server, api }: World): Way[] {
  const pdns = clientOf(server.url);
  const listRRsets = ({ sets }: TestZone) =>
    sets.map(({ name, type, data }) => replace(name, type, ...data));
  const send = async (apex: string, line: string, body: object): Promise<Outcome> => {
    const outcome = readReply(await pdns(line, body));
    if (!outcome.isAccepted) return outcome;

    // Replies of PowerDNS have no place for warnings. The audit log has them as JSON text.
    const entries: object[] = (await api(`/audit?limit=${BATCH_SIZE}`)).body;
    const texts = entries.map((entry) =>
      listTexts(entry)
        .join("\n")
        .replace(/\\(["\\])/g, "$1"),
    );
    return { isAccepted: true, text: texts.findLast((text) => text.includes(apex)) ?? "" };
  };
  const create = ({ apex, settings }: TestZone, records: object) =>
    send(apex, "POST /zones", { name: apex, kind: "Native", azimuth: { settings }, ...records });

  return [
    {
      name: "zone file by PowerDNS",
      // JSON has only Unicode, and the audit log cuts a long list short.
      cannotCarry: ["ZONE_TEXT_LETTERS", "ZONE_WARNINGS_MANY"],
      kind: "newText",
      send: (zone) => create(zone, { zone: zone.octets.toString() }),
    },
    {
      name: "new zone by PowerDNS",
      kind: "newRecords",
      send: (zone) => create(zone, { nameservers: ["ns.invalid."], rrsets: listRRsets(zone) }),
    },
    {
      name: "records by PowerDNS",
      kind: "records",
      needsZone: true,
      send: (zone) => send(zone.apex, `PATCH /zones/${zone.apex}`, { rrsets: listRRsets(zone) }),
    },
  ];
}
