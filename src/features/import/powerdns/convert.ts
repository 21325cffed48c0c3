// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import powerdns`: reads the zones of PowerDNS, over its API or from pdns.conf and the
 * files that it names. It produces zone files, and a configuration with the secondary zones, keys,
 * access rules and steering.
 *
 * Invariant
 *   P1  If a request fails, there is no result: a missing zone or rule could go unnoticed. Only
 *       keys and metadata may be missing, since some backends have none. Their absence can only
 *       grant fewer rights.
 */
import { lowerName, nameFromText } from "../../../dns/protocol/names.ts";
import { parseServer, printServer } from "../../../steering/resource/server-address.ts";
import { draftToYaml } from "../build-import.ts";
import {
  addKey,
  createDraft,
  type Draft,
  ImportError,
  type Imported,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  noteZoneSetting,
  type Place,
} from "../draft.ts";
import { putZone } from "../draft-zones.ts";
import { folderOf } from "../includes.ts";
import {
  convertPdnsPrimaries,
  convertPdnsZoneRules,
  isPresigned,
  noteMetadata,
  type Settings,
  splitPdnsList,
  withSigning,
  type ZoneSource,
} from "./access.ts";
import { addBindZones, addGeoZones, listPdnsBackends } from "./backends.ts";
import {
  type Client,
  encodePdnsId,
  fetchTsigKeys,
  fetchZoneMetadata,
  openClient,
  type PowerDnsSource,
  shapes,
  type ZoneData,
  type ZoneEntry,
} from "./client.ts";
import { readSettings } from "./conf.ts";
import { type Converter, createConverter, toSteerField } from "./converter.ts";
import { convertRecords } from "./zone-file.ts";
import { addZoneFile } from "./zone-text.ts";

/** A running PowerDNS. `at` is its URL, as the place of all notes. */
interface Server extends Converter {
  readonly at: Place;
  readonly client: Client;
}

/** `source` is the API, or the path of pdns.conf. Paths are absolute. */
export async function importPowerDns(
  source: PowerDnsSource | string,
  zonesFolder: string,
  progress?: Draft["progress"],
): Promise<Imported> {
  const draft = { ...createDraft(zonesFolder), progress };
  let client: Client | null = null;
  try {
    if (typeof source === "string") await convertFiles(draft, source);
    else {
      client = openClient(source);
      await convertFromApi(draft, client);
    }

    noteTransfers(draft, client?.name ?? String(source));
    const { files, notes, zones } = draft;
    const yaml = draftToYaml(draft, client?.name ?? String(source));
    return { yaml, files, notes, zones: [...zones.keys()] };
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    return { yaml: null, notes: [{ ...error.at, text: error.message }] };
  } finally {
    client?.close();
  }
}

/**
 * Notes steered zones that have secondaries. Transfers to loopback alone, the default of PowerDNS,
 * do not count.
 */
function noteTransfers(draft: Draft, file: string): void {
  const isRemote = (rule: unknown): boolean => !/^(?:127\.|::1$)/.test(String(rule));
  for (const [name, { steer, allowTransfer }] of draft.zones) {
    if (steer === undefined || !allowTransfer?.some(isRemote)) continue;
    const text =
      "its dynamic records became policies, so its secondaries are refused until you set `transferSteered: flatten`";
    noteZoneSetting(draft, { file, line: 0 }, name, text);
  }
}

const USE_API_ADVICE = "import from the URL of its API";

async function convertFiles(draft: Draft, file: string): Promise<void> {
  const at = { file, line: 0 };
  const settings = readSettings(draft, file);
  const converter = createConverter(draft, settings, folderOf(file));
  const backends = listPdnsBackends(settings, converter.folder);

  if (backends.length === 0)
    throw new ImportError(at, "it is not a pdns.conf, or launches no backend");
  if (!backends.some(({ kind }) => kind === "bind" || kind === "geoip")) {
    throw new ImportError(at, `its zones are not in files: ${USE_API_ADVICE}`);
  }

  addListeners({ draft, at, settings });
  for (const backend of backends) {
    if (backend.kind === "bind") await addBindZones(converter, backend);
    else if (backend.kind === "geoip") await addGeoZones(converter, backend);
    else {
      const text = `the zones of the backend ${backend.kind} are left out: ${USE_API_ADVICE}`;
      note(draft, at, text, { kind: "lost", zone: `those of ${backend.kind}` });
    }
  }
}

/**
 * The API does not return the records of the backend geoip, so its file is read, which works on the
 * same machine only.
 */
async function addGeoFiles(server: Server): Promise<void> {
  for (const backend of listPdnsBackends(server.settings, server.folder)) {
    try {
      if (backend.kind === "geoip") await addGeoZones(server, backend);
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
      note(server.draft, error.at, `${error.message}: import on the machine of PowerDNS`);
    }
  }
}

/**
 * Converts keys, then the zones of the backend geoip, then all others. Catalogs that PowerDNS
 * consumes (kind Consumer) come before ordinary zones, so that their members can be skipped. Those
 * that it produces (Producer) come last, when their members are known.
 */
