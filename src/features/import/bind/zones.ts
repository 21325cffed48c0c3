// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a `zone` statement of a named.conf. An option is looked up first in the zone, then in
 * the view, then in the global options, as in BIND; `scopes` lists them in that order.
 */
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  type Draft,
  type DraftZone,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  noteZoneSetting,
} from "../draft.ts";
import { omitEmptyZoneLists, putZone } from "../draft-zones.ts";
import { noteUnmapped } from "../harmless.ts";
import { resolveNativeZoneFile } from "../powerdns/zone-text.ts";
import { CLIENT_KEYS, convertQueryList, isNo } from "./clients.ts";
import { addForwarded, FORWARDED_TYPES } from "./forward.ts";
import {
  type AccessLists,
  convertAccessEntries,
  convertAccessStatement,
  type ListContext,
} from "./lists.ts";
import type { NamedConf } from "./named-conf.ts";
import {
  buildNotifyNsOption,
  convertRemoteList,
  type ServersContext,
  SOURCE_KEYS,
} from "./servers.ts";
import { SIGNING_KEYS } from "./signing.ts";
import { findStatement, keyword, type Statement, wordOf } from "./text.ts";
import { convertUpdatePolicy } from "./update-policy.ts";
import { findZoneObstacle, NATIVE, noteJournal, readZoneType, SECONDARY } from "./zone-types.ts";

/**
 * Returns the option `notifyNs`, for NOTIFY to the servers of the NS records. BIND sends that by
 * default; `notify explicit` limits NOTIFY to the servers of `also-notify`.
 */
export function convertNsNotify(
  context: ServersContext,
  isSecondary: boolean,
): Pick<DraftZone, "notifyNs"> {
  const isExplicit = /^explicit$/i.test(wordOf(findStatement(context.scopes, "notify")?.parts[1]));
  if (isExplicit || sendsNoNotify(context.scopes, isSecondary)) return {};
  return { notifyNs: buildNotifyNsOption(context) };
}

/** Whether the zone sends no NOTIFY. `notify primary-only` turns it off for secondary zones. */
export function sendsNoNotify(
  scopes: readonly (readonly Statement[])[],
  isSecondary: boolean,
): boolean {
  const word = wordOf(findStatement(scopes, "notify")?.parts[1]);
  return isNo(word) || (isSecondary && /^(?:primary|master)-only$/i.test(word));
}

/** Statements in a zone's block that are handled, and so get no "not mapped" note. */
const ZONE_KEYS = new Set([
  "type",
  "file",
  "primaries",
  "masters",
  "also-notify",
  "notify",
  "allow-transfer",
  "allow-notify",
  "allow-update",
  "allow-update-forwarding",
  "update-policy",
  "notify-to-soa",
  ...CLIENT_KEYS,
  ...SIGNING_KEYS,
  ...SOURCE_KEYS,
]);

/**
 * Converts one `zone` statement, or notes why it is left out. `scopes` are the zone's block, the
 * view and the options.
 */
export function addZone(
  draft: Draft,
  zone: Statement,
  scopes: readonly (readonly Statement[])[],
  { lists, base }: NamedConf,
): void {
  const apex = normalizeImportedName(wordOf(zone.parts[1]));
  const context = { draft, lists, at: zone.at, what: apex, scopes };
  const zoneBlock = scopes[0]!;
  const type = readZoneType(zoneBlock);

  // These only serve BIND's resolver, so no authoritative answer changes.
  if (type === "hint" || (apex === "." && type === "mirror")) {
    note(draft, zone.at, `zone ${apex} is left out: type ${type}`, { kind: "none" });
    return;
  }

  if (FORWARDED_TYPES.includes(type) && nameFromText(apex) !== null) {
    addForwarded({ draft, lists, at: zone.at, what: apex }, type, scopes);
    return;
  }

  const refusal = findZoneObstacle(zone, scopes, lists);
  if (refusal !== null) {
    noteZoneLeftOut(draft, zone.at, apex, refusal);
    return;
  }

  for (const statement of zoneBlock) {
    if (ZONE_KEYS.has(keyword(statement))) continue;
    noteUnmapped(draft, { ...statement.at, zone: apex }, `zone ${apex}: ${keyword(statement)}`);
  }

  const rules = convertZoneRules(context, type);
  const zoneOrReason = SECONDARY.has(type)
    ? convertSecondary(context, rules)
    : convertPrimary(context, zone, base, rules);
  if (typeof zoneOrReason === "string") noteZoneLeftOut(draft, zone.at, apex, zoneOrReason);
  else putZone(draft, zone.at, apex, zoneOrReason);
}

