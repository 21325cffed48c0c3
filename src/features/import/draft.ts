// SPDX-License-Identifier: Apache-2.0
/**
 * The draft: the Azimuth configuration that an importer builds up from the configuration of another
 * server, together with notes for the operator on what was not converted. This file has its types,
 * the functions that add keys, servers, zones and notes to it, its output as YAML, and helpers for
 * included files.
 *
 * A draft never allows more than the original: an access rule without an equivalent is left out
 * with a note, so no client has more rights after a migration than before.
 *
 * Invariants
 *   I1  References lead only to keys and servers in the draft: otherwise `findDraftKeyId` returns null.
 *   I2  No note contains a secret.
 */

import { globSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Document, isPair, isScalar, visit, type YAMLMap, type YAMLSeq } from "yaml";
import { parseTsigAlgorithm } from "../../dns/protocol/tsig-record.ts";
import { parseAddress, parsePrefix } from "../../steering/geo/prefix.ts";
import { LIST_MAX } from "../../steering/resource/schema/schema-transfer.ts";
import { parseServer } from "../../steering/resource/server-address.ts";
import { type Sections, STEERING_SECTIONS } from "../../steering/translate/ids.ts";
import { buildKeyRights, type ZoneRule } from "./rights.ts";

/** A message for the operator about something that was not converted exactly. */
export interface ImportNote {
  readonly file: string;
  /** 0 for the file as a whole. */
  readonly line: number;
  readonly text: string;
  /** Absent for a setting whose difference clients or other servers may notice. */
  readonly effect?: Effect;
  /** Set if possibly nothing differs. `--strict` does not fail for such a note. */
  readonly isUncertain?: boolean;
}

/** A zone, or a name in it. Both are in lower case, without the final dot. */
export interface Subject {
  readonly zone: string;
  readonly name?: string;
}

/**
 * What a note means for clients. `approximated`: some get other answers. `lost`: the subject is not
 * served. `waiting`: it will be served once it has its DNSSEC keys. `none`: no answer changes.
 */
export type Effect =
  | (Subject & { readonly kind: "approximated" | "lost" | "waiting" })
  | { readonly kind: "none" };

/** An additional file that the new configuration needs. */
export interface ImportedFile {
  /** Absolute. */
  readonly path: string;
  readonly text: string;
}

export interface Imported {
  /** An azimuth.yaml; null if the source could not be read. */
  readonly yaml: string | null;
  readonly files?: readonly ImportedFile[];
  /** The apexes of the converted zones. */
  readonly zones?: readonly string[];
  readonly notes: readonly ImportNote[];
}

/** Returns the text of a file, or the reason why it cannot be read. */
export type ReadText = (file: string) => { readonly text: string } | { readonly error: string };

/** A position in the other server's files. Line 0 means the file as a whole. */
export interface Place {
  readonly file: string;
  readonly line: number;
}

/**
 * An access rule with conditions, all of which must hold. A rule without any is a string: "any", an
 * address or a network.
 */
export interface DraftAccess {
  readonly prefix?: string;
  readonly key?: string;
  /** The rule applies only to requests over TLS. */
  readonly tls?: true;
  /** Only in `allowTransfer`. */
  readonly certificate?: string;
}

/** `tls` of a remote. Paths are absolute. */
export interface RemoteTls {
  readonly hostname: string;
  readonly ca?: string | undefined;
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
}

/**
 * An entry of `zones` in azimuth.yaml. `primaries` and `notify` hold ids of remotes, and `dnssec`
 * the id of a signing policy.
 */
