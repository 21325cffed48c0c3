// SPDX-License-Identifier: Apache-2.0
/**
 * Copies the keys and zones of a running PowerDNS into a running Azimuth, as if its clients had made them
 * there. So they read back what they have written, and can change and delete it.
 *
 * Invariants
 *   Y1  A zone is made by one request: with its records and rules, or not at all.
 *   Y2  Nothing that the server has is changed, so a copy can be repeated.
 *   Y3  A signed zone gets a policy that waits for its keys, and is never served unsigned.
 */

import { storedKeyId } from "../../../reconciler/desired/stored-keys.ts";
import { SERVER } from "../../../runtime/powerdns/protocol.ts";
import type { ServerReply } from "../../../runtime/terminal/client.ts";
import { DEFAULTS } from "../../../steering/resource/added-lists.ts";
import {
  addKey,
  createDraft,
  type DraftAccess,
  ImportError,
  type ImportNote,
  note,
  wireName,
} from "../draft.ts";
import { importCommand, policyId } from "../signing.ts";
import {
  isPresigned,
  KNOWN_METADATA,
  primariesOf,
  rulesOf,
  signerOf,
  type ZoneSource,
} from "./access.ts";
import {
  type Client,
  inPath,
  keysOf,
  metadataOf,
  openClient,
  type PowerDnsSource,
  shapes,
  type ZoneData,
  type ZoneEntry,
} from "./client.ts";
import { addListeners, isOfGeoip } from "./convert.ts";
import { acceptedRRsets } from "./copy-records.ts";

/** Asks Azimuth: a POST if there is a body. */
export type Send = (path: string, body?: object) => Promise<ServerReply>;

export interface CopyReport {
  /** Zones that were made, and zones that the server lacks. */
  copied: number;
  failed: number;
  isAborted: boolean;
  readonly notes: readonly ImportNote[];
}

interface Copy extends Omit<ZoneSource, "name" | "metadata"> {
  readonly client: Client;
  readonly send: Send;
}

/** In the lists of each zone, clients would take these for their own, and remove them. */
const GLOBAL_LISTS = { "allow-axfr-ips": "allowTransfer", "also-notify": "notify" };

/** The attributes for kinds of metadata. */
const ATTRIBUTES = new Map([
  ["API-RECTIFY", "api_rectify"],
  ["SOA-EDIT", "soa_edit"],
  ["SOA-EDIT-API", "soa_edit_api"],
  ["SOA-EDIT-DNSUPDATE", "soa_edit_dnsupdate"],
]);

export async function copyPowerDns(source: PowerDnsSource, send: Send): Promise<CopyReport> {
  const draft = createDraft();
  const report = { copied: 0, failed: 0, isAborted: false, notes: draft.notes };
  let client: Client | null = null;
  try {
    client = openClient(source);
    const config = await client.get("/config", shapes.config);
    const settings = new Map(config.map(({ name, value }) => [name, value]));
    const c = { draft, at: { file: client.name, line: 0 }, settings, client, send };
    addListeners(c);
    for (const [name, list] of Object.entries(GLOBAL_LISTS)) {
      const value = settings.get(name);
      if (value) note(draft, c.at, `${name} is not copied: add ${value} to zoneDefaults.${list}`);
      settings.delete(name);
    }
    await copyKeys(c);
    await copyZones(c, report);
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, error.message);
    report.isAborted = true;
  } finally {
    client?.close();
  }
  return report;
}

/** The refusal of Azimuth; null if there is none. */
async function refusalOf({ send }: Copy, path: string, body?: object) {
  const reply = await send(SERVER + path, body);
  if (reply.kind === "unreachable") throw failure(`no server answers: ${reply.reason}`);
  return reply.kind === "problem" ? reply : null;
}

const failure = (text: string) => new ImportError({ file: "azimuth", line: 0 }, text);

async function copyKeys(c: Copy): Promise<void> {
  const { client, draft, at } = c;
  // A version without this route would also ignore the settings of the zones.
  const closed = await refusalOf(c, "/tsigkeys");
  if (closed !== null) throw failure(`the server cannot take an import: ${closed.detail}`);
  for (const { id } of await keysOf(client, draft)) {
    const key = await client.get(`/tsigkeys/${inPath(id)}`, shapes.key);
    const name = wireName(key.name);
    addKey(draft, at, { ...key, secret: key.key });
    const known = draft.keys.get(name);
    if (known === undefined) continue;
    draft.keys.set(name, { ...known, id: storedKeyId(`${name}.`) });
    const refusal = await refusalOf(c, "/tsigkeys", key);
    if (refusal !== null) note(draft, at, `key ${name} is not copied: ${refusal.detail}`);
  }
}

