// SPDX-License-Identifier: Apache-2.0
/**
 * Takes the zones of a running PowerDNS over its API: a zone file for each primary zone, and a
 * configuration with its secondary zones, keys and access rules.
 *
 * Invariant
 *   P1  If a request fails, there is no result: a missing zone or rule could go unnoticed.
 */
import { join } from "node:path";
import { lowerName, nameFromText, nameToText } from "../../../dns/names.ts";
import { parseServer, printServer } from "../../../resource/server-address.ts";
import { idOf } from "../../powerdns/fields.ts";
import {
  addKey,
  createDraft,
  type Draft,
  type DraftZone,
  draftYaml,
  ImportError,
  type Imported,
  note,
  type Place,
  putZone,
  wireName,
} from "../draft.ts";
import { type FormerSigner, signedZone } from "../signing.ts";
import {
  KNOWN_METADATA,
  listOf,
  primariesOf,
  rulesOf,
  type Settings,
  type ZoneSource,
} from "./access.ts";
import {
  type Client,
  inPath,
  openClient,
  type PowerDnsSource,
  shapes,
  type ZoneEntry,
} from "./client.ts";
import { convertRecords } from "./zone-file.ts";

interface Server {
  readonly draft: Draft;
  readonly at: Place;
  readonly settings: Settings;
  readonly client: Client;
  readonly zonesFolder: string;
}

/** `zonesFolder` is absolute. */
export async function importPowerDns(
  source: PowerDnsSource,
  zonesFolder: string,
): Promise<Imported> {
  const draft = createDraft();
  let client: Client | null = null;
  try {
    client = openClient(source);
    await convert(draft, client, zonesFolder);
    return { yaml: draftYaml(draft, client.name), files: draft.files, notes: draft.notes };
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    return { yaml: null, notes: [{ ...error.at, text: error.message }] };
  } finally {
    client?.close();
  }
}

async function convert(draft: Draft, client: Client, zonesFolder: string): Promise<void> {
  const at = { file: client.name, line: 0 };
  const config = await client.get("/config", shapes.config);
  const settings = new Map(config.map(({ name, value }) => [name, value]));
  const server = { draft, at, settings, client, zonesFolder };
  addListeners(server);
  for (const { id } of await client.get("/tsigkeys", shapes.keys)) {
    const { key, ...fields } = await client.get(`/tsigkeys/${inPath(id)}`, shapes.key);
    addKey(draft, at, { ...fields, secret: key });
  }
  const zones = await client.get("/zones?dnssec=false", shapes.zones);
  zones.sort((a, b) => (a.name < b.name ? -1 : 1));
  const isConsumer = ({ kind }: ZoneEntry): boolean => kind === "Consumer";
  const isProducer = ({ kind }: ZoneEntry): boolean => kind === "Producer";
  // With an SQL backend the list does not have the catalog of a zone.
  for (const zone of zones.some((one) => isConsumer(one) || isProducer(one)) ? zones : []) {
    const path = `/zones/${inPath(zone.id)}?rrsets=false`;
    zone.catalog = (await client.get(path, shapes.membership)).catalog;
  }
  for (const zone of zones.filter(isConsumer)) await addZone(server, zone);
  for (const zone of zones) {
    // The catalog will bring its members again.
    const isMember =
      zone.kind === "Slave" && draft.zones.get(wireName(zone.catalog ?? ""))?.catalog;
    if (!isConsumer(zone) && !isProducer(zone) && !isMember) await addZone(server, zone);
  }
  for (const producer of zones.filter(isProducer)) {
    const listed = zones.filter(
      ({ kind, catalog }) =>
        kind === "Master" && wireName(catalog ?? "") === wireName(producer.name),
    );
    const members = listed.map(({ name }) => wireName(name)).filter((one) => draft.zones.has(one));
    await addZone(server, producer, members);
  }
}

export function addListeners({
  draft,
  at,
  settings,
}: Pick<Server, "draft" | "at" | "settings">): void {
  const port = Number(settings.get("local-port") ?? 53);
  for (const text of listOf(settings.get("local-address"))) {
    const address = parseServer(text, port);
    if (typeof address === "string") note(draft, at, `local-address ${text} is left out`);
    else draft.listen.push(printServer(address));
  }
  if (draft.listen.length > 0) return;
  note(draft, at, "it has no local-address, so only this machine gets answers: set node.listen");
  draft.listen.push("127.0.0.1:53");
}

