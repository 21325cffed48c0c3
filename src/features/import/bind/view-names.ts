// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the versions of one zone that different views have. Records that are equal in all versions
 * stay in the zone file. Every other record set is returned with its data for each view, so that it
 * can be steered.
 */
import { isSteerable, typeNumber } from "../../../dns/protocol/iana.ts";
import { type RecordSet, recordSetFromData } from "../../../steering/translate/form.ts";
import { normalizeImportedName } from "../draft.ts";
import {
  createLookup,
  type Lookup,
  type Nodes,
  type OwnRecords,
  suffixesOf,
  type TextSet,
} from "../zone-records.ts";

/** The zone as one view has it. */
export interface Version {
  readonly view: string;
  /** The record sets, by owner and type. */
  readonly nodes: Nodes;
}

/** A record set that differs between the views. */
export interface VaryingSet {
  readonly owner: string;
  readonly type: string;
  /** One set for each version; null where that version has no data. */
  readonly sets: readonly (RecordSet | null)[];
}

/** A change in the answers for a name, which becomes a note. */
export interface Difference {
  readonly owner: string;
  readonly kind: "approximated" | "lost";
  readonly text: string;
}

export interface MergedZone {
  /** The records that stay in the zone file. */
  readonly nodes: Nodes;
  readonly varying: VaryingSet[];
  readonly differences: Difference[];
}

interface Answer extends TextSet {
  /** Set if the data is a name outside the zone, which is to be resolved to addresses. */
  readonly isHost?: true;
}

/** By type. */
type Answers = ReadonlyMap<string, Answer>;

interface IndexedVersion extends Version {
  /**
   * `find` returns the records that answer for a name, possibly from a wildcard. `findCover` finds
   * a delegation or DNAME that covers the name.
   */
  readonly lookup: Lookup;
}

/**
 * The first version is that of the usual view. It is served to all clients where the versions
 * cannot be merged.
 */
export function mergeVersions(apex: string, rawVersions: readonly Version[]): MergedZone {
  const versions = rawVersions.map((version) => ({
    ...version,
    lookup: createLookup(apex, version.nodes),
  }));

  const merged: MergedZone = {
    nodes: new Map(rawVersions[0]!.nodes),
    varying: [],
    differences: [],
  };
  for (const owner of new Set(rawVersions.flatMap(({ nodes }) => [...nodes.keys()]))) {
    const distinctNodes = new Set(rawVersions.map(({ nodes }) => describeNode(nodes.get(owner))));
    if (distinctNodes.size > 1) mergeOwner(merged, versions, apex, owner);
  }
  return merged;
}

/**
 * Merges one name whose records differ between the versions, and changes `merged`. A type that
 * differs becomes a varying set if it can be steered. Any other type keeps the usual view's
 * records.
 */
function mergeOwner(
  merged: MergedZone,
  versions: readonly IndexedVersion[],
  apex: string,
  owner: string,
): void {
  const usual = versions[0]!;
  const addDifference = (text: string, kind: Difference["kind"] = "approximated"): void => {
    merged.differences.push({ owner, kind, text });
  };
  const keepsUsual = `all clients get the records of the view ${usual.view}`;

  if (versions.some(({ lookup }) => lookup.findCover(owner) !== undefined)) {
    const kind = usual.nodes.has(owner) ? "approximated" : "lost";
    addDifference(
      `it differs at or below a delegation or DNAME, which cannot be steered: ${keepsUsual}`,
      kind,
    );
    return;
  }

  // The name will exist for all clients, which changes the answers of each view that lacked it.
  for (const { view, lookup } of versions) {
    if (lookup.exists(owner)) continue;
    addDifference(
      lookup.find(owner).size === 0
        ? `the clients of the view ${view} got NXDOMAIN, and now get an empty answer`
        : `the wildcard of the view ${view} no longer answers for the names below it`,
    );
  }

  let answers: readonly Answers[] = versions.map(({ lookup }) => lookup.find(owner));
  const listTypes = () => new Set(answers.flatMap((answer) => [...answer.keys()]));
  if (listTypes().has("CNAME") && listTypes().size > 1) {
    addDifference(
      "a name cannot be a CNAME for some clients only, so those get the records of the CNAME's target",
    );
    answers = answers.map((answer, i) => followAlias(versions[i]!.lookup, apex, answer));
  }

  const node = new Map<string, TextSet>();
  for (const type of listTypes()) {
    const sets = answers.map((answer) => answer.get(type));
    const isSameInAllViews = new Set(sets.map((set) => describeSet(type, set))).size === 1;
    if (!isSameInAllViews && isSteerable(typeNumber(type))) {
      merged.varying.push({ owner, type, sets: toRecordSets(type, sets, versions) });
      continue;
    }

    if (!isSameInAllViews) addDifference(`${type} differs, but cannot be steered: ${keepsUsual}`);
    if (sets[0] !== undefined) node.set(type, sets[0]);
  }
  if (node.size > 0) merged.nodes.set(owner, node);
  else merged.nodes.delete(owner);
}

/**
 * Returns a text for comparing record sets. It omits the serial of an SOA, which differs between
 * views but does not matter to clients.
 */
function describeSet(type: string, set: Answer | undefined): string {
  if (set === undefined) return "";
  const data =
    type === "SOA" ? set.data[0]!.split(" ").toSpliced(2, 1) : [...new Set(set.data)].sort();
  return JSON.stringify([set.ttl, set.isHost, data]);
}

function describeNode(node: OwnRecords = new Map()): string {
  return String([...node].map(([type, set]) => `${type} ${describeSet(type, set)}`).sort());
}

/** The most CNAMEs that are followed. A longer chain, or a loop, gives no records. */
const CHAIN_MAX = 8;

/**
 * Returns the records that a resolver finds behind a CNAME, with the lowest TTL on the way. Only
 * types that can be steered are kept. Records without a CNAME are returned unchanged.
 */
function followAlias(lookup: Lookup, apex: string, start: OwnRecords): Answers {
  let [records, ttl] = [start, Infinity];
  for (let step = 0; records.has("CNAME"); step += 1) {
    if (step === CHAIN_MAX) return new Map();
    const alias = records.get("CNAME")!;
    const target = alias.data[0]!.toLowerCase();
    ttl = Math.min(ttl, alias.ttl);
    // The target is outside the zone, or covered by a delegation or DNAME. Its addresses are
    // resolved at run time.
    if (!suffixesOf(target).includes(apex) || lookup.findCover(target) !== undefined) {
      const host = { ttl, data: [normalizeImportedName(target)], isHost: true } as const;
      return new Map(["A", "AAAA"].map((type) => [type, host]));
    }
    records = lookup.find(target);
  }
  if (records === start) return start;

  const steerable = [...records].filter(([type]) => isSteerable(typeNumber(type)));
  return new Map(steerable.map(([type, set]) => [type, { ...set, ttl: Math.min(ttl, set.ttl) }]));
}

/** Views with the same answer share a set, which is named after the first of them. */
function toRecordSets(
  type: string,
  answers: readonly (Answer | undefined)[],
  versions: readonly Version[],
): readonly (RecordSet | null)[] {
  const texts = answers.map((answer) => describeSet(type, answer));
  const sets = answers.map((answer, i): RecordSet | null => {
    if (answer === undefined) return null;
    const { data, ttl, isHost } = answer;
    const set: RecordSet = isHost
      ? { members: [{ host: data[0]! }], choice: "all" }
      : recordSetFromData(type, data);
    return { ...set, ttlSecs: ttl, label: versions[i]!.view.toLowerCase() };
  });
  return texts.map((text) => sets[texts.indexOf(text)] ?? null);
}