/** The context of a `zone` statement: `what` is the apex, and the first scope is its block. */
type ZoneContext = ServersContext;

/** Converts the rules for queries, transfers and NOTIFY. */
function convertZoneRules(context: ZoneContext, type: string): DraftZone {
  const { draft, lists, what: apex, scopes } = context;
  const isSecondary = SECONDARY.has(type);
  const isSilent = type === NATIVE || sendsNoNotify(scopes, isSecondary);
  const notify = isSilent ? [] : convertServerList(context, findStatement(scopes, "also-notify"));
  const allowTransfer = convertZoneAccess(context, "allow-transfer");
  const allowNotify = isSecondary ? convertZoneAccess(context, "allow-notify") : [];
  const nsNotify = type === NATIVE ? {} : convertNsNotify(context, isSecondary);
  const clients = convertQueryList({ draft, lists, what: `zone ${apex}` }, scopes, apex);
  return { ...clients, ...omitEmptyZoneLists({ notify, allowTransfer, allowNotify }), ...nsNotify };
}

function convertServerList(context: ZoneContext, list: Statement | null): readonly string[] {
  if (list === null) return [];
  return convertRemoteList({ ...context, at: { ...list.at, zone: context.what } }, list);
}

function convertZoneAccess(
  { draft, lists, what: apex, scopes }: ZoneContext,
  name: string,
): AccessLists {
  const statement = findStatement(scopes, name);
  if (statement === null) return [];
  return convertAccessStatement(
    { draft, lists, at: { ...statement.at, zone: apex }, what: `zone ${apex}: ${name}` },
    statement,
  );
}

/** Returns the settings of a secondary zone, or the reason why it is left out. */
function convertSecondary(context: ZoneContext, rules: DraftZone): DraftZone | string {
  const zoneBlock = context.scopes[0]!;
  const primaries = convertServerList(context, findStatement([zoneBlock], "primaries", "masters"));
  if (primaries.length === 0) return "none of its primaries could be converted";

  const allowUpdateForwarding = convertZoneAccess(context, "allow-update-forwarding");
  return { primaries, ...rules, ...omitEmptyZoneLists({ allowUpdateForwarding }) };
}

/** Returns the settings of a primary zone, or the reason why it is left out. */
function convertPrimary(
  context: ZoneContext,
  zone: Statement,
  base: string,
  rules: DraftZone,
): DraftZone | string {
  const { draft, lists, what: apex, scopes } = context;
  const zoneBlock = scopes[0]!;
  const file = wordOf(findStatement([zoneBlock], "file")?.parts[1]);
  if (file === "") return "it has no file";
  const path = resolve(base, file);

  // A zone with an `update-policy` ignores `allow-update`.
  const policy = findStatement([zoneBlock], "update-policy");
  const allowUpdate =
    policy === null
      ? convertAllowUpdate(context)
      : convertPolicyToAccess(
          { draft, lists, at: { ...policy.at, zone: apex }, what: apex },
          policy,
        );
  const isDynamic = (policy ?? findStatement(scopes, "allow-update")) !== null;
  if (isDynamic) noteJournal(draft, base, zone, apex);

  return {
    file:
      readZoneType(zoneBlock) === NATIVE ? resolveNativeZoneFile(draft, apex, path, base) : path,
    ...rules,
    ...omitEmptyZoneLists({ allowUpdate }),
  };
}

/** Converts the rules of `allow-update` that require a key, and notes the others. */
function convertAllowUpdate(context: ZoneContext): AccessLists {
  const { draft, what: apex, scopes } = context;
  const update = findStatement(scopes, "allow-update");
  if (update === null) return [];

  return convertZoneAccess(context, "allow-update").filter((rule) => {
    if (typeof rule !== "string" && rule.key !== undefined) return true;
    noteZoneSetting(draft, update.at, apex, "allow-update: a rule without a key is left out");
    return false;
  });
}

/**
 * Converts an `update-policy` to access rules that admit its keys from any address outside the
 * blackhole. `context.what` is the apex.
 */
function convertPolicyToAccess(context: ListContext, policy: Statement): AccessLists {
  const { draft, what: apex } = context;
  const rules = convertUpdatePolicy(draft, apex, policy);
  draft.updateRules.set(apex, rules);

  // Write the keys that have rules as the access list `{ key a; key b; }`, and convert that.
  const names = [...draft.keys].filter(([, { id }]) => rules.has(id)).map(([name]) => name);
  const list = names.map((name) => ({ at: policy.at, parts: ["key", name] }));
  // `false`: the rules do not require TLS.
  return convertAccessEntries(context, list, false);
}
