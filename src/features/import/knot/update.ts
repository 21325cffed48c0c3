// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the rules `acl` for the action `update` to `allowUpdate` and the rules of each key.
 *
 * A rule of Knot has addresses and limits together. Here the addresses admit a key, and its rights are the
 * same from all of them. Where that makes a difference, a key gets less than it had, with a note.
 */
import { isMetaType, Type, typeNumber, typeText } from "../../../dns/protocol/iana.ts";
import { type Draft, type DraftAccess, note, wireName } from "../draft.ts";
import { patternsOf, type Reach, withNames, type ZoneRule } from "../rights.ts";
import { allowedBy, type KnotNames, remotesOf, wordsOf } from "./acl.ts";
import { type Block, type Item, lastOf } from "./text.ts";

export interface Updaters {
  readonly allowUpdate: readonly DraftAccess[];
  /** By the id of each key in `allowUpdate`. */
  readonly rules: ReadonlyMap<string, readonly ZoneRule[]>;
}

/** One rule of the list, as it applies to one key. */
interface Step {
  readonly acl: string;
  readonly block: Block;
  readonly rule: ZoneRule;
  /** Empty for a denial. */
  readonly rows: readonly DraftAccess[];
}

export function updatersOf(names: KnotNames, apex: string, acl: Item | undefined): Updaters {
  const { draft } = names;
  const listed = (acl?.values ?? []).map((id) => {
    return { id, rows: allowedBy(names, acl!, id, "update") as readonly DraftAccess[] | null };
  });
  const admitted = new Set(listed.flatMap(({ rows }) => rows?.map(({ key }) => key) ?? []));
  const allowUpdate: DraftAccess[] = [];
  const rules = new Map<string, readonly ZoneRule[]>();
  for (const [keyName, { id: key }] of admitted.size === 0 ? [] : draft.keys) {
    if (!admitted.has(key)) continue;
    const steps = listed.flatMap(({ id, rows }): readonly Step[] => {
      const block = names.acls.get(id);
      const own = rows?.filter((row) => row.key === key) ?? [];
      if (!block || (rows === null ? !denies(names, id, block, keyName) : own.length === 0))
        return [];
      const rule = ruleOf(draft, { id, block, apex, keyName, deny: rows === null });
      return rule === null ? [] : [{ acl: id, block, rule, rows: own }];
    });
    const { rows, kept } = combine(draft, apex, key, steps);
    if (rows.length === 0) continue;
    allowUpdate.push(...rows);
    rules.set(key, kept);
  }
  return { allowUpdate, rules };
}

/** Whether a rule that denies may apply to a key, from any address. */
function denies(names: KnotNames, id: string, block: Block, keyName: string): boolean {
  const remotes = remotesOf(names, block.items.get("remote")).map(([, one]) => one);
  const isMeant = (remotes.length > 0 ? remotes : [block]).some((one) => {
    const keys = wordsOf(one, "key").map(wireName);
    return keys.length === 0 || keys.includes(keyName);
  });
  if (
    isMeant &&
    ["address", "remote", "protocol", "cert-key"].some((one) => block.items.has(one))
  ) {
    note(names.draft, block.at, `acl ${id}: the denial of updates now applies to all addresses`);
  }
  return isMeant;
}

const isDenial = ({ rows }: Step): boolean => rows.length === 0;
const isWhole = (rule: ZoneRule): boolean => rule.names === undefined && rule.types === undefined;

/** The addresses from which a key is admitted, and the rules that hold for all of them. */
function combine(draft: Draft, apex: string, key: string, all: readonly Step[]) {
  const end = all.findIndex((step) => isDenial(step) && isWhole(step.rule));
  const steps = end < 0 ? all : all.slice(0, end);
  const grants = steps.filter((step) => !isDenial(step));
  if (grants.length === 0) return { rows: [], kept: [] };
  const isAlike = new Set(grants.map(({ rule }) => JSON.stringify(rule))).size === 1;
  const rows = isAlike ? grants.flatMap((step) => step.rows) : grants[0]!.rows;
  const kept = steps.filter((step) => {
    if (isAlike || isDenial(step)) return true;
    const holds = covers(step.rows, rows);
    if (holds && covers(rows, step.rows)) return true;
    const result = holds ? "is limited to the addresses" : "is left out: it lacks some addresses";
    const text = `acl ${step.acl} ${result} of acl ${grants[0]!.acl}, which has the key ${key} too, and Azimuth gives a key the same rights from all addresses`;
    note(draft, step.block.at, `zone ${apex}: ${text}`);
    return holds;
  });
  const unique = [...new Map(kept.map(({ rule }) => [JSON.stringify(rule), rule])).values()];
  const last = unique.findIndex(isWhole);
  if (last >= 0) return { rows, kept: unique.slice(0, last + 1) };
  // With a list of types, Knot does not let a key delete all records of a name at once.
  const isTyped = unique.some(({ types, deny }) => types !== undefined && !deny);
  return { rows, kept: isTyped ? [...unique, { types: ["ANY"], deny: true }] : unique };
}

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

/** Null if it matches no record of the zone. What is not understood matches all in a denial, else none. */
function ruleOf(draft: Draft, source: RuleSource): ZoneRule | null {
  const { id, block, deny } = source;
  const whole = deny ? { deny } : {};
  // Without an action Knot does not look at the records.
  if (!block.items.has("action")) return whole;
  const unknown = (what: string): ZoneRule | null => {
    const result = deny ? "denies all updates" : "is left out for updates";
    note(draft, block.at, `acl ${id} ${result}: ${what} is not supported`);
    return deny ? whole : null;
  };
  const words = wordsOf(block, "update-type");
  const isValid = (type: number): boolean => type > 0 && !isMetaType(type);
  const odd = words.find((word) => {
    const type = typeNumber(word);
    return !isValid(type) && !(deny && type === Type.ANY);
  });
  if (odd !== undefined) return unknown(`update-type ${odd}`);
  const types = words.length === 0 ? {} : { types: words.map((one) => typeText(typeNumber(one))) };
  const names = namesOf(source);
  return typeof names === "string" ? unknown(names) : withNames({ ...types, ...whole }, names);
}

/** Patterns, or what is not supported. */
function namesOf({ block, apex, keyName }: RuleSource): readonly string[] | string {
  const owner = lastOf(block, "update-owner").toLowerCase() || "none";
  if (owner === "none") return ["**"];
  const match = lastOf(block, "update-owner-match").toLowerCase() || "sub-or-equal";
  const listed = wordsOf(block, "update-owner-name").map((name) =>
    name.endsWith(".") || apex === "." ? name : `${name}.${apex}`,
  );
  if (owner === "name" && listed.length === 0) return ["**"];
  if (owner === "name" && match === "pattern") {
    // The label `*` means the same here.
    const odd = listed.find((name) => !/^(?:(?:\*|[\w-]{1,63})(?:\.|$))+$/.test(name));
    return odd === undefined
      ? listed.map((name) => name.replace(/\.?$/, "."))
      : `the pattern ${odd}`;
  }
  const reach = REACH.get(match);
  if (reach === undefined) return `update-owner-match ${match}`;
  if (!["name", "key", "zone"].includes(owner)) return `update-owner ${owner}`;
  const bases = owner === "name" ? listed : [owner === "key" ? keyName : apex];
  return bases.flatMap((name) => patternsOf(name, reach, apex));
}
