// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a zone of an nsd.conf, with its file, its servers, its access lists and its role as a
 * catalog.
 */
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  type Draft,
  type DraftAccess,
  type DraftMembers,
  type DraftZone,
  lostMembers,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  noteZoneSetting,
  type Place,
} from "../draft.ts";
import { buildAccessRule, requireCertificate } from "../draft-access.ts";
import { addRemoteAddress, chooseSourceAddress } from "../draft-remotes.ts";
import { omitEmptyZoneLists, putZone } from "../draft-zones.ts";
import { coversEverybody } from "../everybody.ts";
import { noteUnmapped } from "../harmless.ts";
import { noteMissingClientCa } from "../tls.ts";
import type { Attribute } from "./settings.ts";
import { readLastValue, type Section } from "./text.ts";
import type { TlsAuths } from "./tls.ts";

/** The settings that zones refer to. The patterns are already expanded. */
interface ZoneContext {
  /** `zonesdir`, where relative paths begin. */
  readonly folder: string;
  /** The `tls-auth` sections, by name. */
  readonly auths: TlsAuths;
  readonly patterns: ReadonlyMap<string, readonly Attribute[]>;
}

export function addZone(
  draft: Draft,
  { at }: Pick<Section, "at">,
  attributes: readonly Attribute[],
  { folder, patterns, auths }: ZoneContext,
): void {
  const apex = normalizeImportedName(readLastValue(attributes, "name"));
  if (nameFromText(apex) === null) {
    noteZoneLeftOut(draft, at, JSON.stringify(apex), "it is not a domain name");
    return;
  }

  const owner = { draft, zone: apex, what: `zone ${apex}` };
  const clients = convertQueryList(owner, attributes);
  if (clients === null) {
    noteZoneLeftOut(draft, at, apex, UNCONVERTED_QUERIES);
    return;
  }

  for (const attribute of attributes) {
    if (ZONE_KEYS.has(attribute.key)) continue;
    noteUnmapped(
      draft,
      { ...attribute.at, zone: apex },
      `zone ${apex}: ${attribute.key}`,
      `${attribute.key} ${attribute.values[0]}`,
    );
  }

  const { primaries = [], ...lists } = convertTransferSettings(owner, attributes, auths);
  const rules = { ...clients, ...omitEmptyZoneLists(lists) };
  const catalog = convertCatalog(draft, apex, attributes, { patterns, auths });

  const file = readLastValue(attributes, "zonefile");
  // A zone with `request-xfr` is a secondary. Any other needs a file.
  if (attributes.some(({ key }) => key === "request-xfr")) {
    if (primaries.length > 0) putZone(draft, at, apex, { primaries, ...rules, ...catalog });
    else noteZoneLeftOut(draft, at, apex, "none of its primaries could be converted");
  } else if (file === "") noteZoneLeftOut(draft, at, apex, "it has no zonefile");
  else {
    const path = resolve(folder, expandFileName(file, readLastValue(attributes, "name")));
    putZone(draft, at, apex, { file: path, ...rules, ...catalog });
  }
}

const UNCONVERTED_QUERIES = "allow-query restricts queries in a way that allowQuery cannot";

/** The zone that has an access list, or the pattern of a catalog `zone`. `what` names it in notes. */
interface ListOwner {
  readonly draft: Draft;
  readonly zone: string;
  readonly what: string;
}

/**
 * Converts `allow-query`. Without it, every client may query. Returns null if it has a BLOCKED
 * rule, or none that can be converted.
 */
function convertQueryList(
  owner: ListOwner,
  attributes: readonly Attribute[],
): Pick<DraftZone, "allowQuery"> | null {
  const rules = attributes.filter(({ key }) => key === "allow-query");
  if (rules.some(({ values }) => values[1] === "BLOCKED")) return null;

  // A rule is an address and then a key, NOKEY or BLOCKED. Rules without a key that cover all
  // addresses restrict nothing.
  const keylessSpecs = rules.flatMap(({ values: [spec = "", key] }) =>
    key === "NOKEY" ? spec : [],
  );
  if (rules.length === 0 || coversEverybody(keylessSpecs)) return {};

  const allowQuery = convertAccessList(owner, rules);
  return allowQuery.length === 0 ? null : { allowQuery };
}

/** The primaries, secondaries and senders of NOTIFY of a zone, or of the zones of a pattern. */
function convertTransferSettings(
  owner: ListOwner,
  attributes: readonly Attribute[],
  auths: TlsAuths,
) {
  const { draft } = owner;
  const listAttributes = (key: string) => attributes.filter((attribute) => attribute.key === key);
  // The local addresses from which these servers are contacted.
  const sources = listAttributes("outgoing-interface");
  return {
    primaries: listAttributes("request-xfr").flatMap(
      (attribute) => convertServer(draft, attribute, sources, auths) ?? [],
    ),
    notify: listAttributes("notify").flatMap(
      (attribute) => convertServer(draft, attribute, sources, auths) ?? [],
    ),
    allowTransfer: convertAccessList(owner, listAttributes("provide-xfr"), auths),
    allowNotify: convertAccessList(owner, listAttributes("allow-notify")),
  };
}

/**
 * Converts `catalog: consumer`. The `catalog-member-pattern` gives the settings of all members, and
 * each other pattern with primaries those of the group of its name. Members inherit nothing from
 * the catalog zone itself.
 */
