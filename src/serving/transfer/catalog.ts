// SPDX-License-Identifier: Apache-2.0
/**
 * Catalog zones (RFC 9432). `readCatalog` lists the member zones of one catalog (§4), and
 * `settleCatalogs` decides which catalog owns each zone. `coo` is the property "change of
 * ownership".
 *
 * Reading and assigning are separate steps. A broken catalog is refused as a whole, independently
 * of others. The owner of a zone depends on all catalogs and on the previous owner.
 *
 * Invariants
 *   G1  A broken catalog gives no members: the last good ones stay (§5.1).
 *   G2  A zone has one owner. The configuration comes before any catalog. Then comes the catalog
 *       that already has the zone, until it drops it (§5.2, §5.3) or hands it over by `coo` to
 *       another one that lists it (§4.4.1). If another catalog lists the zone as well, that is a
 *       clash, and changes nothing.
 *   G3  A zone with a new label is a new zone of the same name. So is a zone that its catalog has
 *       dropped while another one lists it. `reset` then means that stored data must be deleted
 *       (§5.4, §5.6).
 *   G4  The result depends on the sets alone; catalogs are processed in the order of their names.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { isSubdomain, labelCount, lowerName, nameToText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";

/** A zone that a catalog lists. Names are lower-case text with a final dot. */
export interface CatalogMember {
  readonly zone: string;
  /** Its unique label below `zones`, as text. It is the zone's identity. */
  readonly label: string;
  /** Values of property `group`, sorted (§4.4.2). */
  readonly groups: readonly string[];
  /** The catalog that may take it over (§4.4.1); null without. */
  readonly coo: string | null;
}

/** The members of a catalog zone by zone, or why it is broken. */
export type Catalog = { readonly members: readonly CatalogMember[] } | { readonly broken: string };

/** The only supported schema version (§4.3.1). */
const VERSION = "2";

/** The records found so far for one member label. */
interface MemberDraft {
  readonly zones: string[];
  readonly groups: string[];
  readonly coos: string[];
}

/**
 * Reads the records of a catalog zone. It ignores unknown properties, those below `ext`, and
 * records of the wrong type for their property (§4.2, §4.5).
 */
export function readCatalog(apex: Uint8Array, rrsets: Iterable<RRset>): Catalog {
  const apexLabels = labelCount(apex);
  const drafts = new Map<string, MemberDraft>();
  let version: string | null = null;

  for (const { owner, type, rdatas } of rrsets) {
    if (!isSubdomain(owner, apex)) continue;
    const labels = readLeadingLabels(owner, labelCount(owner) - apexLabels);
    const last = labels.at(-1);
    if (labels.length === 1 && last === "version" && type === Type.TXT) {
      if (rdatas.length !== 1) return { broken: "the name `version` has more than one TXT record" };
      version = txtToText(rdatas[0]!);
    }

    // A member is `LABEL.zones.APEX`, and its properties are `PROPERTY.LABEL.zones.APEX`.
    if (last !== "zones" || labels.length < 2) continue;
    const draft = ensureDraft(drafts, labels.at(-2)!);
    const property = labels.length === 2 ? "" : labels.slice(0, -2).join(".");
    const readNames = (): string[] => rdatas.map((rdata) => nameToText(lowerName(rdata)));
    if (type === Type.PTR && property === "") draft.zones.push(...readNames());
    else if (type === Type.PTR && property === "coo") draft.coos.push(...readNames());
    else if (type === Type.TXT && property === "group") draft.groups.push(...rdatas.map(txtToText));
  }

  if (version === null) return { broken: "the TXT record `version` is missing" };
  if (version !== VERSION) return { broken: `version ${JSON.stringify(version)} is not supported` };
  return validateMembers(drafts);
}

function ensureDraft(drafts: Map<string, MemberDraft>, label: string): MemberDraft {
  const draft = drafts.get(label) ?? { zones: [], groups: [], coos: [] };
  drafts.set(label, draft);
  return draft;
}

function validateMembers(drafts: ReadonlyMap<string, MemberDraft>): Catalog {
  const members = new Map<string, CatalogMember>();
  for (const [label, { zones, groups, coos }] of drafts) {
    // Properties of a label that lists no zone are ignored.
    if (zones.length === 0) continue;
    if (zones.length > 1) return { broken: `${label} lists more than one zone` };
    if (coos.length > 1) return { broken: `${label} has more than one coo property` };

    const zone = zones[0]!;
    const other = members.get(zone);
    if (other !== undefined)
      return { broken: `${zone} is listed twice, as ${other.label} and ${label}` };
    members.set(zone, { zone, label, groups: [...groups].sort(), coo: coos[0] ?? null });
  }
  return { members: [...members.values()].sort(byZone) };
}

/** A zone that is served because a catalog lists it. */
export interface Membership extends CatalogMember {
  readonly catalog: string;
}

