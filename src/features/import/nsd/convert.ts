// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import nsd`: converts an nsd.conf to azimuth.yaml (nsd.conf(5) of NSD 4).
 *
 * The text is a sequence of attributes (`key: values`), independent of line breaks, and a section
 * begins with its name. A pattern is a named set of zone attributes. As in NSD, patterns are
 * inserted where a zone includes them: lists are appended, and for single values the last one
 * applies.
 */
import { homedir } from "node:os";
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  addKey,
  addRemoteAddress,
  buildAccessRule,
  buildImport,
  chooseSourceAddress,
  type Draft,
  type DraftAccess,
  type DraftMembers,
  type DraftZone,
  folderOf,
  ImportError,
  type Imported,
  INCLUDE_DEPTH_MAX,
  listIncludedFiles,
  lostMembers,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  omitEmptyZoneLists,
  type Place,
  putZone,
  type ReadText,
  readIncluded,
  requireCertificate,
} from "../draft.ts";
import { coversEverybody } from "../everybody.ts";
import { noteUnmapped } from "../harmless.ts";
import { addTlsListener, noteMissingClientCa } from "../tls.ts";
import { type Attribute, fillSettings, SETTING_KEYS } from "./settings.ts";
import { readServerTls, readTlsAuths, type TlsAuths } from "./tls.ts";
import { readNsdZoneList } from "./zone-list.ts";

interface Section {
  readonly at: Place;
  readonly name: string;
  readonly attributes: Attribute[];
}

const SECTIONS = /^(?:server|key|pattern|zone|tls-auth|remote-control|dnstap|verify|xdp)$/;
/** Where Debian and the manual have the zones. */
const ZONES_FOLDER = "/etc/nsd";

export function importNsd(file: string, read: ReadText): Imported {
  return buildImport(file, (draft) =>
    fillDraft(draft, groupIntoSections(parseAttributes(file, read, 0, { file, line: 0 })), read),
  );
}

/**
 * The groups are: white space or a comment, a quoted string, a word. A `#` inside a word is part of
 * it, and `'` is an ordinary character.
 */
