// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import powerdns --into`: copies the keys and zones of a running PowerDNS into a running
 * Azimuth, through Azimuth's PowerDNS-compatible API. The result is as if the API clients of
 * PowerDNS had created them there, so these can read back, change and delete what they have
 * written.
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
  normalizeImportedName,
  note,
  noteZoneSetting,
} from "../draft.ts";
import { addSigningPolicy, buildKeyImportCommand } from "../signing.ts";
import {
  convertPdnsPrimaries,
  convertPdnsZoneRules,
  isPresigned,
  KNOWN_METADATA,
  readPdnsSigner,
  type ZoneSource,
} from "./access.ts";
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
import { addListeners, isGeoipBackendZone } from "./convert.ts";
import { listAcceptedRRsets } from "./copy-records.ts";

/** Sends a request to Azimuth: a POST if there is a body, otherwise a GET. */
export type Send = (path: string, body?: object) => Promise<ServerReply>;

export interface CopyReport {
  /** The number of zones that were created. `failed` counts those that could not be. */
  copied: number;
  failed: number;
  /** Whether an error ended the copy early. */
  isAborted: boolean;
  readonly notes: readonly ImportNote[];
}

interface CopyContext extends Omit<ZoneSource, "name" | "metadata"> {
  readonly client: Client;
  readonly send: Send;
}

/**
 * Global lists of PowerDNS, and our options for them. The operator is told to add them to
 * `zoneDefaults`. They are not copied into each zone's lists, because API clients would take the
 * entries for their own, and remove them.
 */
const GLOBAL_LISTS = { "allow-axfr-ips": "allowTransfer", "also-notify": "notify" };

/** The zone attribute that stores each kind of metadata. */
const ATTRIBUTES = new Map([
  ["API-RECTIFY", "api_rectify"],
  ["SOA-EDIT", "soa_edit"],
  ["SOA-EDIT-API", "soa_edit_api"],
  ["SOA-EDIT-DNSUPDATE", "soa_edit_dnsupdate"],
]);

export async function copyPowerDns(source: PowerDnsSource, send: Send): Promise<CopyReport> {
  // No YAML is written. The draft collects notes, keys and remotes for the shared converters.
  const draft = createDraft();
  const report = { copied: 0, failed: 0, isAborted: false, notes: draft.notes };
  let client: Client | null = null;
  try {
    client = openClient(source);
    const config = await client.get("/config", shapes.config);
    const settings = new Map(config.map(({ name, value }) => [name, value]));
    const context = { draft, at: { file: client.name, line: 0 }, settings, client, send };
    // The listen address is needed for the command that imports DNSSEC keys.
    addListeners(context);

    for (const [name, list] of Object.entries(GLOBAL_LISTS)) {
      const value = settings.get(name);
      if (value)
        note(draft, context.at, `${name} is not copied: add ${value} to zoneDefaults.${list}`);
      settings.delete(name);
    }

    await copyKeys(context);
    await copyZones(context, report);
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, error.message);
    report.isAborted = true;
  } finally {
    client?.close();
  }
  return report;
}

/**
 * Sends a request to Azimuth. Returns its problem reply, or null on success. `SERVER` is the path
 * of its PowerDNS-compatible API.
 */
async function sendForRefusal({ send }: CopyContext, path: string, body?: object) {
  const reply = await send(SERVER + path, body);
  if (reply.kind === "unreachable") throw createServerError(`no server answers: ${reply.reason}`);
  return reply.kind === "problem" ? reply : null;
}

const createServerError = (text: string) => new ImportError({ file: "azimuth", line: 0 }, text);

async function copyKeys(context: CopyContext): Promise<void> {
  const { client, draft, at } = context;
  const routeRefusal = await sendForRefusal(context, "/tsigkeys");
  if (routeRefusal !== null)
    throw createServerError(`the server cannot take an import: ${routeRefusal.detail}`);

  for (const { id } of await fetchTsigKeys(client, draft)) {
    const key = await client.get(`/tsigkeys/${encodePdnsId(id)}`, shapes.key);
    const name = normalizeImportedName(key.name);
    addKey(draft, at, { ...key, secret: key.key });
    const draftKey = draft.keys.get(name);
    if (draftKey === undefined) continue;

    // Zones must refer to the key by the id that the running server gives it.
    draft.keys.set(name, { ...draftKey, id: storedKeyId(`${name}.`) });
    const refusal = await sendForRefusal(context, "/tsigkeys", key);
    if (refusal !== null) note(draft, at, `key ${name} is not copied: ${refusal.detail}`);
  }
}

async function copyZones(context: CopyContext, report: CopyReport): Promise<void> {
  const entries = await context.client.get("/zones?dnssec=false", shapes.zones);
  const consumedCatalogs = new Set(
    entries.flatMap(({ kind, name }) => (kind === "Consumer" ? name : [])),
  );
  for (const entry of entries) {
    const addNote = (text: string): void => noteZone(context, entry, text);
    const path = `/zones/${encodePdnsId(entry.id)}`;
    // Asks Azimuth, not PowerDNS.
    const exists = async () => (await sendForRefusal(context, `${path}?rrsets=false`)) === null;
    const existedBefore = await exists();

    const zone = await context.client.get(path, shapes.zone);
    // The members of a consumed catalog are skipped, because the catalog will add them again.
    if (entry.kind === "Slave" && consumedCatalogs.has(zone.catalog ?? "")) continue;

    const source = {
      ...context,
      name: normalizeImportedName(entry.name),
      metadata: await fetchZoneMetadata(context.client, path),
    };
    if (existedBefore) {
      addNote("it already exists in Azimuth, and is not changed");
      await compareSerials(context, path, entry, zone);
      // Called only for its notes: the records that the first copy left out are still missing.
      if (entry.kind !== "Slave") listAcceptedRRsets(source, entry.name, zone);
      continue;
    }

    const body = buildZoneRequest({ ...source, say: addNote }, entry, zone);
    // The reason why the zone cannot be copied, or why Azimuth refused it; undefined on success.
    const why =
      typeof body === "string"
        ? body
        : (await sendForRefusal(context, "/zones?rrsets=false", body))?.detail;
    // A signed zone is saved although its request gives a problem: it waits for its keys. So ask
    // again whether it exists.
    const isCreated = why === undefined || (await exists());
    if (!isCreated) noteNotCopied(context, entry, why);
    else if (why !== undefined) addNote(why);
    report[isCreated ? "copied" : "failed"] += 1;
  }
}

