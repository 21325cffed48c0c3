// SPDX-License-Identifier: Apache-2.0
/**
 * The draft: the Azimuth configuration that an importer builds up from the configuration of another
 * server, together with notes for the operator on what was not converted. This file has its types,
 * and the functions that add keys and notes to it.
 *
 * A draft never allows more than the original: an access rule without an equivalent is left out
 * with a note, so no client has more rights after a migration than before.
 *
 * Invariants
 *   I1  References lead only to keys and servers in the draft: otherwise `findDraftKeyId` returns null.
 *   I2  No note contains a secret.
 */

import { resolve } from "node:path";
import { parseTsigAlgorithm } from "../../dns/protocol/tsig-record.ts";
import type { Sections } from "../../steering/translate/ids.ts";
import type { ZoneRule } from "./rights.ts";

/** A message for the operator about something that was not converted exactly. */
export interface ImportNote extends Place {
  readonly text: string;
  /** Absent for a setting whose difference clients or other servers may notice. */
  readonly effect?: Effect;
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
  readonly text: string | Uint8Array;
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
  /** The zone that the setting at this position is read for. Without one, it concerns all zones. */
  readonly zone?: string | undefined;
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

/** How the other server reads a zone file, where Azimuth reads it differently. */
export interface ZoneSyntax {
  /** The folder for relative paths in $INCLUDE. The default is that of the including file. */
  readonly folder?: string;
  /** The TTL of records without one, before any $TTL. The default is that of BIND. */
  readonly ttlSecs?: number;
  /** A $TTL ends with the file that has it. */
  readonly hasLocalTtl?: true;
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
  zoneSyntax: ZoneSyntax;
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
    zoneSyntax: {},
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
export function note(draft: Draft, at: Place, text: string, effect?: Effect): void {
  const { file, line, zone } = at;
  const key = `${file}:${line}:${zone}:${text}:${JSON.stringify(effect)}`;
  if (draft.noteKeys.has(key)) return;
  draft.noteKeys.add(key);
  draft.notes.push({ file, line, ...(zone && { zone }), text, ...(effect && { effect }) });
}

/** Notes a difference in a setting of one zone. */
export function noteZoneSetting(draft: Draft, at: Place, zone: string, text: string): void {
  note(draft, { ...at, zone }, `zone ${zone}: ${text}`);
}

export function noteZoneLeftOut(draft: Draft, at: Place, zone: string, why: string): void {
  note(draft, at, `zone ${zone} is left out: ${why}`, { kind: "lost", zone });
}

/** The effect of a catalog that is served without its members. */
export const lostMembers = (zone: string): Effect => ({ kind: "lost", zone, name: "its members" });

/** A name that can serve as an id in azimuth.yaml. */
export const PLAIN_ID = /^[a-z0-9][a-z0-9._-]{0,62}$/;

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
 * Removes duplicates and cuts the list to `maxLength`. That is safe, because a shorter list never
 * allows more.
 */
export function limitList<T>(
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

/** Normalizes a domain name: lower case, without the final dot. */
export function normalizeImportedName(name: string): string {
  return name.toLowerCase().replace(/(?<=.)\.$/, "");
}