function convertCatalog(
  draft: Draft,
  apex: string,
  attributes: readonly Attribute[],
  { patterns, auths }: Omit<ZoneContext, "folder">,
): Pick<DraftZone, "catalog"> {
  const role = attributes.findLast(({ key }) => key === "catalog");
  if (role === undefined) return {};
  if (role.values[0] !== "consumer") {
    noteZoneSetting(draft, role.at, apex, `catalog ${role.values[0]} is not mapped`);
    return {};
  }

  const memberPattern = readLastValue(attributes, "catalog-member-pattern");
  const members = new Map<string, DraftMembers>();
  for (const [name, patternAttributes] of patterns) {
    if (!patternAttributes.some(({ key }) => key === "request-xfr")) continue;
    const owner = { draft, zone: apex, what: `pattern ${name}` };
    const clients = convertQueryList(owner, patternAttributes);
    if (clients === null) {
      const text = `pattern ${name} is left out: ${UNCONVERTED_QUERIES}`;
      note(draft, role.at, `zone ${apex}: ${text}`, lostMembers(apex));
      continue;
    }
    const { primaries, ...lists } = convertTransferSettings(owner, patternAttributes, auths);
    if (primaries.length > 0) members.set(name, { primaries, ...clients, ...lists });
  }

  const common = members.get(memberPattern);
  if (common === undefined) {
    const text = `zone ${apex}: its catalog is not mapped: no pattern of its members has primaries`;
    note(draft, role.at, text, lostMembers(apex));
    return {};
  }

  members.delete(memberPattern);
  const groups = members.size === 0 ? {} : { groups: Object.fromEntries(members) };
  return { catalog: { members: common, ...groups } };
}

const ZONE_KEYS: ReadonlySet<string> = new Set([
  "name",
  "zonefile",
  "request-xfr",
  "provide-xfr",
  "notify",
  "allow-notify",
  "allow-query",
  "outgoing-interface",
  "catalog",
  "catalog-member-pattern",
]);

/**
 * Expands the pattern of a `zonefile`. `%s` is the zone as it is written, %1 to %3 are its first
 * characters, and %z %y %x its last labels. A missing one becomes `.`.
 */
function expandFileName(pattern: string, apex: string): string {
  const labels = normalizeImportedName(apex).split(".").reverse();
  const values: Readonly<Record<string, string | undefined>> = {
    s: apex,
    1: apex[0],
    2: apex[1],
    3: apex[2],
    z: labels[0],
    y: labels[1],
    x: labels[2],
  };
  return pattern.replace(/%([s123zyx])/g, (_, letter: string) => values[letter] || ".");
}

/**
 * Adds the server of `[AXFR|UDP] address[@port] key [tls-auth]` to the draft, and returns its id.
 */
function convertServer(
  draft: Draft,
  { at, values }: Attribute,
  sources: readonly Attribute[],
  auths: TlsAuths,
): string | null {
  const words = /^(?:AXFR|UDP)$/i.test(values[0] ?? "") ? values.slice(1) : values;
  const [spec = "", key = "NOKEY", auth] = words;
  // Undefined means plain DNS, and null a `tls-auth` that cannot be used.
  const tls = auth === undefined ? undefined : (auths.get(auth) ?? null);
  if (tls === null) {
    note(
      draft,
      at,
      `server ${spec} is left out: add tls by hand, with the name in its certificate`,
    );
    return null;
  }

  const [host = "", port = tls ? "853" : "53"] = spec.split("@");
  const written = sources.map((attribute) => attribute.values[0] ?? "");
  const source = chooseSourceAddress(draft, sources[0]?.at ?? at, host, written);
  return addRemoteAddress(draft, at, {
    host,
    port: Number(port),
    key: key === "NOKEY" ? null : key,
    source,
    tls,
  });
}

/**
 * Converts access rules, each written as `address key [tls-auth]`. A list with BLOCKED in place of
 * a key becomes empty, because our lists cannot express exceptions.
 */
function convertAccessList(
  owner: ListOwner,
  attributes: readonly Attribute[],
  auths: TlsAuths = new Map(),
): readonly (string | DraftAccess)[] {
  const { draft, zone } = owner;
  const noteRule = (at: Place, text: string): void =>
    note(draft, { ...at, zone }, `${owner.what}: ${text}`);

  const blocked = attributes.find((attribute) => attribute.values[1] === "BLOCKED");
  if (blocked !== undefined) {
    noteRule(
      blocked.at,
      `every ${blocked.key} is left out, because one is BLOCKED, and access lists of Azimuth have no exceptions`,
    );
    return [];
  }

  return attributes.flatMap(({ at, key: what, values }) => {
    const [spec = "", key, tls] = values;
    if (key === undefined) {
      noteRule(at, `${what} ${spec} is left out: it has neither a key nor NOKEY`);
      return [];
    }

    const certificateName = tls === undefined ? undefined : auths.get(tls)?.hostname;
    if (tls !== undefined && certificateName === undefined) {
      noteRule(at, `${what} ${spec} is left out: its tls-auth is not usable`);
      return [];
    }

    // NSD also allows a mask (`&`), a port (`@`) and a range (`-`), which we cannot express.
    if (/[&@]|-(?=[\d:])/.test(spec)) {
      noteRule(at, `${what} ${spec} is left out: it is neither an address nor a network`);
      return [];
    }

    const prefix = spec.replace(/^::0\//, "::/");
    const row = buildAccessRule(draft, at, { prefix, key: key === "NOKEY" ? null : key });
    if (row === null || certificateName === undefined) return row ?? [];

    noteMissingClientCa(draft, at);
    return requireCertificate(row, certificateName);
  });
}
