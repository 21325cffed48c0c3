// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the harms of a change to the list of zones, to their settings or to their steered names:
 * zones that are no longer served, names that another zone hides, clients and secondaries that are
 * locked out, and signatures that stop validating. Each harm is a line of warning for the operator.
 */

import { listText } from "../../base/common/list-text.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { listUncoveredRules } from "../../steering/resource/access-rules.ts";
import { apexOf, findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import { isToBeSigned, replacesSignatures } from "../../steering/resource/signing.ts";
import { diffSteeredNames } from "../../steering/resource/steered-names.ts";
import type { AccessRule, DesiredState, Zone } from "../../steering/resource/types.ts";
import { createHiddenNames, type IsZone } from "./hidden-names.ts";
import type { ServedNames } from "./served-names.ts";

/** The most zones or names that one line lists. */
const NAMED_MAX = 5;
/** The search for hidden names stops after so many lines, since each search reads all names of the parent zone. */
const HIDING_MAX = 20;
const SECONDARIES_REFUSED =
  "secondaries are refused, because a zone with steered names is transferred only with `transferSteered: flatten`";
const BECOMES_PRIVATE = "the zone becomes private, so clients outside allowQuery are refused";
const BECOMES_PUBLIC = "the zone is no longer private, so everybody may query it";
const STAYS_SIGNED = "the zone stays signed until it gets `dnssec: off`";
const KEEPS_KEYS =
  "signed transfers from the primary are refused until `azimuth dnssec forget` removes this server's keys";

/**
 * Returns the harms of removing some zones and of adding or replacing others (`put`), which may
 * include unchanged zones. `all` has all zones before the change, for when `before` has only some.
 */
export function reviewZones(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  served: ServedNames,
  all = before,
): string[] {
  const removedApexes = new Set(removed);
  const putApexes = new Set(put.map(apexOf));
  const isZoneAfter: IsZone = (name) =>
    putApexes.has(name) || (!removedApexes.has(name) && findZoneByApex(all, name) !== undefined);

  // A zone hides the names at and below its apex that its parent has. So a new zone may hide old
  // names, and an old child zone may hide newly steered ones.
  const hiding: string[] = [];
  for (const zone of put) {
    if (hiding.length >= HIDING_MAX) break;
    const old = findZoneByApex(before, zone.apex);
    if (!old) hiding.push(...findNamesHiddenBy(zone, served));
    if (zone.steered.length > 0)
      hiding.push(...findHiddenSteering(old, zone, isZoneAfter).slice(0, HIDING_MAX));
  }

  const settingHarms = groupFindings(before, put, (old, zone) => [
    ...findQueryHarms(old, zone),
    ...findTransferHarms(old, zone),
    ...findSigningHarms(old, zone, served),
  ]);
  return [...warnOfRemovedZones(removed), ...hiding, ...settingHarms];
}

/**
 * Warns of new settings that will not have the effect that the operator expects. They take nothing
 * away, so they are not harms.
 */
export function warnOfIneffectiveSettings(
  before: Pick<DesiredState, "zones">,
  put: readonly Zone[],
  served: ServedNames,
): string[] {
  return groupFindings(before, put, (old, zone) => {
    // The warning is for new `allowTransfer` rules that cannot work, because the zone refuses all
    // transfers. If transfers have worked so far, their refusal is a harm, which `reviewZones`
    // reports.
    const oldRules = old?.transfer.allowTransfer ?? [];
    const rules = zone.transfer.allowTransfer;
    const hadTransfers = oldRules.length > 0 && !refusesTransfers(old!);
    const hasNewRules = rules.length > 0 && !sameValue(oldRules, rules);
    const hasUselessRules = refusesTransfers(zone) && !hadTransfers && hasNewRules;

    // Leaving `dnssec` out does not end the signing; only `dnssec: off` does.
    const dropsSigning = old !== undefined && isToBeSigned(old) && zone.dnssec === undefined;
    return [
      ...(hasUselessRules ? [SECONDARIES_REFUSED] : []),
      ...findUnservedSecondaries(old, zone),
      ...(dropsSigning && served.isSigned(zone.apex) ? [STAYS_SIGNED] : []),
    ];
  });
}

/** One line for each text that `find` returns, with the zones that it was found for. */
function groupFindings(
  before: Pick<DesiredState, "zones">,
  zones: readonly Zone[],
  find: (old: Zone | undefined, zone: Zone) => readonly string[],
): string[] {
  const apexesByText = new Map<string, string[]>();
  for (const zone of zones) {
    for (const text of find(findZoneByApex(before, zone.apex), zone)) {
      if (!apexesByText.has(text)) apexesByText.set(text, []);
      apexesByText.get(text)!.push(zone.apex);
    }
  }
  return [...apexesByText].map(([text, apexes]) => `${listText(apexes, NAMED_MAX)}: ${text}`);
}

/**
 * Warns if validators would reject a new zone whose signed parent is on this server. These are not
 * harms, because the parent may be changed next.
 */
export function warnOfBrokenTrust(
  { apex, dnssec }: Zone,
  hasKeys: boolean,
  served: ServedNames,
): string[] {
  const types = served.inSignedParent(apex);
  if (types === null) return [];
  if (!types.includes(Type.NS))
    return [`${apex}: validators reject it until its signed parent has a delegation`];

  // `dnssec` is a signing policy, "off", or absent.
  const policy = typeof dnssec === "object" ? dnssec : null;
  // Without a DS nothing is validated. Keys that exist, or are yet to be imported, are assumed to
  // match it.
  if (!types.includes(Type.DS) || hasKeys || policy?.awaitsImport) return [];
  const cause = policy
    ? "unless it gets the key of its parent's DS"
    : "because it is not signed and its parent has a DS";
  return [`${apex}: validators reject it, ${cause}`];
}

/**
 * Words the warning for zones whose flattened records have changed without a new serial. An edit of
 * steering in the files raises the serial only of a signed zone.
 */
export function warnOfStaleSecondaries(apexes: readonly string[]): string[] {
  const harm = "secondaries keep the old records of steered names until the serial rises";
  return apexes.length === 0 ? [] : [`${listText(apexes, NAMED_MAX)}: ${harm}`];
}

export function warnOfRemovedZones(apexes: readonly string[]): string[] {
  if (apexes.length === 0) return [];
  const subject = apexes.length === 1 ? "the zone is" : "these zones are";
  return [`${listText(apexes, NAMED_MAX)}: ${subject} no longer served`];
}

/** For catalogs that are removed, or become ordinary zones. `countMembers` returns undefined if the number is not known. */
export function warnOfRemovedCatalogs(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  countMembers: (apex: string) => number | undefined,
): string[] {
  const ordinary = put.filter(({ transfer }) => !transfer.catalog).map(apexOf);
  return [...removed, ...ordinary].flatMap((apex) => {
    // A zone that was no catalog counts as 0 members, and gets no line. An unknown number gets a
    // line without a count.
    const members = findZoneByApex(before, apex)?.transfer.catalog ? countMembers(apex) : 0;
    const harm = `${apex}: the zones of this catalog are no longer served`;
    return members === 0 ? [] : `${harm}${members ? `: ${members}` : ""}`;
  });
}

/** The names of its parent that a new zone hides. */
function findNamesHiddenBy({ apex }: Zone, served: ServedNames): string[] {
  const hidden = served.hiddenBy(apex);
  return hidden === null ? [] : [describeHiddenNames(apex, hidden)];
}

/** The newly steered names of a zone that one of its child zones hides. */
function findHiddenSteering(
  old: Zone | undefined,
  { apex, steered }: Zone,
  isZone: IsZone,
): string[] {
  const hidden = createHiddenNames(apex, isZone);
  for (const [owner, oldSteering] of diffSteeredNames(old?.steered ?? [], steered))
    if (oldSteering === undefined) hidden.addSteered(owner);
  return hidden.harms();
}

export function describeHiddenNames(
  apex: string,
  hidden: NonNullable<ReturnType<ServedNames["hiddenBy"]>>,
): string {
  const names = [...new Set(hidden.sets.map(({ owner }) => nameToText(owner)))].sort();
  return `${listText(names, NAMED_MAX)}: hidden in ${hidden.parent} by the new zone ${apex}`;
}

/** By default, a zone with steered names refuses all transfers, regardless of `allowTransfer`. */
export const refusesTransfers = ({ steered, transfer }: Zone): boolean =>
  steered.length > 0 && transfer.steered === "refuse";

/** A zone without `allowQuery` is public, and one with it is private. */
function findQueryHarms(old: Zone | undefined, zone: Zone): string[] {
  if (old === undefined) return [];

  const [before, after] = [old.transfer.allowQuery, zone.transfer.allowQuery];
  if (after === undefined) return before === undefined ? [] : [BECOMES_PUBLIC];
  if (before === undefined) return [BECOMES_PRIVATE];

  // The old rules that admit clients which no new rule admits.
  const lost = listUncoveredRules(before, after);
  if (lost.length === 0) return [];
  return [`queries are no longer allowed from ${listText(lost.map(ruleText), NAMED_MAX)}`];
}

/**
 * Finds secondaries that `allowTransfer` admits and `allowQuery` does not. They fail, because a
 * secondary queries the SOA before each transfer.
 */
function findUnservedSecondaries(old: Zone | undefined, { transfer }: Zone): string[] {
  const { allowQuery, allowTransfer } = transfer;
  const isUnchanged =
    sameValue(old?.transfer.allowQuery, allowQuery) &&
    sameValue(old?.transfer.allowTransfer, allowTransfer);
  if (allowQuery === undefined || isUnchanged) return [];

  const refused = listUncoveredRules(allowTransfer, allowQuery).map(ruleText);
  if (refused.length === 0) return [];
  return [
    `allowTransfer admits ${listText(refused, NAMED_MAX)}, but allowQuery refuses their queries for the SOA`,
  ];
}

function findTransferHarms(old: Zone | undefined, zone: Zone): string[] {
  if (old === undefined || old.transfer.allowTransfer.length === 0 || refusesTransfers(old))
    return [];

  const rules = zone.transfer.allowTransfer;
  if (refusesTransfers(zone) && rules.length > 0) return [SECONDARIES_REFUSED];

  const lost = listUncoveredRules(old.transfer.allowTransfer, rules);
  if (lost.length === 0) return [];
  return [`transfers are no longer allowed to ${listText(lost.map(ruleText), NAMED_MAX)}`];
}

function ruleText({ prefix, key, certificate }: AccessRule): string {
  const name = certificate === undefined ? "" : ` as ${certificate}`;
  return `${prefix ?? "any address"}${key === null ? "" : ` with the key ${key}`}${name}`;
}

/**
 * There are three harms. A zone begins to replace the signatures of its source with new keys,
 * unless it waits for the import of existing ones (`awaitsImport`). A secondary stops replacing
 * them, but still has its keys. Or `dnssec: off` is set. The last two count only for a zone that
 * this server signs now.
 */
function findSigningHarms(old: Zone | undefined, zone: Zone, served: ServedNames): string[] {
  const policy = typeof zone.dnssec === "object" ? zone.dnssec : null;
  const signsWithOwnKeys = replacesSignatures(zone) && !policy?.awaitsImport;
  const hadNoPolicy = old !== undefined && typeof old.dnssec !== "object";
  if (signsWithOwnKeys && hadNoPolicy)
    return ["validators reject the new signatures until the parent has a DS for their key"];

  const stopsReplacing =
    old && replacesSignatures(old) && isSecondary(zone) && !replacesSignatures(zone);
  const harms = stopsReplacing ? [KEEPS_KEYS] : [];
  if (zone.dnssec === "off" && old?.dnssec !== "off")
    harms.push("the parent is asked to remove the DS, and the zone then stops validating");
  return harms.length > 0 && served.isSigned(zone.apex) ? harms : [];
}

/** The zones whose records after a change are neither in the table nor in a file. */
export function listZonesWithUnknownRecords(
  before: DesiredState,
  { removed, put }: ListChanges<Zone>,
): Set<string> {
  // A primary has its records in a file. A zone that stays a secondary has them in the table. A new
  // secondary has none yet.
  const isKnown = (zone: Zone): boolean => {
    const old = findZoneByApex(before, zone.apex);
    return isPrimary(zone) || (old !== undefined && isSecondary(old) && isSecondary(zone));
  };
  return new Set([...removed, ...put.filter((zone) => !isKnown(zone)).map(({ apex }) => apex)]);
}