export interface DraftZone {
  readonly file?: string;
  readonly dnssec?: string;
  readonly primaries?: readonly string[];
  readonly forward?: readonly string[];
  readonly allowForward?: readonly (string | DraftAccess)[];
  readonly notify?: readonly string[];
  /** Whether the servers of the NS records get NOTIFY. An object means yes, with options. */
  readonly notifyNs?: boolean | object;
  readonly catalogGroups?: readonly string[];
  /** Missing if everybody may query the zone. */
  readonly allowQuery?: readonly (string | DraftAccess)[];
  readonly allowTransfer?: readonly (string | DraftAccess)[];
  readonly allowNotify?: readonly (string | DraftAccess)[];
  readonly allowUpdate?: readonly (string | DraftAccess)[];
  readonly allowUpdateForwarding?: readonly (string | DraftAccess)[];
  readonly zonemd?: "off" | "verify" | "generate" | "both";
  /**
   * Set for a catalog zone that is consumed: the settings of its members, and those for each group.
   */
  readonly catalog?: {
    readonly members: DraftMembers;
    readonly groups?: Readonly<Record<string, DraftMembers>>;
  };
  /** Policies by owner. */
  readonly steer?: Readonly<Record<string, string | object>>;
}

/**
 * The settings of a catalog's member zones. A setting given here is not inherited from the catalog
 * zone.
 */
export type DraftMembers = Pick<
  DraftZone,
  | "primaries"
  | "notify"
  | "notifyNs"
  | "allowQuery"
  | "allowTransfer"
  | "allowNotify"
  | "allowUpdateForwarding"
  | "zonemd"
  | "dnssec"
>;

interface DraftKey {
  /** The key's name in DNS messages. Absent if it equals the id. */
  readonly name?: string;
  readonly algorithm: string;
  readonly secret: string;
}

interface DraftRemote {
  readonly addresses: readonly string[];
  readonly key?: string;
  readonly source?: string;
  readonly tls?: RemoteTls;
}

export interface Draft {
  readonly listen: string[];
  /** The options of the section `node` other than `listen`. */
  readonly node: Map<string, unknown>;
  /** The entries of each steering section, by id. */
  readonly steering: Sections;
  readonly files: ImportedFile[];
  /** The absolute path of the folder for zone files that had to be changed. */
  readonly zonesFolder: string;
  /** The signing policies, by id. */
  readonly signing: Map<string, object>;
  /** The TSIG keys, by their lower-case name. */
  readonly keys: Map<string, { readonly id: string; readonly fields: DraftKey }>;
  /**
   * The remote servers, keyed by their addresses and settings, so that equal ones are written once.
   */
  readonly remotes: Map<string, { readonly id: string; readonly fields: DraftRemote }>;
  readonly zones: Map<string, DraftZone>;
  /**
   * The update rules, by zone and key id. A key in `allowUpdate` without an entry may change
   * everything.
   */
  readonly updateRules: Map<string, ReadonlyMap<string, readonly ZoneRule[]>>;
  /** Catalogs that are produced, by apex. */
  readonly catalogs: Map<string, object>;
  readonly notes: ImportNote[];
  /** Keys of `notes`, so that a setting that zones share gets one note. */
  readonly noteKeys: Set<string>;
  /** Called with a description of each step as it begins. */
  readonly progress?: ((step: string) => void) | undefined;
}

/** A fault in the source configuration that ends the import. */
export class ImportError extends Error {
  readonly at: Place;
  constructor(at: Place, message: string) {
    super(message);
    this.at = at;
  }
}

/**
 * Runs an importer's `fill` on a new draft, and returns the result. If it throws an ImportError,
 * that becomes a note and there is no YAML.
 */
export function buildImport(
  file: string,
  fill: (draft: Draft) => void,
  zonesFolder?: string,
): Imported {
  const draft = createDraft(zonesFolder);
  try {
    fill(draft);
    if (draft.listen.length === 0) listenOnLoopback(draft, file);
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    note(draft, error.at, error.message);
    return { yaml: null, notes: draft.notes };
  }

  const { files, notes, zones } = draft;
  return { yaml: draftToYaml(draft, file), files, notes, zones: [...zones.keys()] };
}

/**
 * Without a listen address the server would use its default. Loopback is the choice that allows the
 * least.
 */
function listenOnLoopback(draft: Draft, file: string): void {
  const text =
    "no listen address could be converted, so only this machine gets answers: set node.listen";
  note(draft, { file, line: 0 }, text);
  draft.listen.push("127.0.0.1:53");
}

