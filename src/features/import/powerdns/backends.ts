// SPDX-License-Identifier: Apache-2.0
/** Converts the zones of the PowerDNS backends that keep them in files: bind and geoip. */
import { basename, resolve } from "node:path";
import { reasonOf } from "../../../base/common/reason.ts";
import { loadSqlite } from "../../../base/system/sqlite.ts";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { rdataToText } from "../../../dns/protocol/rdata.ts";
import { rdataFromText } from "../../../dns/protocol/rdata-text.ts";
import {
  blockOf,
  findStatement,
  keyword,
  parseBindFile,
  type Statement,
  wordOf,
} from "../bind/text.ts";
import {
  addKey,
  type DraftZone,
  ImportError,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  noteZoneSetting,
} from "../draft.ts";
import { putZone } from "../draft-zones.ts";
import { readText } from "../read.ts";
import { convertSignedZone } from "../signing.ts";
import {
  convertPdnsPrimaries,
  convertPdnsZoneRules,
  isPresigned,
  noteMetadata,
  runsLua,
  type Settings,
  splitPdnsList,
  withSigning,
  type ZoneSource,
} from "./access.ts";
import { listPdnsFiles } from "./conf.ts";
import { type Converter, toSteerField } from "./converter.ts";
import { convertGeoDomain, readGeoDomains } from "./geoip.ts";
import { convertLuaNames } from "./lua/names.ts";
import { addCopy, addZoneFile, readZoneText, type WrittenRecord } from "./zone-text.ts";

export interface Backend {
  readonly kind: string;
  /** The path in one of its settings, such as `config`; null if that is not set. */
  pathOf(setting: string): string | null;
}

/** Lists the backends of `launch=bind,geoip:second`. Relative paths are resolved in `folder`. */
export function listPdnsBackends(settings: Settings, folder: string): readonly Backend[] {
  return splitPdnsList(settings.get("launch")).map((word) => ({
    kind: word.split(":")[0]!,
    pathOf(setting) {
      // For `geoip:second`, the setting `zones-file` is called `geoip-second-zones-file`.
      const value = settings.get(`${word.replace(":", "-")}-${setting}`);
      return value ? resolve(folder, value) : null;
    },
  }));
}

/** Adds the zones of the backend geoip. A zone with key files is signed. Throws an ImportError. */
export async function addGeoZones(converter: Converter, backend: Backend): Promise<void> {
  const { draft, settings, folder } = converter;
  const [file, keyFolder] = [backend.pathOf("zones-file"), backend.pathOf("dnssec-keydir")];
  // The backend may be launched only to give LUA records its databases.
  if (file === null) return;

  const keyFiles = keyFolder === null ? [] : listPdnsFiles(keyFolder, /\.key$/);
  // A key file is named after its zone, followed by three numbers and `.key`.
  const zoneOfKey = (path: string) =>
    normalizeImportedName(basename(path).replace(/(?:\.\d+){3}\.key$/, ""));
  const keyFilesByZone = Map.groupBy(keyFiles, zoneOfKey);

  for (const domain of readGeoDomains(file, folder)) {
    const { at } = domain;
    const source = {
      draft,
      at,
      settings,
      name: normalizeImportedName(domain.domain),
      metadata: new Map(),
    };
    const { name } = source;
    if (!isUsable(source)) continue;

    draft.progress?.(`converting ${name}`);
    const traits = { hasLua: runsLua(source), isSigned: keyFilesByZone.has(name) };
    const converted = await convertGeoDomain(converter, domain, traits);
    if (converted === null) continue;

    const row = { ...toSteerField(converted.steer), ...convertPdnsZoneRules(source, "Native") };
    const signer = {
      name: "powerdns-nsec3",
      keys: keyFilesByZone.get(name) ?? null,
      hasNsec3: true,
    };
    const signed = signer.keys === null ? row : convertSignedZone(draft, at, name, signer, row);
    putZone(draft, at, name, { file: addZoneFile(draft, name, converted.text), ...signed });
  }
}

/**
 * Whether a zone can be added; if not, it adds a note. As in PowerDNS, the first backend that has a
 * zone serves it.
 */
function isUsable({ draft, at, name }: ZoneSource): boolean {
  if (draft.zones.has(name)) noteZoneSetting(draft, at, name, "only its first definition is used");
  else if (nameFromText(name) === null) noteZoneLeftOut(draft, at, name, "not a domain name");
  else return true;
  return false;
}

/** PowerDNS's kind of zone for each `type`. A zone without a type is native. */
const KINDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    "": "Native",
    native: "Native",
    master: "Master",
    primary: "Master",
    slave: "Slave",
    secondary: "Slave",
  }),
);

/**
 * Adds the zones of the backend bind. Only those parts of named.conf are read that PowerDNS reads.
 * Throws an ImportError.
 */