const TOKENS = /(\s+|#[^\n]*)|"([^"\n]*)"|([^\s"]+)/y;

/** Parses a file into `key: values` attributes, and inserts those of included files. */
function parseAttributes(file: string, read: ReadText, depth: number, from: Place): Attribute[] {
  const text = readIncluded(file, read, depth, from);
  const attributes: { at: Place; key: string; values: string[] }[] = [];
  const pattern = new RegExp(TOKENS);
  let line = 1;

  for (let offset = 0; offset < text.length; offset = pattern.lastIndex) {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    if (match === null) throw new ImportError({ file, line }, "a quote is not closed");
    const [whole, , quoted, word] = match;
    const value = quoted ?? word;
    // An unquoted word that ends in a colon begins an attribute. Any other word is a value of the
    // last one.
    if (word !== undefined && /^[a-z][a-z0-9_-]*:$/i.test(word)) {
      attributes.push({ at: { file, line }, key: word.slice(0, -1).toLowerCase(), values: [] });
    } else if (value !== undefined) {
      const last = attributes.at(-1);
      if (last === undefined)
        throw new ImportError({ file, line }, `${value} has no key before it`);
      last.values.push(value);
    }
    line += whole.split("\n").length - 1;
  }

  return attributes.flatMap((attribute) => {
    if (attribute.key !== "include") return [attribute];
    const pattern = (attribute.values[0] ?? "").replace(/^~(?=\/)/, homedir());
    return listIncludedFiles(pattern, folderOf(file)).flatMap((includedFile) =>
      parseAttributes(includedFile, read, depth + 1, attribute.at),
    );
  });
}

function groupIntoSections(attributes: readonly Attribute[]): readonly Section[] {
  const sections: Section[] = [];
  for (const attribute of attributes) {
    const { at, key, values } = attribute;
    if (values.length === 0 && SECTIONS.test(key)) sections.push({ at, name: key, attributes: [] });
    else if (sections.length > 0) sections.at(-1)!.attributes.push(attribute);
    else throw new ImportError(at, `${key} is outside any section`);
  }
  return sections;
}

const readLastValue = (section: readonly Attribute[], key: string): string =>
  section.findLast((attribute) => attribute.key === key)?.values[0] ?? "";

function fillDraft(draft: Draft, sections: readonly Section[], read: ReadText): void {
  const listSections = (name: string) => sections.filter((section) => section.name === name);
  const server = listSections("server").flatMap((section) => section.attributes);
  fillServer(draft, server);
  fillSettings(draft, server);

  for (const { at, attributes } of listSections("key")) {
    const [name, algorithm, secret] = ["name", "algorithm", "secret"].map((key) =>
      readLastValue(attributes, key),
    );
    // `sha256` is short for `hmac-sha256`, which is also the default.
    const hash = algorithm!.replace(/^hmac-/i, "") || "sha256";
    addKey(draft, at, { name: name!, algorithm: `hmac-${hash}`, secret: secret! });
  }

  for (const section of sections) {
    if (["server", "key", "pattern", "zone", "tls-auth"].includes(section.name)) continue;
    if (section.attributes.length === 0) continue;
    noteUnmapped(draft, section.at, `the section ${section.name}`);
  }

  const patterns = new Map(
    listSections("pattern").map((section) => [
      readLastValue(section.attributes, "name"),
      section.attributes,
    ]),
  );
  const folder = readLastValue(server, "zonesdir") || ZONES_FOLDER;
  const authSections = listSections("tls-auth").map(({ attributes }) => attributes);
  const auths = readTlsAuths(authSections, server, folder);
  const needsCertificate = readLastValue(server, "tls-auth-xfr-only") === "yes";

  const resolveAttributes = (attributes: readonly Attribute[]): readonly Attribute[] => {
    const expanded = expandPatterns(draft, attributes, patterns, 0);
    // With `tls-auth-xfr-only`, NSD ignores a `provide-xfr` that names no `tls-auth`. Its values
    // are the address, the key (or NOKEY or BLOCKED), and then the `tls-auth`.
    const isIgnored = ({ key, values }: Attribute): boolean =>
      needsCertificate && key === "provide-xfr" && values.length < 3 && values[1] !== "BLOCKED";
    for (const { at } of expanded.filter(isIgnored))
      note(draft, at, "provide-xfr is left out: with tls-auth-xfr-only it needs a tls-auth");
    return expanded.filter((attribute) => !isIgnored(attribute));
  };

  const resolvedPatterns = new Map(
    [...patterns].map(([name, attributes]) => [name, resolveAttributes(attributes)]),
  );
  // A zone added with nsd-control needs a pattern, so without patterns there are none.
  const added = patterns.size === 0 ? [] : readNsdZoneList(draft, server, folder, read);
  for (const zone of [...added, ...listSections("zone")]) {
    addZone(draft, zone, resolveAttributes(zone.attributes), {
      folder,
      patterns: resolvedPatterns,
      auths,
    });
  }
}

/** Returns the ports on which NSD does not speak plain DNS, each with its protocol. */
function findSpecialPorts(server: readonly Attribute[]): ReadonlyMap<string, string> {
  const ports = new Map<string, string>();
  for (const { key, values } of server) {
    if (key === "proxy-protocol-port") ports.set(values[0] ?? "", "PROXY");
  }
  // Without a key, NSD has no TLS service.
  if (readLastValue(server, "tls-service-key") === "") return ports;
  ports.set(readLastValue(server, "tls-port") || "853", "TLS");
  return ports.set(readLastValue(server, "tls-auth-port"), "TLS");
}

/** Attributes of `server` that are handled, and so get no "not mapped" note. */
const SERVER_KEYS: ReadonlySet<string> = new Set([
  "port",
  "zonesdir",
  "zonelistfile",
  "do-ip4",
  "do-ip6",
  "ip4-only",
  "ip6-only",
  "tls-cert-bundle",
  "tls-auth-xfr-only",
]);
const TLS_KEYS = /^tls-(?:service-(?:key|pem)|(?:auth-)?port)$/;
const INTERFACE_KEYS: ReadonlySet<string> = new Set(["ip-address", "interface"]);

interface Listener {
  readonly at: Place;
  readonly host: string;
  readonly port: string;
}

function fillServer(draft: Draft, server: readonly Attribute[]): void {
  const port = readLastValue(server, "port") || "53";
  const specialPorts = findSpecialPorts(server);
  const tlsListeners: Listener[] = [];
  for (const attribute of server) {
    const { at, key, values } = attribute;
    const isMapped = SERVER_KEYS.has(key) || SETTING_KEYS.has(key) || TLS_KEYS.test(key);
    if (INTERFACE_KEYS.has(key)) addInterface(draft, attribute, port, specialPorts, tlsListeners);
    else if (!isMapped) noteUnmapped(draft, at, `server: ${key}`, `${key} ${values[0]}`);
  }

  addTlsListeners(draft, server, tlsListeners);
  if (!server.some(({ key }) => INTERFACE_KEYS.has(key))) addDefaultListener(draft, server, port);
}

const printListener = (host: string, port: string): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** Converts one `ip-address`. One with a TLS port is only collected in `tlsListeners`. */
function addInterface(
  draft: Draft,
  { at, values }: Attribute,
  defaultPort: string,
  specialPorts: ReadonlyMap<string, string>,
  tlsListeners: Listener[],
): void {
  const [host = "", port = defaultPort] = (values[0] ?? "").split("@");
  const isAddress = /^[\d.]+$|:/.test(host);
  const protocol = specialPorts.get(port);

  if (protocol === "TLS" && isAddress) {
    tlsListeners.push({ at, host, port });
  } else if (protocol !== undefined) {
    note(draft, at, `${host} port ${port} is left out: add ${protocol} by hand`);
  } else if (isAddress) {
    draft.listen.push(printListener(host, port));
  } else {
    note(draft, at, `${host}: interface names are not mapped: write the address`);
  }
  if (values.length > 1) note(draft, at, `${values.slice(1).join(" ")} is not mapped`);
}

function addTlsListeners(
  draft: Draft,
  server: readonly Attribute[],
  listeners: readonly Listener[],
): void {
  const files = readServerTls(server, readLastValue(server, "zonesdir") || ZONES_FOLDER);
  for (const { at, host, port } of listeners) {
    if (files === null || !addTlsListener(draft, printListener(host, port), files))
      note(draft, at, `${host} port ${port} is left out: add TLS by hand`);
  }
}

/** Without any interface, NSD listens on all addresses of the enabled families. */
function addDefaultListener(draft: Draft, server: readonly Attribute[], port: string): void {
  const hasV4 =
    readLastValue(server, "do-ip4") !== "no" && readLastValue(server, "ip6-only") !== "yes";
  const hasV6 =
    readLastValue(server, "do-ip6") !== "no" && readLastValue(server, "ip4-only") !== "yes";
  if (hasV4 && hasV6) draft.listen.push(`*:${port}`);
  else if (hasV4) draft.listen.push(`0.0.0.0:${port}`);
  else if (hasV6) draft.listen.push(`[::]:${port}`);
}

/** Replaces each `include-pattern` by the attributes of that pattern. */
function expandPatterns(
  draft: Draft,
  attributes: readonly Attribute[],
  patterns: ReadonlyMap<string, readonly Attribute[]>,
  depth: number,
): readonly Attribute[] {
  return attributes.flatMap((attribute) => {
    if (attribute.key !== "include-pattern") return [attribute];
    const pattern = patterns.get(attribute.values[0] ?? "");
    if (pattern === undefined || depth > INCLUDE_DEPTH_MAX) {
      throw new ImportError(attribute.at, `pattern ${attribute.values[0]} does not exist`);
    }
    const included = pattern.filter(({ key }) => key !== "name");
    return expandPatterns(draft, included, patterns, depth + 1);
  });
}

/** The settings that zones refer to. The patterns are already expanded. */
interface ZoneContext {
  /** `zonesdir`, where relative paths begin. */
  readonly folder: string;
  /** The `tls-auth` sections, by name. */
  readonly auths: TlsAuths;
  readonly patterns: ReadonlyMap<string, readonly Attribute[]>;
}

function addZone(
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

  const clients = convertQueryList(draft, apex, attributes);
  if (clients === null) {
    noteZoneLeftOut(draft, at, apex, UNCONVERTED_QUERIES);
    return;
  }

  for (const attribute of attributes) {
    if (ZONE_KEYS.has(attribute.key)) continue;
    noteUnmapped(
      draft,
      attribute.at,
      `zone ${apex}: ${attribute.key}`,
      `${attribute.key} ${attribute.values[0]}`,
    );
  }

  const { primaries = [], ...lists } = convertTransferSettings(draft, apex, attributes, auths);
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

/**
 * Converts `allow-query`. Without it, every client may query. Returns null if it has a BLOCKED
 * rule, or none that can be converted.
 */
function convertQueryList(
  draft: Draft,
  what: string,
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

  const allowQuery = convertAccessList(draft, what, rules);
  return allowQuery.length === 0 ? null : { allowQuery };
}

/** The primaries, secondaries and senders of NOTIFY of a zone, or of the zones of a pattern. */
function convertTransferSettings(
  draft: Draft,
  what: string,
  attributes: readonly Attribute[],
  auths: TlsAuths,
) {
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
    allowTransfer: convertAccessList(draft, what, listAttributes("provide-xfr"), auths),
    allowNotify: convertAccessList(draft, what, listAttributes("allow-notify")),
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
    note(draft, role.at, `zone ${apex}: catalog ${role.values[0]} is not mapped`);
    return {};
  }

  const memberPattern = readLastValue(attributes, "catalog-member-pattern");
  const members = new Map<string, DraftMembers>();
  for (const [name, patternAttributes] of patterns) {
    if (!patternAttributes.some(({ key }) => key === "request-xfr")) continue;
    const clients = convertQueryList(draft, `pattern ${name}`, patternAttributes);
    if (clients === null) {
      const text = `pattern ${name} is left out: ${UNCONVERTED_QUERIES}`;
      note(draft, role.at, `zone ${apex}: ${text}`, lostMembers(apex));
      continue;
    }
    const { primaries, ...lists } = convertTransferSettings(
      draft,
      `pattern ${name}`,
      patternAttributes,
      auths,
    );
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
  draft: Draft,
  apex: string,
  attributes: readonly Attribute[],
  auths: TlsAuths = new Map(),
): readonly (string | DraftAccess)[] {
  const blocked = attributes.find((attribute) => attribute.values[1] === "BLOCKED");
  if (blocked !== undefined) {
    note(
      draft,
      blocked.at,
      `zone ${apex}: every ${blocked.key} is left out, because one is BLOCKED, and access lists of Azimuth have no exceptions`,
    );
    return [];
  }

  return attributes.flatMap(({ at, key: what, values }) => {
    const [spec = "", key, tls] = values;
    if (key === undefined) {
      note(draft, at, `zone ${apex}: ${what} ${spec} is left out: it has neither a key nor NOKEY`);
      return [];
    }

    const certificateName = tls === undefined ? undefined : auths.get(tls)?.hostname;
    if (tls !== undefined && certificateName === undefined) {
      note(draft, at, `zone ${apex}: ${what} ${spec} is left out: its tls-auth is not usable`);
      return [];
    }

    // NSD also allows a mask (`&`), a port (`@`) and a range (`-`), which we cannot express.
    if (/[&@]|-(?=[\d:])/.test(spec)) {
      note(
        draft,
        at,
        `zone ${apex}: ${what} ${spec} is left out: it is neither an address nor a network`,
      );
      return [];
    }

    const prefix = spec.replace(/^::0\//, "::/");
    const row = buildAccessRule(draft, at, { prefix, key: key === "NOKEY" ? null : key });
    if (row === null || certificateName === undefined) return row ?? [];

    noteMissingClientCa(draft, at);
    return requireCertificate(row, certificateName);
  });
}
