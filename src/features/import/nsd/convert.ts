// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import nsd`: converts an nsd.conf to azimuth.yaml (nsd.conf(5) of NSD 4).
 *
 * The text is a sequence of attributes, independent of line breaks, and a section begins with its
 * name. As in NSD, patterns are inserted where a zone includes them: lists are appended, and for
 * single values the last one applies.
 */
import { homedir } from "node:os";
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  accessRow,
  addKey,
  type Draft,
  type DraftAccess,
  type DraftMembers,
  type DraftZone,
  folderOf,
  ImportError,
  type Imported,
  INCLUDE_DEPTH_MAX,
  imported,
  includedFiles,
  leaveZone,
  lostMembers,
  note,
  type Place,
  putZone,
  type ReadText,
  readIncluded,
  remoteId,
  requireCertificate,
  sourceFor,
  wireName,
  zoneRules,
} from "../draft.ts";
import { coversEverybody } from "../everybody.ts";
import { noteUnmapped } from "../harmless.ts";
import { addTlsListener, noteMissingClientCa } from "../tls.ts";
import { type Attribute, fillSettings, SETTING_KEYS } from "./settings.ts";
import { readServerTls, readTlsAuths, type TlsAuths } from "./tls.ts";
import { listedZones } from "./zone-list.ts";

interface Section {
  readonly at: Place;
  readonly name: string;
  readonly attributes: Attribute[];
}

const SECTIONS = /^(?:server|key|pattern|zone|tls-auth|remote-control|dnstap|verify|xdp)$/;
/** Where Debian and the manual have the zones. */
const ZONES_FOLDER = "/etc/nsd";

export function importNsd(file: string, read: ReadText): Imported {
  return imported(file, (draft) =>
    fill(draft, sectionsOf(attributesOf(file, read, 0, { file, line: 0 })), read),
  );
}

/** A `#` inside a word is part of it, and `'` is a character like any other. */
const TOKENS = /(\s+|#[^\n]*)|"([^"\n]*)"|([^\s"]+)/y;

function attributesOf(file: string, read: ReadText, depth: number, from: Place): Attribute[] {
  const text = readIncluded(file, read, depth, from);
  const out: { at: Place; key: string; values: string[] }[] = [];
  const pattern = new RegExp(TOKENS);
  let line = 1;
  for (let at = 0; at < text.length; at = pattern.lastIndex) {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match === null) throw new ImportError({ file, line }, "a quote is not closed");
    const [whole, , quoted, word] = match;
    const value = quoted ?? word;
    if (word !== undefined && /^[a-z][a-z0-9_-]*:$/i.test(word)) {
      out.push({ at: { file, line }, key: word.slice(0, -1).toLowerCase(), values: [] });
    } else if (value !== undefined) {
      const last = out.at(-1);
      if (last === undefined)
        throw new ImportError({ file, line }, `${value} has no key before it`);
      last.values.push(value);
    }
    line += whole.split("\n").length - 1;
  }
  return out.flatMap((attribute) => {
    if (attribute.key !== "include") return [attribute];
    const pattern = (attribute.values[0] ?? "").replace(/^~(?=\/)/, homedir());
    return includedFiles(pattern, folderOf(file)).flatMap((one) =>
      attributesOf(one, read, depth + 1, attribute.at),
    );
  });
}

function sectionsOf(attributes: readonly Attribute[]): readonly Section[] {
  const sections: Section[] = [];
  for (const attribute of attributes) {
    const { at, key, values } = attribute;
    if (values.length === 0 && SECTIONS.test(key)) sections.push({ at, name: key, attributes: [] });
    else if (sections.length > 0) sections.at(-1)!.attributes.push(attribute);
    else throw new ImportError(at, `${key} is outside any section`);
  }
  return sections;
}

const oneOf = (section: readonly Attribute[], key: string): string =>
  section.findLast((one) => one.key === key)?.values[0] ?? "";