export function createDraft(zonesFolder = resolve("azimuth-zones")): Draft {
  return {
    listen: [],
    node: new Map(),
    steering: {
      pops: new Map(),
      probes: new Map(),
      pools: new Map(),
      maps: new Map(),
      policies: new Map(),
    },
    files: [],
    zonesFolder,
    signing: new Map(),
    keys: new Map(),
    remotes: new Map(),
    zones: new Map(),
    updateRules: new Map(),
    catalogs: new Map(),
    notes: [],
    noteKeys: new Set(),
  };
}

/** Adds a note to the draft, unless it already has the same one. */
export function note(draft: Draft, { file, line }: Place, text: string, effect?: Effect): void {
  const key = `${file}:${line}:${text}:${JSON.stringify(effect)}`;
  if (draft.noteKeys.has(key)) return;
  draft.noteKeys.add(key);
  draft.notes.push({ file, line, text, ...(effect && { effect }) });
}

/** Adds a note that asks the operator to check something that may make no difference. */
export function noteUncertain(draft: Draft, at: Place, text: string): void {
  // If `note` skips a duplicate, nothing appears at this index.
  const index = draft.notes.length;
  note(draft, at, text);

  const added = draft.notes[index];
  if (added !== undefined) draft.notes[index] = { ...added, isUncertain: true };
}

export function noteZoneLeftOut(draft: Draft, at: Place, zone: string, why: string): void {
  note(draft, at, `zone ${zone} is left out: ${why}`, { kind: "lost", zone });
}

/** The effect of a catalog that is served without its members. */
export const lostMembers = (zone: string): Effect => ({ kind: "lost", zone, name: "its members" });

/** A name that can serve as an id in azimuth.yaml. */
const PLAIN_ID = /^[a-z0-9][a-z0-9._-]{0,62}$/;

/**
 * Adds a TSIG key. A key with an unsupported algorithm or without a secret is left out, with a
 * note.
 */
export function addKey(
  draft: Draft,
  at: Place,
  key: { readonly name: string; readonly algorithm: string; readonly secret: string },
): void {
  const keyName = normalizeImportedName(key.name);
  const algorithm = parseTsigAlgorithm(key.algorithm);
  if (algorithm === null) {
    const algorithmName = normalizeImportedName(key.algorithm) || "its algorithm";
    note(draft, at, `key ${keyName} is left out: ${algorithmName} is not supported`);
    return;
  }
  if (key.secret === "") {
    note(draft, at, `key ${keyName} is left out: its secret is not in this file`);
    return;
  }

  const takenIds = new Set([...draft.keys.values()].map((existing) => existing.id));
  const canUseNameAsId = PLAIN_ID.test(keyName) && !takenIds.has(keyName);
  let number = draft.keys.size + 1;
  while (takenIds.has(`key-${number}`)) number += 1;
  const id = canUseNameAsId ? keyName : `key-${number}`;

  const nameField = canUseNameAsId ? {} : { name: keyName };
  draft.keys.set(keyName, { id, fields: { ...nameField, algorithm, secret: key.secret } });
}

/**
 * Returns the id of the key with this name, or null if the draft has none, so that no reference
 * dangles (I1).
 */
export function findDraftKeyId(draft: Draft, name: string): string | null {
  return draft.keys.get(normalizeImportedName(name))?.id ?? null;
}

/**
 * Adds a remote server with one address, unless an equal one exists, and returns its id. Returns
 * null, with a note, if it cannot be expressed.
 */
export function addRemoteAddress(
  draft: Draft,
  at: Place,
  server: {
    readonly host: string;
    readonly port: number;
    readonly key: string | null;
    readonly source?: string | undefined;
    readonly tls?: RemoteTls | undefined;
  },
): string | null {
  const { host, port, ...rest } = server;
  return addRemoteServer(draft, at, { name: null, addresses: [{ host, port }], ...rest });
}

/**
 * Chooses the local address for messages to `host`: the first of its family in `written`, whose
 * entries may have ports, as in `192.0.2.1@5300`. Returns undefined for "any address".
 */