export async function addBindZones(converter: Converter, backend: Backend): Promise<void> {
  const { draft, settings, folder } = converter;
  const file = backend.pathOf("config");
  if (file === null) return;

  const statements = parseBindFile(file, readText);
  const options = statements
    .filter((statement) => keyword(statement) === "options")
    .flatMap(blockOf);
  const directory = resolve(folder, wordOf(findStatement([options], "directory")?.parts[1]));
  const stored = readKeyDatabase(converter, backend.pathOf("dnssec-db"));

  for (const zone of statements.filter((statement) => keyword(statement) === "zone")) {
    const { at } = zone;
    const zoneBlock = blockOf(zone);
    const name = normalizeImportedName(wordOf(zone.parts[1]));
    const readValue = (key: string): string => wordOf(findStatement([zoneBlock], key)?.parts[1]);

    // The servers of `also-notify` in named.conf are treated like those of the zone's metadata.
    const metadata = new Map(stored.metadata.get(name));
    const notified = [options, zoneBlock].flatMap((scope) => listServers(scope, "also-notify"));
    metadata.set("ALSO-NOTIFY", [...notified, ...(metadata.get("ALSO-NOTIFY") ?? [])]);
    const source = { draft, at, settings, name, metadata };

    const kind = KINDS.get(readValue("type").toLowerCase());
    if (kind === undefined) {
      note(draft, at, `zone ${name} is left out: PowerDNS ignores its type`, { kind: "none" });
    }
    if (kind === undefined || !isUsable(source)) continue;

    draft.progress?.(`converting ${name}`);
    noteMetadata(source);
    const zoneOrReason =
      kind === "Slave"
        ? convertSecondary(source, listServers(zoneBlock, "primaries", "masters"))
        : await convertPrimary(converter, source, resolve(directory, readValue("file")), directory);
    if (typeof zoneOrReason === "string") {
      noteZoneLeftOut(draft, at, name, zoneOrReason);
      continue;
    }

    // Zones of this backend take no updates.
    const row = { ...zoneOrReason, ...convertPdnsZoneRules(source, kind), allowUpdate: undefined };
    // The signatures of a presigned zone are in its file, or come with its transfers.
    const signs = stored.signed.has(name) && !isPresigned(source);
    putZone(draft, at, name, signs ? withSigning(source, row) : row);
  }
}

function listServers(scope: readonly Statement[], ...names: string[]): readonly string[] {
  const list = findStatement([scope], ...names);
  return list === null ? [] : blockOf(list).map(({ parts }) => wordOf(parts[0]));
}

function convertSecondary(source: ZoneSource, masters: readonly string[]): DraftZone | string {
  const primaries = convertPdnsPrimaries(source, masters);
  return primaries.length === 0 ? "it has no primary that can be used" : { primaries };
}

/** Returns the file and steered names of a primary zone, or the reason why it is left out. */
async function convertPrimary(
  converter: Converter,
  source: ZoneSource,
  file: string,
  directory: string,
): Promise<DraftZone | string> {
  try {
    const { records, needsCopy, textWithout } = readZoneText(file, source.name, directory);
    if (!needsCopy) return { file };

    // `replaces` is true for the LUA records and the records joined with them. `lines` and `steer`
    // take their place.
    const { lines, steer, replaces } = await convertLuaNames(
      converter,
      source,
      records,
      withAbsoluteNames,
    );
    const text = textWithout(replaces) + lines.join("");
    return { file: addCopy(converter.draft, source.name, file, text), ...toSteerField(steer) };
  } catch (error) {
    if (error instanceof ImportError) return error.message;
    throw error;
  }
}

/** Returns the content of a record with its names made absolute. */
function withAbsoluteNames({ type, content, origin }: WrittenRecord): string {
  const [number, wire] = [typeNumber(type), nameFromText(origin)];
  const parsed = number > 0 && wire !== null ? rdataFromText(number, content, wire) : null;
  return parsed !== null && "rdata" in parsed ? rdataToText(number, parsed.rdata) : content;
}

/**
 * Reads the SQLite database of `bind-dnssec-db`. Returns the metadata by zone and the signed zones,
 * and adds the TSIG keys to the draft.
 */
function readKeyDatabase({ draft }: Converter, file: string | null) {
  const metadata = new Map<string, Map<string, readonly string[]>>();
  if (file === null) return { metadata, signed: new Set<string>() };

  const at = { file, line: 0 };
  // Returns the rows of a query, each as a list of texts. It waits up to 5 seconds for a lock.
  const runQuery = (query: string): string[][] => {
    try {
      const database = new (loadSqlite().DatabaseSync)(file, { readOnly: true, timeout: 5000 });
      try {
        return database
          .prepare(query)
          .all()
          .map((row) => Object.values(row).map(String));
      } finally {
        database.close();
      }
    } catch (error) {
      throw new ImportError(
        at,
        `this database lists the signed zones, but cannot be read: ${reasonOf(error)}`,
      );
    }
  };

  for (const [zone, kind, value] of runQuery("SELECT domain, kind, content FROM domainmetadata")) {
    const zoneMetadata =
      metadata.get(normalizeImportedName(zone!)) ?? new Map<string, readonly string[]>();
    metadata.set(
      normalizeImportedName(zone!),
      zoneMetadata.set(kind!, [...(zoneMetadata.get(kind!) ?? []), value!]),
    );
  }
  for (const [name, algorithm, secret] of runQuery(
    "SELECT name, algorithm, secret FROM tsigkeys",
  )) {
    addKey(draft, at, { name: name!, algorithm: algorithm!, secret: secret! });
  }

  const signed = runQuery("SELECT domain FROM cryptokeys WHERE active").flat();
  return { metadata, signed: new Set(signed.map(normalizeImportedName)) };
}