function fill(draft: Draft, sections: readonly Section[], read: ReadText): void {
  const named = (name: string) => sections.filter((one) => one.name === name);
  const server = named("server").flatMap((one) => one.attributes);
  fillServer(draft, server);
  fillSettings(draft, server);
  for (const { at, attributes } of named("key")) {
    const [name, algorithm, secret] = ["name", "algorithm", "secret"].map((key) =>
      oneOf(attributes, key),
    );
    // `sha256` is short for `hmac-sha256`, and what holds without a word.
    const hash = algorithm!.replace(/^hmac-/i, "") || "sha256";
    addKey(draft, at, { name: name!, algorithm: `hmac-${hash}`, secret: secret! });
  }
  for (const one of sections) {
    if (["server", "key", "pattern", "zone", "tls-auth"].includes(one.name)) continue;
    if (one.attributes.length === 0) continue;
    noteUnmapped(draft, one.at, `the section ${one.name}`);
  }
  const patterns = new Map(
    named("pattern").map((one) => [oneOf(one.attributes, "name"), one.attributes]),
  );
  const folder = oneOf(server, "zonesdir") || ZONES_FOLDER;
  const authSections = named("tls-auth").map(({ attributes }) => attributes);
  const auths = readTlsAuths(authSections, server, folder);
  const needsCertificate = oneOf(server, "tls-auth-xfr-only") === "yes";
  const whole = (attributes: readonly Attribute[]): readonly Attribute[] => {
    const expanded = expand(draft, attributes, patterns, 0);
    // NSD ignores such a rule then.
    const isVoid = ({ key, values }: Attribute): boolean =>
      needsCertificate && key === "provide-xfr" && values.length < 3 && values[1] !== "BLOCKED";
    for (const { at } of expanded.filter(isVoid))
      note(draft, at, "provide-xfr is left out: with tls-auth-xfr-only it needs a tls-auth");
    return expanded.filter((attribute) => !isVoid(attribute));
  };
  const all = new Map([...patterns].map(([name, attributes]) => [name, whole(attributes)]));
  // An added zone needs a pattern.
  const added = patterns.size === 0 ? [] : listedZones(draft, server, folder, read);
  for (const zone of [...added, ...named("zone")]) {
    addZone(draft, zone, whole(zone.attributes), { folder, patterns: all, auths });
  }
}

/** Ports on which NSD speaks something else than plain DNS, with what that is. */
function otherPorts(server: readonly Attribute[]): ReadonlyMap<string, string> {
  const ports = new Map<string, string>();
  for (const { key, values } of server) {
    if (key === "proxy-protocol-port") ports.set(values[0] ?? "", "PROXY");
  }
  if (oneOf(server, "tls-service-key") === "") return ports;
  ports.set(oneOf(server, "tls-port") || "853", "TLS");
  return ports.set(oneOf(server, "tls-auth-port"), "TLS");
}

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
const INTERFACES: ReadonlySet<string> = new Set(["ip-address", "interface"]);

function fillServer(draft: Draft, server: readonly Attribute[]): void {
  const port = oneOf(server, "port") || "53";
  const others = otherPorts(server);
  const secure: { at: Place; host: string; port: string }[] = [];
  for (const { at, key, values } of server) {
    if (INTERFACES.has(key)) {
      const [host = "", own = port] = (values[0] ?? "").split("@");
      const isAddress = /^[\d.]+$|:/.test(host);
      const other = others.get(own);
      if (other === "TLS" && isAddress) secure.push({ at, host, port: own });
      else if (other !== undefined) {
        note(draft, at, `${host} port ${own} is left out: add ${other} by hand`);
      } else if (isAddress)
        draft.listen.push(host.includes(":") ? `[${host}]:${own}` : `${host}:${own}`);
      else note(draft, at, `${host}: interface names are not mapped: write the address`);
      if (values.length > 1) note(draft, at, `${values.slice(1).join(" ")} is not mapped`);
    } else if (!SERVER_KEYS.has(key) && !SETTING_KEYS.has(key) && !TLS_KEYS.test(key)) {
      noteUnmapped(draft, at, `server: ${key}`, `${key} ${values[0]}`);
    }
  }

  const files = readServerTls(server, oneOf(server, "zonesdir") || ZONES_FOLDER);
  for (const { at, host, port: own } of secure) {
    const address = host.includes(":") ? `[${host}]:${own}` : `${host}:${own}`;
    if (files === null || !addTlsListener(draft, address, files))
      note(draft, at, `${host} port ${own} is left out: add TLS by hand`);
  }

  if (server.some(({ key }) => INTERFACES.has(key))) return;
  const four = oneOf(server, "do-ip4") !== "no" && oneOf(server, "ip6-only") !== "yes";
  const six = oneOf(server, "do-ip6") !== "no" && oneOf(server, "ip4-only") !== "yes";
  if (four && six) draft.listen.push(`*:${port}`);
  else if (four) draft.listen.push(`0.0.0.0:${port}`);
  else if (six) draft.listen.push(`[::]:${port}`);
}