function noteZone({ draft, at }: CopyContext, entry: ZoneEntry, text: string): void {
  noteZoneSetting(draft, at, normalizeImportedName(entry.name), text);
}

function noteNotCopied({ draft, at }: CopyContext, entry: ZoneEntry, why: string): void {
  const zone = normalizeImportedName(entry.name);
  note(draft, at, `zone ${zone}: it is not copied: ${why}`, { kind: "lost", zone });
}

/**
 * Notes if the serials differ, since either side may have changed the zone after it was copied. A
 * secondary catches up by itself.
 */
async function compareSerials(
  context: CopyContext,
  path: string,
  entry: ZoneEntry,
  zone: ZoneData,
) {
  const reply = await context.send(`${SERVER}${path}?rrsets=false`);
  if (entry.kind === "Slave" || reply.kind !== "document") return;

  const [ours, theirs] = [(reply.document as { serial?: number }).serial, zone.edited_serial];
  if (!ours || !theirs || ours === theirs) return;

  const name = normalizeImportedName(entry.name);
  const text = `zone ${name}: its serial is ${theirs} in PowerDNS and ${ours} in Azimuth, so records may differ: delete it in Azimuth to copy it again`;
  note(context.draft, context.at, text, { kind: "approximated", zone: name });
}

/** `say` adds a note about this zone. */
type Source = ZoneSource & { readonly say: (text: string) => void };

/** Builds the request body that creates the zone, or returns the reason why it cannot be copied. */
function buildZoneRequest(
  source: Source,
  { name, kind, masters }: ZoneEntry,
  zone: ZoneData,
): object | string {
  if (kind === "Producer" || kind === "Consumer")
    return "catalogs must be configured in azimuth.yaml";

  const isSecondary = kind === "Slave";
  const primaries = isSecondary ? convertPdnsPrimaries(source, masters) : [];
  if (isSecondary && primaries.length === 0) return "it has no primary that can be used";

  const rrsets = isSecondary ? [] : listAcceptedRRsets(source, name, zone);
  if (rrsets === null && isGeoipBackendZone(source.settings, zone)) {
    return "the API of PowerDNS returns none of its records: import pdns.conf into files";
  }
  if (rrsets === null) return "its SOA is missing or disabled";

  // The signatures of a presigned zone come with its transfers.
  const isSigned = zone.dnssec && !(isSecondary && isPresigned(source));
  const settings = {
    ...buildSettings(source, kind, primaries),
    ...(isSigned && { dnssec: requireSigningPolicy(source) }),
  };

  const attributes = metadataToAttributes(source);
  const updatePrefixes = new Set(settings.allowUpdate?.map((row) => (row as DraftAccess).prefix));
  if (updatePrefixes.size > 0)
    attributes["ALLOW-DNSUPDATE-FROM"] = JSON.stringify([...updatePrefixes]);

  const { account, catalog } = zone;
  // The real `soa_edit_api` is sent as an attribute, because as a field it would raise the serial.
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

/**
 * Builds the zone's settings. The running server does not have the remotes of the draft, so they
 * are given by address.
 */
function buildSettings(source: Source, kind: string, primaries: readonly string[]) {
  const { notify = [], allowTransfer, ...rest } = convertPdnsZoneRules(source, kind);
  const findRemote = (id: string) =>
    source.draft.remotes.values().find((remote) => remote.id === id)!.fields;
  // A zone has one key here: that of its first primary, or else of its first notified server.
  const [first] = [...primaries, ...notify].map(findRemote);
  if (first?.source !== undefined) source.say("metadata AXFR-SOURCE is not mapped");

  const addresses = notify.flatMap((id) => findRemote(id).addresses);
  // DEFAULTS in a list stands for the entries of `zoneDefaults`, so that these apply too.
  return {
    ...rest,
    key: first?.key,
    allowTransfer: allowTransfer && [...allowTransfer, DEFAULTS],
    notify: addresses.length > 0 ? [...addresses, DEFAULTS] : undefined,
  };
}

/**
 * Converts metadata to the attributes that API clients read back. Kinds that begin with `X-` are
 * the operator's own, and are kept as JSON.
 */
function metadataToAttributes({ metadata, say }: Source): Record<string, string> {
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

/**
 * Returns the id of the signing policy, and notes how to add it and the keys. Until then the zone
 * is not served (Y3).
 */
function requireSigningPolicy(source: Source): string {
  const { draft, name, say } = source;
  const signer = readPdnsSigner(source);
  const id = addSigningPolicy(draft, signer);
  const command = buildKeyImportCommand(draft, name, signer).replace(/ --offline$/, "");
  say(
    `it is signed. It needs \`${id}: ${JSON.stringify(draft.signing.get(id))}\` in section signing, and then its keys: ${command}`,
  );
  return id;
}
