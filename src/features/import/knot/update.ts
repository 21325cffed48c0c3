// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the rules `acl` for the action `update` to `allowUpdate` and the rules of each key.
 *
 * An acl of Knot combines addresses with limits on names and types. In Azimuth the addresses only
 * admit a key, and its rights are the same from all of them. Where that makes a difference, a key
 * gets fewer rights than it had, with a note.
 */
import { isMetaType, Type, typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import {
  type Draft,
  type DraftAccess,
  normalizeImportedName,
  note,
  noteZoneSetting,
} from "../draft.ts";
import { buildNamePatterns, type Reach, withNames, type ZoneRule } from "../rights.ts";
import { convertKnotAcl, type KnotNames, listKnotRemotes, listKnotValues } from "./acl.ts";
import { type Block, type Item, readLastValue } from "./text.ts";

export interface Updaters {
  readonly allowUpdate: readonly DraftAccess[];
  /** By the id of each key in `allowUpdate`. */
  readonly rules: ReadonlyMap<string, readonly ZoneRule[]>;
}

/** One acl of the zone, as it applies to one key. */
interface KeyAcl {
  /** The id of the acl. */
  readonly acl: string;
  readonly block: Block;
  /** The names and types that it grants or denies. */
  readonly rule: ZoneRule;
  /** The addresses from which the acl admits the key. Empty for a deny rule. */
  readonly rows: readonly DraftAccess[];
}

/**
 * Converts the zone's item `acl`. For each key that an acl admits, it collects the acls that apply
 * to the key, in order, and combines them.
 */
export function convertKnotUpdateAcls(
  names: KnotNames,
  apex: string,
  acl: Item | undefined,
): Updaters {
  const { draft } = names;
  // `rows` are the pairs of address and key that an acl admits; null if it denies updates.
  const zoneAcls = (acl?.values ?? []).map((id) => {
    return { id, rows: convertKnotAcl(names, acl!, id, "update") as readonly DraftAccess[] | null };
  });
  const admittedKeys = new Set(zoneAcls.flatMap(({ rows }) => rows?.map(({ key }) => key) ?? []));

  const allowUpdate: DraftAccess[] = [];
  const rules = new Map<string, readonly ZoneRule[]>();
  // `keyName` is the key's name in knot.conf, and `key` its id in the draft.
  for (const [keyName, { id: key }] of admittedKeys.size === 0 ? [] : draft.keys) {
    if (!admittedKeys.has(key)) continue;
    const keyAcls = zoneAcls.flatMap(({ id, rows }): readonly KeyAcl[] => {
      const block = names.acls.get(id);
      if (!block) return [];

      const keyRows = rows?.filter((row) => row.key === key) ?? [];
      const appliesToKey =
        rows === null ? deniesKey(names, id, block, keyName) : keyRows.length > 0;
      if (!appliesToKey) return [];

      const rule = convertLimits(draft, { id, block, apex, keyName, deny: rows === null });
      return rule === null ? [] : [{ acl: id, block, rule, rows: keyRows }];
    });

    const { rows, kept } = combineAcls(draft, apex, key, keyAcls);
    if (rows.length === 0) continue;
    allowUpdate.push(...rows);
    rules.set(key, kept);
  }
  return { allowUpdate, rules };
}

/**
 * Whether a deny rule may apply to a key: it names the key, or names none. Its other conditions,
 * such as addresses, cannot be kept, so this adds a note if it has any.
 */
function deniesKey(names: KnotNames, id: string, block: Block, keyName: string): boolean {
  const remotes = listKnotRemotes(names, block.items.get("remote")).map(([, remote]) => remote);
  const appliesToKey = (remotes.length > 0 ? remotes : [block]).some((source) => {
    const keys = listKnotValues(source, "key").map(normalizeImportedName);
    return keys.length === 0 || keys.includes(keyName);
  });

  if (
    appliesToKey &&
    ["address", "remote", "protocol", "cert-key"].some((condition) => block.items.has(condition))
  ) {
    note(names.draft, block.at, `acl ${id}: the denial of updates now applies to all addresses`);
  }
  return appliesToKey;
}

const isDenial = ({ rows }: KeyAcl): boolean => rows.length === 0;
const isUnlimited = (rule: ZoneRule): boolean =>
  rule.names === undefined && rule.types === undefined;

/**
 * Combines the acls of one key. Returns the addresses from which it is admitted (`rows`), and the
 * rules that apply from all of them (`kept`). If all grants have the same limits, their addresses
 * are joined. Otherwise only the addresses of the first grant are admitted, and a later grant is
 * kept only if it covers all of these.
 */
function combineAcls(draft: Draft, apex: string, key: string, allAcls: readonly KeyAcl[]) {
  // The first matching acl decides, so nothing after a denial of everything counts.
  const end = allAcls.findIndex((acl) => isDenial(acl) && isUnlimited(acl.rule));
  const acls = end < 0 ? allAcls : allAcls.slice(0, end);
  const grants = acls.filter((acl) => !isDenial(acl));
  if (grants.length === 0) return { rows: [], kept: [] };

  const haveSameLimits = new Set(grants.map(({ rule }) => JSON.stringify(rule))).size === 1;
  const rows = haveSameLimits ? grants.flatMap((acl) => acl.rows) : grants[0]!.rows;
  const kept = acls.filter((acl) => {
    if (haveSameLimits || isDenial(acl)) return true;
    const coversAllAddresses = covers(acl.rows, rows);
    if (coversAllAddresses && covers(rows, acl.rows)) return true;
    const result = coversAllAddresses
      ? "is limited to the addresses"
      : "is left out: it lacks some addresses";
    const text = `acl ${acl.acl} ${result} of acl ${grants[0]!.acl}, which has the key ${key} too, and Azimuth gives a key the same rights from all addresses`;
    noteZoneSetting(draft, acl.block.at, apex, text);
    return coversAllAddresses;
  });

  const unique = [...new Map(kept.map(({ rule }) => [JSON.stringify(rule), rule])).values()];
  // Likewise, no rule is reached after one that matches all names and types.
  const firstUnlimited = unique.findIndex(isUnlimited);
  if (firstUnlimited >= 0) return { rows, kept: unique.slice(0, firstUnlimited + 1) };

  // With a list of types, Knot does not let a key delete all records of a name at once.
  const isTyped = unique.some(({ types, deny }) => types !== undefined && !deny);
  return { rows, kept: isTyped ? [...unique, { types: ["ANY"], deny: true }] : unique };
}

/**
 * Whether each address rule of `narrow` is also in `wide`, or `wide` has a rule for any address.
 * Prefixes are compared as text. A rule that requires TLS covers only rules that require it too.
 */
function covers(wide: readonly DraftAccess[], narrow: readonly DraftAccess[]): boolean {
  return narrow.every((row) =>
    wide.some(({ prefix = row.prefix, tls }) => prefix === row.prefix && (!tls || row.tls)),
  );
}

const REACH = new Map<string, Reach>([
  ["sub-or-equal", "subOrEqual"],
  ["equal", "equal"],
  ["sub", "sub"],
]);

interface RuleSource {
  readonly id: string;
  readonly block: Block;
  readonly apex: string;
  readonly keyName: string;
  readonly deny: boolean;
}

/**
 * Converts an acl's limits on types and names. Returns null if it matches no record of the zone. An
 * unsupported limit matches everything in a deny rule, and otherwise nothing.
 */
function convertLimits(draft: Draft, source: RuleSource): ZoneRule | null {
  const { id, block, deny } = source;
  const unlimited = deny ? { deny } : {};
  // Without an action Knot does not look at the records.
  if (!block.items.has("action")) return unlimited;

  const handleUnsupported = (what: string): ZoneRule | null => {
    const result = deny ? "denies all updates" : "is left out for updates";
    note(draft, block.at, `acl ${id} ${result}: ${what} is not supported`);
    return deny ? unlimited : null;
  };

  const words = listKnotValues(block, "update-type");
  // A deny rule may also name the type ANY.
  const isValid = (type: number): boolean => type > 0 && !isMetaType(type);
  const invalidType = words.find((word) => {
    const type = typeNumber(word);
    return !isValid(type) && !(deny && type === Type.ANY);
  });
  if (invalidType !== undefined) return handleUnsupported(`update-type ${invalidType}`);

  const types =
    words.length === 0 ? {} : { types: words.map((word) => typeText(typeNumber(word))) };
  const names = convertOwnerPatterns(source);
  return typeof names === "string"
    ? handleUnsupported(names)
    : withNames({ ...types, ...unlimited }, names);
}

/** Returns the name patterns of an acl, or a string that names the unsupported setting. */
function convertOwnerPatterns({ block, apex, keyName }: RuleSource): readonly string[] | string {
  const owner = readLastValue(block, "update-owner").toLowerCase() || "none";
  // `**` matches every name of the zone.
  if (owner === "none") return ["**"];

  const match = readLastValue(block, "update-owner-match").toLowerCase() || "sub-or-equal";
  const listed = listKnotValues(block, "update-owner-name").map((name) =>
    name.endsWith(".") || apex === "." ? name : `${name}.${apex}`,
  );
  if (owner === "name" && listed.length === 0) return ["**"];

  if (owner === "name" && match === "pattern") {
    // The label `*` means the same in Azimuth's patterns.
    const invalidPattern = listed.find((name) => !/^(?:(?:\*|[\w-]{1,63})(?:\.|$))+$/.test(name));
    return invalidPattern === undefined
      ? listed.map((name) => name.replace(/\.?$/, "."))
      : `the pattern ${invalidPattern}`;
  }

  const reach = REACH.get(match);
  if (reach === undefined) return `update-owner-match ${match}`;
  if (!["name", "key", "zone"].includes(owner)) return `update-owner ${owner}`;
  // `update-owner` says which names the match starts from: the listed ones, the key's name, or the
  // apex.
  const bases = owner === "name" ? listed : [owner === "key" ? keyName : apex];
  return bases.flatMap((name) => buildNamePatterns(name, reach, apex));
}