/** The attributes of a zone with those of the patterns that it names. */
function expand(
  draft: Draft,
  attributes: readonly Attribute[],
  patterns: ReadonlyMap<string, readonly Attribute[]>,
  depth: number,
): readonly Attribute[] {
  return attributes.flatMap((one) => {
    if (one.key !== "include-pattern") return [one];
    const found = patterns.get(one.values[0] ?? "");
    if (found === undefined || depth > INCLUDE_DEPTH_MAX) {
      throw new ImportError(one.at, `pattern ${one.values[0]} does not exist`);
    }
    const inner = found.filter(({ key }) => key !== "name");
    return expand(draft, inner, patterns, depth + 1);
  });
}

/** What zones are looked up in: patterns with all that they include. */
interface Surroundings {
  readonly folder: string;
  readonly auths: TlsAuths;
  readonly patterns: ReadonlyMap<string, readonly Attribute[]>;
}

function addZone(
  draft: Draft,
  { at }: Pick<Section, "at">,
  attributes: readonly Attribute[],
  { folder, patterns, auths }: Surroundings,
): void {
  const apex = wireName(oneOf(attributes, "name"));
  if (nameFromText(apex) === null) {
    leaveZone(draft, at, JSON.stringify(apex), "it is not a domain name");
    return;
  }
  const clients = convertQueryList(draft, apex, attributes);
  if (clients === null) {
    leaveZone(draft, at, apex, UNCONVERTED_QUERIES);
    return;
  }
  for (const one of attributes) {
    if (ZONE_KEYS.has(one.key)) continue;
    noteUnmapped(draft, one.at, `zone ${apex}: ${one.key}`, `${one.key} ${one.values[0]}`);
  }
  const { primaries = [], ...lists } = settingsOf(draft, apex, attributes, auths);
  const rules = { ...clients, ...zoneRules(lists) };
  const catalog = catalogOf(draft, apex, attributes, { patterns, auths });
  const file = oneOf(attributes, "zonefile");
  if (attributes.some(({ key }) => key === "request-xfr")) {
    if (primaries.length > 0) putZone(draft, at, apex, { primaries, ...rules, ...catalog });
    else leaveZone(draft, at, apex, "none of its primaries could be converted");
  } else if (file === "") leaveZone(draft, at, apex, "it has no zonefile");
  else {
    const path = resolve(folder, fileName(file, oneOf(attributes, "name")));
    putZone(draft, at, apex, { file: path, ...rules, ...catalog });
  }
}

const UNCONVERTED_QUERIES = "allow-query restricts queries in a way that allowQuery cannot";

/** Without `allow-query` everybody may ask; with it, those whom it lists. Null if none of its rules can be converted. */
function convertQueryList(
  draft: Draft,
  what: string,
  attributes: readonly Attribute[],
): Pick<DraftZone, "allowQuery"> | null {
  const rules = attributes.filter(({ key }) => key === "allow-query");
  if (rules.some(({ values }) => values[1] === "BLOCKED")) return null;

  const open = rules.flatMap(({ values: [spec = "", key] }) => (key === "NOKEY" ? spec : []));
  if (rules.length === 0 || coversEverybody(open)) return {};

  const allowQuery = accessOf(draft, what, rules);
  return allowQuery.length === 0 ? null : { allowQuery };
}