export function chooseSourceAddress(
  draft: Draft,
  at: Place,
  host: string,
  written: readonly string[],
): string | undefined {
  const sameFamily = written.filter((entry) => entry.includes(":") === host.includes(":"));
  const [source = "*", port = "0"] = sameFamily[0]?.split("@") ?? [];
  if (port !== "0") note(draft, at, `the source port ${port} is not mapped: ports are random`);
  if (sameFamily.length > 1)
    note(draft, at, `only the first of the source addresses ${sameFamily.join(", ")} is used`);

  const address = parseAddress(source);
  if (address === null && source !== "*") note(draft, at, `the source ${source} is not an address`);
  // `*`, 0.0.0.0 and :: all mean any address.
  return address?.octets.some((octet) => octet !== 0) ? source : undefined;
}

/**
 * Adds a remote server, unless an equal one exists, and returns its id. It may have a name, and
 * several addresses that are tried in order. Returns null if no address is valid or its key is
 * missing.
 */
export function addRemoteServer(
  draft: Draft,
  at: Place,
  server: {
    readonly name: string | null;
    readonly addresses: readonly { readonly host: string; readonly port: number }[];
    readonly key: string | null;
    readonly source?: string | undefined;
    readonly tls?: RemoteTls | undefined;
  },
): string | null {
  const validAddresses = server.addresses.flatMap(({ host, port }) => {
    const address = parseServer(host, port);
    if (typeof address !== "string") return [addressText(address)];
    note(draft, at, `server ${host} is left out: ${address}`);
    return [];
  });
  const addresses = limitList(
    draft,
    at,
    `server ${server.name}: addresses`,
    validAddresses,
    LIST_MAX.addresses,
  );

  const key = server.key === null ? null : findDraftKeyId(draft, server.key);
  if (server.key !== null && key === null) {
    const name = server.name ?? server.addresses[0]!.host;
    note(draft, at, `server ${name} is left out: key ${server.key} does not exist`);
    return null;
  }
  if (addresses.length === 0) return null;

  const { source, tls } = server;
  const identity = `${addresses.join()} ${key} ${source} ${JSON.stringify(tls)}`;
  const existing = draft.remotes.get(identity);
  if (existing !== undefined) return existing.id;

  const id = chooseRemoteId(draft, server.name);
  const fields = { addresses, ...(key !== null && { key }), ...(tls && { tls }) };
  draft.remotes.set(identity, {
    id,
    fields: source === undefined ? fields : { ...fields, source },
  });
  return id;
}

/**
 * Removes duplicates and cuts the list to `maxLength`. That is safe, because a shorter list never
 * allows more.
 */
function limitList<T>(
  draft: Draft,
  at: Place,
  what: string,
  list: readonly T[],
  maxLength: number,
): readonly T[] {
  const unique = [...new Map(list.map((entry) => [JSON.stringify(entry), entry])).values()];
  if (unique.length > maxLength) {
    note(draft, at, `${what}: only the first ${maxLength} of ${unique.length} entries are kept`);
  }
  return unique.slice(0, maxLength);
}

const LIST_LIMITS = [
  ["primaries", LIST_MAX.primaries],
  ["notify", LIST_MAX.notify],
  ["allowQuery", LIST_MAX.access],
  ["allowTransfer", LIST_MAX.access],
  ["allowNotify", LIST_MAX.access],
  ["allowUpdate", LIST_MAX.access],
  ["allowUpdateForwarding", LIST_MAX.access],
  ["allowForward", LIST_MAX.access],
  ["forward", LIST_MAX.forward],
] as const;

/**
 * Azimuth's catalog members inherit these settings from `outer` (the catalog zone, or for a group
 * the general member settings). On the other servers they do not. So each one that only `outer` has
 * is reset to its default.
 */
function preventInheritance(members: DraftMembers, outer: DraftZone): DraftMembers {
  const resets = { allowQuery: ["any"], allowUpdateForwarding: [], zonemd: "off" } as const;
  const inherited = (Object.keys(resets) as (keyof typeof resets)[])
    .filter((key) => members[key] === undefined && outer[key] !== undefined)
    .map((key) => [key, resets[key]]);
  return { ...members, ...Object.fromEntries(inherited) };
}