/** `members`: of a catalog that is produced. */
async function addZone(
  server: Server,
  entry: ZoneEntry,
  members: readonly string[] = [],
): Promise<void> {
  const { draft, at, client, zonesFolder } = server;
  const { kind } = entry;
  const name = wireName(entry.name);
  const say = (text: string): void => note(draft, at, `zone ${name}: ${text}`);
  const apex = nameFromText(entry.name);
  if (apex === null) return say("it is left out: its name is not a domain name");
  const path = `/zones/${inPath(entry.id)}`;
  const rows = await client.get(`${path}/metadata`, shapes.metadata);
  const metadata = new Map(rows.map((row) => [row.kind, row.metadata]));
  for (const [word, values] of metadata) {
    if (!KNOWN_METADATA.has(word) && values.some(Boolean)) say(`metadata ${word} is not mapped`);
  }
  const source: ZoneSource = { ...server, name, metadata };
  if (kind === "Producer") return addCatalog(source, members);
  if (kind === "Slave" || kind === "Consumer") {
    const primaries = primariesOf(source, entry.masters);
    if (primaries.length === 0) return say("it is left out: it has no primary that can be used");
    const catalog = kind === "Consumer" ? { catalog: { members: {} } } : {};
    const row = { primaries, ...rulesOf(source, kind), ...catalog };
    // The signatures of a presigned zone come with its transfers.
    const maySign = kind === "Slave" && !isPresigned(source);
    const signs = maySign && (await client.get(`${path}?rrsets=false`, shapes.membership)).dnssec;
    return putZone(draft, at, name, signs ? withSigning(source, row) : row);
  }
  const zone = await client.get(path, shapes.zone);
  const converted = convertRecords(draft, at, lowerName(apex), zone);
  if (converted === null) return say("it is left out: it has no SOA, or that is disabled");
  const { text, steer } = converted;
  const isSteered = Object.keys(steer).length > 0;
  if (isSteered) say("its dynamic records became policies, so its transfers need transferSteered");
  const file = join(zonesFolder, `${idOf(nameToText(lowerName(apex)))}zone`);
  draft.files.push({ path: file, text });
  const row = { ...(isSteered ? { steer } : {}), ...rulesOf(source, kind) };
  putZone(draft, at, name, { file, ...(zone.dnssec ? withSigning(source, row) : row) });
}

export const isPresigned = ({ metadata }: ZoneSource): boolean =>
  metadata.get("PRESIGNED")?.[0] === "1";

function withSigning(source: ZoneSource, row: DraftZone): DraftZone {
  return signedZone(source.draft, source.at, source.name, signerOf(source), row);
}

export function signerOf(source: ZoneSource): FormerSigner {
  const { draft, at, name, settings, metadata } = source;
  const database = settings.get("gsqlite3-database") || settings.get("bind-dnssec-db");
  const keys = isPresigned(source) ? null : database || null;
  const hasNsec3 = metadata.get("NSEC3PARAM")?.some(Boolean) === true;
  const advice = isPresigned(source)
    ? "it is presigned: KEYS are those of its signer. Or make it a secondary of that signer"
    : `KEYS is a file with the output of \`pdnsutil export-zone-key ${name} ID\` for each key`;
  if (keys === null) note(draft, at, `zone ${name}: ${advice}`);
  return { name: hasNsec3 ? "powerdns-nsec3" : "powerdns", keys, hasNsec3 };
}

function addCatalog(source: ZoneSource, members: readonly string[]): void {
  const { draft, at, name } = source;
  const say = (text: string): void => note(draft, at, `catalog ${name}: ${text}`);
  if (members.length === 0) {
    say("it is left out: it has no members");
    return;
  }
  say("its members get new ids, so secondaries fetch them anew; their groups are not mapped");
  const { notify, allowTransfer } = rulesOf(source, "Producer");
  const zones = members.map((one) => one.replaceAll("*", "\\*"));
  draft.catalogs.set(name, { zones, notify, allowTransfer });
}