/** A zone that `catalog` lists, but that belongs to `owner`. */
export interface Clash {
  readonly zone: string;
  readonly catalog: string;
  readonly owner: string;
}

export interface Settled {
  /** Sorted by zone. */
  readonly memberships: readonly Membership[];
  /**
   * Zones that are served on under the same name, but as new zones whose stored data must be
   * deleted (G3).
   */
  readonly reset: readonly string[];
  /** Former members that no catalog owns any more (§5.3). */
  readonly removed: readonly string[];
  readonly clashes: readonly Clash[];
}

/**
 * Decides which catalog owns each zone. `catalogs` has the last good members of each, `configured`
 * the zones that the configuration names itself, and `before` the previous result.
 */
export function settleCatalogs(
  catalogs: ReadonlyMap<string, readonly CatalogMember[]>,
  configured: ReadonlySet<string>,
  before: readonly Membership[],
): Settled {
  const settled = new Map<string, Membership>();
  // The zones that keep their stored data.
  const inherited = new Set<string>();
  const clashes: Clash[] = [];
  // The members by catalog, then by zone.
  const listed = new Map(
    [...catalogs].map(([id, members]) => [
      id,
      new Map(members.map((member) => [member.zone, member])),
    ]),
  );

  // Zones that had an owner go first (G2).
  for (const previous of before) {
    const { zone } = previous;
    const nextOwner = configured.has(zone) ? null : findNextOwner(listed, previous);
    if (nextOwner === null) continue;
    settled.set(zone, nextOwner.membership);
    if (nextOwner.inherits) inherited.add(zone);
  }

  // A zone without an owner goes to the first catalog that lists it.
  for (const catalog of [...catalogs.keys()].sort()) {
    for (const member of catalogs.get(catalog)!) {
      const { zone } = member;
      const owner = configured.has(zone) ? CONFIGURATION : settled.get(zone)?.catalog;
      if (owner === undefined) settled.set(zone, { ...member, catalog });
      else if (owner !== catalog) clashes.push({ zone, catalog, owner });
    }
  }

  const old = before.map(({ zone }) => zone);
  return {
    memberships: [...settled.values()].sort(byZone),
    reset: old.filter((zone) => settled.has(zone) && !inherited.has(zone)),
    removed: old.filter((zone) => !settled.has(zone)),
    clashes,
  };
}

/** The owner of zones that the configuration names. No catalog can have this name. */
const CONFIGURATION = "the configuration";

/**
 * The next owner of a member: the catalog that its `coo` names, if that lists the zone, and else
 * the same one. Null if its catalog has dropped it; an earlier `coo` does not count then.
 * `inherits` is true if the label is unchanged, so that the data is kept.
 */
function findNextOwner(
  listed: ReadonlyMap<string, ReadonlyMap<string, CatalogMember>>,
  previous: Membership,
): { readonly membership: Membership; readonly inherits: boolean } | null {
  const { catalog, zone } = previous;
  const present = listed.get(catalog)?.get(zone);
  if (present === undefined) return null;

  const hasSameLabel = present.label === previous.label;
  const { coo } = present;
  const next = coo === null ? undefined : listed.get(coo)?.get(zone);
  if (coo === null || next === undefined) {
    return { membership: { ...present, catalog }, inherits: hasSameLabel };
  }
  const inherits = hasSameLabel && next.label === present.label;
  // The zone changes its owner. It keeps its data only if the new catalog uses the same label.
  return { membership: { ...next, catalog: coo }, inherits };
}

/**
 * The first of the `known` groups that a member with these `groups` is in. Null if it is in none:
 * unknown values are ignored (§4.4.2).
 */
export function findCatalogGroup(
  groups: readonly string[],
  known: readonly string[],
): string | null {
  return known.find((group) => groups.includes(group)) ?? null;
}

function byZone(a: CatalogMember, b: CatalogMember): number {
  return a.zone < b.zone ? -1 : 1;
}

/** The first labels of a name as text, lower case. */
function readLeadingLabels(name: Uint8Array, count: number): string[] {
  const labels: string[] = [];
  for (let at = 0; labels.length < count; at += 1 + name[at]!) {
    // Each label is made a name of its own, so that it is escaped like one. The final dot is cut
    // off.
    const asName = new Uint8Array(name[at]! + 2);
    asName.set(name.subarray(at, at + 1 + name[at]!));
    labels.push(nameToText(lowerName(asName)).slice(0, -1));
  }
  return labels;
}

/** The concatenated strings of a TXT record, decoded as UTF-8 like all configuration. */
function txtToText(rdata: Uint8Array): string {
  const octets = new Uint8Array(rdata.length);
  let size = 0;
  for (let at = 0; at < rdata.length; at += 1 + rdata[at]!) {
    octets.set(rdata.subarray(at + 1, at + 1 + rdata[at]!), size);
    size += rdata[at]!;
  }
  return utf8.decode(octets.subarray(0, size));
}

const utf8 = new TextDecoder();