/** Adds or replaces a zone. Its lists, and those of its members, are cut to the lengths that we allow. */
export function putZone(draft: Draft, at: Place, apex: string, zone: DraftZone): void {
  const limitLists = (row: DraftZone): DraftZone => {
    const lists = LIST_LIMITS.flatMap(([key, maxLength]) => {
      const list: readonly unknown[] | undefined = row[key];
      return list === undefined
        ? []
        : [[key, limitList(draft, at, `zone ${apex}: ${key}`, list, maxLength)]];
    });
    return { ...row, ...Object.fromEntries(lists) };
  };

  if (zone.catalog === undefined) {
    draft.zones.set(apex, limitLists(zone));
    return;
  }

  const members = limitLists(preventInheritance(zone.catalog.members, zone));
  const groups = Object.entries(zone.catalog.groups ?? {}).map(([id, row]) => [
    id,
    limitLists(preventInheritance(row, members)),
  ]);
  const catalog =
    groups.length === 0 ? { members } : { members, groups: Object.fromEntries(groups) };
  draft.zones.set(apex, { ...limitLists(zone), catalog });
}

/**
 * Returns the server's name on the other system if that is a valid, unused id, and otherwise a
 * numbered id.
 */
function chooseRemoteId({ remotes }: Draft, name: string | null): string {
  const taken = new Set([...remotes.values()].map(({ id }) => id));
  if (name !== null && PLAIN_ID.test(name) && !taken.has(name)) return name;
  let number = remotes.size + 1;
  while (taken.has(`server-${number}`)) number += 1;
  return `server-${number}`;
}