/** The primaries, secondaries and senders of NOTIFY of a zone, or of the zones of a pattern. */
function settingsOf(draft: Draft, what: string, attributes: readonly Attribute[], auths: TlsAuths) {
  const all = (key: string) => attributes.filter((one) => one.key === key);
  const sources = all("outgoing-interface");
  return {
    primaries: all("request-xfr").flatMap((one) => serverOf(draft, one, sources, auths) ?? []),
    notify: all("notify").flatMap((one) => serverOf(draft, one, sources, auths) ?? []),
    allowTransfer: accessOf(draft, what, all("provide-xfr"), auths),
    allowNotify: accessOf(draft, what, all("allow-notify")),
  };
}

/**
 * `catalog: consumer`: the members' pattern is the template of all, and each other pattern that has
 * primaries that of a group of its name. Nothing of the catalog's own row holds for them.
 */
function catalogOf(
  draft: Draft,
  apex: string,
  attributes: readonly Attribute[],
  { patterns, auths }: Omit<Surroundings, "folder">,
): Pick<DraftZone, "catalog"> {
  const role = attributes.findLast(({ key }) => key === "catalog");
  if (role === undefined) return {};
  if (role.values[0] !== "consumer") {
    note(draft, role.at, `zone ${apex}: catalog ${role.values[0]} is not mapped`);
    return {};
  }
  const own = oneOf(attributes, "catalog-member-pattern");
  const members = new Map<string, DraftMembers>();
  for (const [name, rows] of patterns) {
    if (!rows.some(({ key }) => key === "request-xfr")) continue;
    const clients = convertQueryList(draft, `pattern ${name}`, rows);
    if (clients === null) {
      const text = `pattern ${name} is left out: ${UNCONVERTED_QUERIES}`;
      note(draft, role.at, `zone ${apex}: ${text}`, lostMembers(apex));
      continue;
    }
    const { primaries, ...lists } = settingsOf(draft, `pattern ${name}`, rows, auths);
    if (primaries.length > 0) members.set(name, { primaries, ...clients, ...lists });
  }
  const common = members.get(own);
  if (common === undefined) {
    const text = `zone ${apex}: its catalog is not mapped: no pattern of its members has primaries`;
    note(draft, role.at, text, lostMembers(apex));
    return {};
  }
  members.delete(own);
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

/** `%s` is the zone as it is written, %1 to %3 its first characters, %z %y %x its last labels; `.` for what is not. */
function fileName(pattern: string, apex: string): string {
  const labels = wireName(apex).split(".").reverse();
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

/** `[AXFR|UDP] address[@port] key [tls-auth]`. */
function serverOf(
  draft: Draft,
  { at, values }: Attribute,
  sources: readonly Attribute[],
  auths: TlsAuths,
): string | null {
  const words = /^(?:AXFR|UDP)$/i.test(values[0] ?? "") ? values.slice(1) : values;
  const [spec = "", key = "NOKEY", auth] = words;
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
  const written = sources.map((one) => one.values[0] ?? "");
  const source = sourceFor(draft, sources[0]?.at ?? at, host, written);
  return remoteId(draft, at, {
    host,
    port: Number(port),
    key: key === "NOKEY" ? null : key,
    source,
    tls,
  });
}

/** A list with BLOCKED gives nothing: an access list here cannot express exceptions. */
function accessOf(
  draft: Draft,
  apex: string,
  attributes: readonly Attribute[],
  auths: TlsAuths = new Map(),
): readonly (string | DraftAccess)[] {
  const blocked = attributes.find((one) => one.values[1] === "BLOCKED");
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
    const name = tls === undefined ? undefined : auths.get(tls)?.hostname;
    if (tls !== undefined && name === undefined) {
      note(draft, at, `zone ${apex}: ${what} ${spec} is left out: its tls-auth is not usable`);
      return [];
    }
    if (/[&@]|-(?=[\d:])/.test(spec)) {
      note(
        draft,
        at,
        `zone ${apex}: ${what} ${spec} is left out: it is neither an address nor a network`,
      );
      return [];
    }
    const prefix = spec.replace(/^::0\//, "::/");
    const row = accessRow(draft, at, { prefix, key: key === "NOKEY" ? null : key });
    if (row === null || name === undefined) return row ?? [];

    noteMissingClientCa(draft, at);
    return requireCertificate(row, name);
  });
}