async function copyZones(c: Copy, report: CopyReport): Promise<void> {
  const entries = await c.client.get("/zones?dnssec=false", shapes.zones);
  const consumed = new Set(entries.flatMap(({ kind, name }) => (kind === "Consumer" ? name : [])));
  for (const entry of entries) {
    const say = (text: string): void =>
      note(c.draft, c.at, `zone ${wireName(entry.name)}: ${text}`);
    const path = `/zones/${inPath(entry.id)}`;
    const exists = async () => (await refusalOf(c, `${path}?rrsets=false`)) === null;
    const isKnown = await exists();
    const zone = await c.client.get(path, shapes.zone);
    // The catalog will bring its members again.
    if (entry.kind === "Slave" && consumed.has(zone.catalog ?? "")) continue;
    const source = { ...c, name: wireName(entry.name), metadata: await metadataOf(c.client, path) };
    if (isKnown) {
      say("it already exists in Azimuth, and is not changed");
      await compareSerials(c, path, entry, zone);
      // For its notes: what the first copy has left out is still missing.
      if (entry.kind !== "Slave") acceptedRRsets(source, entry.name, zone);
      continue;
    }
    const body = requestOf({ ...source, say }, entry, zone);
    const why =
      typeof body === "string" ? body : (await refusalOf(c, "/zones?rrsets=false", body))?.detail;
    // A zone that waits for its keys is saved, but not served.
    const isMade = why === undefined || (await exists());
    if (!isMade) {
      const lost = { kind: "lost", zone: wireName(entry.name) } as const;
      note(c.draft, c.at, `zone ${lost.zone}: it is not copied: ${why}`, lost);
    } else if (why !== undefined) say(why);
    report[isMade ? "copied" : "failed"] += 1;
  }
}

/** Either side may have changed the zone since its copy. A secondary catches up by itself. */
async function compareSerials(c: Copy, path: string, entry: ZoneEntry, zone: ZoneData) {
  const reply = await c.send(`${SERVER}${path}?rrsets=false`);
  if (entry.kind === "Slave" || reply.kind !== "document") return;
  const [ours, theirs] = [(reply.document as { serial?: number }).serial, zone.edited_serial];
  if (!ours || !theirs || ours === theirs) return;
  const name = wireName(entry.name);
  const text = `zone ${name}: its serial is ${theirs} in PowerDNS and ${ours} in Azimuth, so records may differ: delete it in Azimuth to copy it again`;
  note(c.draft, c.at, text, { kind: "approximated", zone: name });
}

type Source = ZoneSource & { readonly say: (text: string) => void };

/** The body that creates the zone, or why there is none. */
function requestOf(
  source: Source,
  { name, kind, masters }: ZoneEntry,
  zone: ZoneData,
): object | string {
  if (kind === "Producer" || kind === "Consumer")
    return "catalogs must be configured in azimuth.yaml";
  const isSecondary = kind === "Slave";
  const primaries = isSecondary ? primariesOf(source, masters) : [];
  if (isSecondary && primaries.length === 0) return "it has no primary that can be used";
  const rrsets = isSecondary ? [] : acceptedRRsets(source, name, zone);
  if (rrsets === null && isOfGeoip(source.settings, zone)) {
    return "the API of PowerDNS returns none of its records: import pdns.conf into files";
  }
  if (rrsets === null) return "its SOA is missing or disabled";
  // The signatures of a presigned zone come with its transfers.
  const isSigned = zone.dnssec && !(isSecondary && isPresigned(source));
  const settings = {
    ...settingsOf(source, kind, primaries),
    ...(isSigned && { dnssec: policyOf(source) }),
  };
  const attributes = attributesOf(source);
  const sources = new Set(settings.allowUpdate?.map((row) => (row as DraftAccess).prefix));
  if (sources.size > 0) attributes["ALLOW-DNSUPDATE-FROM"] = JSON.stringify([...sources]);
  const { account, catalog } = zone;
  // As a field, `soa_edit_api` would raise the serial.
  return {
    name,
    kind,
    masters,
    account,
    catalog,
    rrsets,
    soa_edit_api: "",
    azimuth: { settings, attributes },
  };
}

/** The server does not have the remotes of the draft, so they are given by address. */
function settingsOf(source: Source, kind: string, primaries: readonly string[]) {
  const { notify = [], allowTransfer, ...rest } = rulesOf(source, kind);
  const remoteOf = (id: string) =>
    source.draft.remotes.values().find((one) => one.id === id)!.fields;
  const [first] = [...primaries, ...notify].map(remoteOf);
  if (first?.source !== undefined) source.say("metadata AXFR-SOURCE is not mapped");
  const addresses = notify.flatMap((id) => remoteOf(id).addresses);
  return {
    ...rest,
    key: first?.key,
    allowTransfer: allowTransfer && [...allowTransfer, DEFAULTS],
    notify: addresses.length > 0 ? [...addresses, DEFAULTS] : undefined,
  };
}

function attributesOf({ metadata, say }: Source): Record<string, string> {
  const attributes: Record<string, string> = {};
  for (const [kind, values] of metadata) {
    if (!values.some(Boolean)) continue;
    const name = ATTRIBUTES.get(kind);
    if (name !== undefined) attributes[name] = values[0]!.toUpperCase();
    else if (kind.startsWith("X-")) attributes[kind] = JSON.stringify(values);
    else if (!KNOWN_METADATA.has(kind)) say(`metadata ${kind} is not mapped`);
  }
  return attributes;
}

/** Y3 */
function policyOf(source: Source): string {
  const { draft, name, say } = source;
  const signer = signerOf(source);
  const id = policyId(draft, signer);
  const command = importCommand(draft, name, signer).replace(/ --offline$/, "");
  say(
    `it is signed. It needs \`${id}: ${JSON.stringify(draft.signing.get(id))}\` in section signing, and then its keys: ${command}`,
  );
  return id;
}