function addressText({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Builds one rule of an access list. A null `prefix` means any address, and a null `key` that none
 * is required. A rule without key and TLS is written in its short form, a string. Returns null,
 * with a note, if the rule cannot be expressed.
 */
export function buildAccessRule(
  draft: Draft,
  at: Place,
  rule: { readonly prefix: string | null; readonly key: string | null; readonly tls?: boolean },
): string | DraftAccess | null {
  const key = rule.key === null ? null : findDraftKeyId(draft, rule.key);
  if (rule.key !== null && key === null) {
    note(draft, at, `an access rule is left out: key ${rule.key} does not exist`);
    return null;
  }

  const signed = key === null ? {} : { key };
  const limits: DraftAccess = rule.tls === true ? { ...signed, tls: true } : signed;
  const isShort = Object.keys(limits).length === 0;
  if (rule.prefix === null) return isShort ? "any" : limits;

  const isNetwork = rule.prefix.includes("/");
  const isInvalid = isNetwork
    ? typeof parsePrefix(rule.prefix) === "string"
    : !isAddress(rule.prefix);
  if (isInvalid) {
    note(
      draft,
      at,
      `the access rule ${rule.prefix} is left out: it is neither an address nor a network`,
    );
    return null;
  }
  return isShort ? rule.prefix : { prefix: withPrefixLength(rule.prefix), ...limits };
}

/** Restricts an access rule to clients with a certificate for `name`. */
export function requireCertificate(row: string | DraftAccess, name: string): DraftAccess {
  if (typeof row !== "string") return { ...row, certificate: name };
  return row === "any"
    ? { certificate: name }
    : { prefix: withPrefixLength(row), certificate: name };
}

/**
 * Whether the text is a bare address. `parseServer` also accepts `[::1]:53` and `192.0.2.1:53`,
 * which the pattern excludes.
 */
function isAddress(text: string): boolean {
  return typeof parseServer(text, 53) !== "string" && !/^\[|\.\d+:\d+$/.test(text);
}

/**
 * Writes an address or a network as a network with a prefix length. Returns null if it is neither.
 */
export function toNetworkText(text: string): string | null {
  return typeof parsePrefix(withPrefixLength(text)) === "string" ? null : withPrefixLength(text);
}

function withPrefixLength(prefix: string): string {
  if (prefix.includes("/")) return prefix;
  return prefix.includes(":") ? `${prefix}/128` : `${prefix}/32`;
}

/** Returns the given lists of a zone without the empty ones. */
export function omitEmptyZoneLists(
  lists: Pick<
    DraftZone,
    "notify" | "allowTransfer" | "allowNotify" | "allowUpdate" | "allowUpdateForwarding"
  >,
): DraftZone {
  return Object.fromEntries(
    Object.entries(lists).filter(([, list]) => list !== undefined && list.length > 0),
  );
}

/** Normalizes a domain name: lower case, without the final dot. */
export function normalizeImportedName(name: string): string {
  return name.toLowerCase().replace(/(?<=.)\.$/, "");
}

/** The draft as azimuth.yaml. */
export function draftToYaml(draft: Draft, source: string): string {
  const toSection = <T>(map: ReadonlyMap<string, { readonly id: string; readonly fields: T }>) =>
    Object.fromEntries([...map.values()].map(({ id, fields }) => [id, fields]));
  const steering = STEERING_SECTIONS.filter((name) => draft.steering[name].size > 0);
  const document = {
    node: { listen: [...new Set(draft.listen)], ...Object.fromEntries(draft.node) },
    ...Object.fromEntries(steering.map((name) => [name, Object.fromEntries(draft.steering[name])])),
    ...(draft.keys.size === 0 ? {} : { keys: buildKeysSection(draft) }),
    ...(draft.remotes.size === 0 ? {} : { remotes: toSection(draft.remotes) }),
    ...(draft.signing.size === 0 ? {} : { signing: Object.fromEntries(draft.signing) }),
    zones: Object.fromEntries(draft.zones),
    ...(draft.catalogs.size === 0 ? {} : { catalogs: Object.fromEntries(draft.catalogs) }),
  };

  const tree = new Document(document, { aliasDuplicateObjects: false });
  if (steering.length > 0) visit(tree, { Collection: (_, node) => useFlowStyleIfShort(node) });
  return `# Made from ${JSON.stringify(source)}.\n${tree.toString({ lineWidth: 0 })}`;
}

/** Builds the section `keys`. Each key gets the rights for the zones that it may update. */
function buildKeysSection({ keys, zones, updateRules }: Draft): object {
  // The rules by key id, and then by zone.
  const byKey = new Map<string, Map<string, readonly ZoneRule[]>>();
  for (const [apex, { allowUpdate = [] }] of zones) {
    for (const row of allowUpdate) {
      // Importers keep only update rules that require a key.
      const id = (row as DraftAccess).key!;
      // The empty rule allows every change.
      const rules = updateRules.get(apex)?.get(id) ?? [{}];
      byKey.set(id, (byKey.get(id) ?? new Map()).set(apex, rules));
    }
  }

  const rows = [...keys.values()].map(({ id, fields }) => {
    return [id, { ...fields, rights: buildKeyRights(byKey.get(id) ?? new Map()) }];
  });
  return Object.fromEntries(rows);
}

/** The most characters of a mapping or list that is printed on one line. */
const FLOW_LENGTH_MAX = 90;

/**
 * Prints a short, flat collection on one line, because thousands of endpoints are easier to read
 * that way.
 */
function useFlowStyleIfShort(node: YAMLMap | YAMLSeq): void {
  const isFlat = node.items.every((item) => isScalar(isPair(item) ? item.value : item));
  if (isFlat && node.items.length <= 8) node.flow = JSON.stringify(node).length <= FLOW_LENGTH_MAX;
}

/**
 * Returns the files that an include names: the path itself, or the sorted matches of its pattern,
 * without folders.
 */
export function listIncludedFiles(pattern: string, folder: string): readonly string[] {
  const path = resolve(folder, pattern);
  return /[*?[{]/.test(path)
    ? globSync(path)
        .filter((match) => !isFolder(match))
        .sort()
    : [path];
}

export const isFolder = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

export const folderOf = (file: string): string => dirname(resolve(file));

/** The limit on nested includes. Deeper nesting is taken for a cycle. */
export const INCLUDE_DEPTH_MAX = 16;

/** The text of a file that `from` includes, `depth` files deep. Throws an ImportError. */
export function readIncluded(file: string, read: ReadText, depth: number, from: Place): string {
  if (depth > INCLUDE_DEPTH_MAX) throw new ImportError(from, "the file includes itself");
  const result = read(file);
  if ("error" in result) throw new ImportError(from, `${file}: ${result.error}`);
  return result.text;
}