async function convertFromApi(draft: Draft, client: Client): Promise<void> {
  const at = { file: client.name, line: 0 };
  const config = await client.get("/config", shapes.config);
  const settings = new Map(config.map(({ name, value }) => [name, value]));
  const server = { ...createConverter(draft, settings, "/"), at, client };
  addListeners(server);

  for (const { id } of await fetchTsigKeys(client, draft)) {
    const { key, ...fields } = await client.get(`/tsigkeys/${encodePdnsId(id)}`, shapes.key);
    addKey(draft, at, { ...fields, secret: key });
  }
  await addGeoFiles(server);

  const listed = await client.get("/zones?dnssec=false", shapes.zones);
  const zones = listed.filter(({ name }) => !draft.zones.has(normalizeImportedName(name)));
  zones.sort((a, b) => (a.name < b.name ? -1 : 1));

  const isConsumer = ({ kind }: ZoneEntry): boolean => kind === "Consumer";
  const isProducer = ({ kind }: ZoneEntry): boolean => kind === "Producer";
  // With an SQL backend the list does not have the catalog of a zone. So if there is any catalog,
  // fetch that for each zone.
  for (const zone of zones.some((entry) => isConsumer(entry) || isProducer(entry)) ? zones : []) {
    const path = `/zones/${encodePdnsId(zone.id)}?rrsets=false`;
    zone.catalog = (await client.get(path, shapes.membership)).catalog;
  }

  for (const zone of zones.filter(isConsumer)) await addZone(server, zone);
  for (const zone of zones) {
    draft.progress?.(`converting ${normalizeImportedName(zone.name)}`);
    // The members of a consumed catalog are skipped, because the catalog will add them again.
    const isMember =
      zone.kind === "Slave" && draft.zones.get(normalizeImportedName(zone.catalog ?? ""))?.catalog;
    if (!isConsumer(zone) && !isProducer(zone) && !isMember) await addZone(server, zone);
  }

  for (const producer of zones.filter(isProducer)) {
    const memberEntries = zones.filter(
      ({ kind, catalog }) =>
        kind === "Master" &&
        normalizeImportedName(catalog ?? "") === normalizeImportedName(producer.name),
    );
    const members = memberEntries
      .map(({ name }) => normalizeImportedName(name))
      .filter((name) => draft.zones.has(name));
    await addZone(server, producer, members);
  }
}

export function addListeners({
  draft,
  at,
  settings,
}: Pick<Server, "draft" | "at" | "settings">): void {
  const port = Number(settings.get("local-port") ?? 53);
  for (const text of splitPdnsList(settings.get("local-address"))) {
    const address = parseServer(text, port);
    if (typeof address === "string") note(draft, at, `local-address ${text} is left out`);
    else draft.listen.push(printServer(address));
  }

  if (draft.listen.length > 0) return;
  note(draft, at, "it has no local-address, so only this machine gets answers: set node.listen");
  draft.listen.push("127.0.0.1:53");
}

/**
 * Converts one zone by its kind: a produced catalog, a secondary (Slave or Consumer), or a primary,
 * whose records are fetched. `members` is given for a produced catalog.
 */
async function addZone(
  server: Server,
  entry: ZoneEntry,
  members: readonly string[] = [],
): Promise<void> {
  const { draft, at, client } = server;
  const { kind } = entry;
  const name = normalizeImportedName(entry.name);
  const leaveOut = (why: string): void => noteZoneLeftOut(draft, at, name, why);
  const apex = nameFromText(entry.name);
  if (apex === null) return leaveOut("its name is not a domain name");

  const path = `/zones/${encodePdnsId(entry.id)}`;
  const metadata = await fetchZoneMetadata(client, path);
  const source: ZoneSource = { ...server, name, metadata };
  noteMetadata(source);

  if (kind === "Producer") return addCatalog(source, members);
  if (kind === "Slave" || kind === "Consumer") {
    const primaries = convertPdnsPrimaries(source, entry.masters);
    if (primaries.length === 0) return leaveOut("it has no primary that can be used");
    const catalog = kind === "Consumer" ? { catalog: { members: {} } } : {};
    const row = { primaries, ...convertPdnsZoneRules(source, kind), ...catalog };
    // The signatures of a presigned zone come with its transfers.
    const maySign = kind === "Slave" && !isPresigned(source);
    const signs = maySign && (await client.get(`${path}?rrsets=false`, shapes.membership)).dnssec;
    return putZone(draft, at, name, signs ? withSigning(source, row) : row);
  }

  const zone = await client.get(path, shapes.zone);
  const converted = await convertRecords(server, source, lowerName(apex), zone);
  if (converted === null) {
    if (isGeoipBackendZone(server.settings, zone))
      return leaveOut("the API of PowerDNS returns none of its records: import pdns.conf instead");
    // PowerDNS does not serve it either.
    return note(draft, at, `zone ${name}: it is left out: its SOA is missing or disabled`, {
      kind: "none",
    });
  }

  const { text, steer } = converted;
  const file = addZoneFile(draft, name, text);
  const row = { ...toSteerField(steer), ...convertPdnsZoneRules(source, kind) };
  putZone(draft, at, name, { file, ...(zone.dnssec ? withSigning(source, row) : row) });
}

/**
 * Whether a zone seems to belong to the backend geoip, for whose zones the API lists no records.
 */
export const isGeoipBackendZone = (settings: Settings, { rrsets }: ZoneData): boolean =>
  rrsets.length === 0 && /geoip/.test(settings.get("launch") ?? "");

function addCatalog(source: ZoneSource, members: readonly string[]): void {
  const { draft, at, name } = source;
  const addNote = (text: string): void => note(draft, at, `catalog ${name}: ${text}`);
  if (members.length === 0) {
    addNote("it is left out: it has no members");
    return;
  }

  addNote("its members get new ids, so secondaries fetch them again; their groups are not mapped");
  const { notify, allowTransfer } = convertPdnsZoneRules(source, "Producer");
  // The members are written as patterns, so a literal asterisk is escaped.
  const zones = members.map((member) => member.replaceAll("*", "\\*"));
  draft.catalogs.set(name, { zones, notify, allowTransfer });
}
