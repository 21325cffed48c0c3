// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews changed settings of zones. It finds clients and secondaries that are locked out,
 * signatures that stop validating, and settings that have no effect.
 */

import { listText } from "../../base/common/list-text.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { listUncoveredRules } from "../../steering/resource/access-rules.ts";
import { findMembership, isPrivate } from "../../steering/resource/catalog-membership.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { isToBeSigned, replacesSignatures } from "../../steering/resource/signing.ts";
import type {
  AccessRule,
  DesiredState,
  ProducedCatalog,
  Zone,
} from "../../steering/resource/types.ts";
import type { ServedNames } from "./served-names.ts";

/** The most zones or names that one line lists. */
export const NAMED_MAX = 5;

export const SECONDARIES_REFUSED =
  "secondaries are refused, because a zone with steered names is transferred only with `transferSteered: flatten`";

const BECOMES_PRIVATE = "the zone becomes private, so clients that it does not list are refused";

const LEAVES_CATALOG = "the private zone leaves its catalog, so secondaries drop it";

const BECOMES_PUBLIC = "the zone is no longer private, so everybody may query it";

const STAYS_SIGNED = "the zone stays signed until it gets `dnssec: off`";

const KEEPS_KEYS =
  "signed transfers from the primary are refused until `azimuth dnssec forget` removes this server's keys";

export function findSettingHarms(
  before: Pick<DesiredState, "zones">,
  put: readonly Zone[],
  served: ServedNames,
): string[] {
  return groupFindings(before, put, (old, zone) => [
    ...findQueryHarms(old, zone),
    ...findTransferHarms(old, zone),
    ...findSigningHarms(old, zone, served),
  ]);
}

/** Finds the zones that lock out clients, or that become public. */
export function findAccessHarms(
  before: Pick<DesiredState, "zones">,
  put: readonly Zone[],
): string[] {
  return groupFindings(before, put, findQueryHarms);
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
      ...(dropsSigning && served.isSigned(zone.apex) ? [STAYS_SIGNED] : []),
    ];
  });
}

/** Finds the zones that leave a produced catalog because they become private. */
export function warnOfDroppedMembers(
  before: Pick<DesiredState, "zones">,
  put: readonly Zone[],
  catalogs: readonly ProducedCatalog[] = [],
): string[] {
  return groupFindings(before, put, (old, zone) => {
    if (old === undefined || isPrivate(old) || !isPrivate(zone)) return [];
    const isDropped = (catalog: ProducedCatalog): boolean =>
      findMembership(catalog, old) === "listed" && findMembership(catalog, zone) === "omitted";
    return catalogs.some(isDropped) ? [LEAVES_CATALOG] : [];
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

/** By default, a zone with steered names refuses all transfers, regardless of `allowTransfer`. */
const refusesTransfers = ({ steered, transfer }: Zone): boolean =>
  steered.length > 0 && transfer.steered === "refuse";

export const refusesSecondaries = (zone: Zone): boolean =>
  zone.transfer.allowTransfer.length > 0 && refusesTransfers(zone);

/** Whether the zone's first steered name ends the transfers to its secondaries. */
export const endsTransfers = (old: Zone, zone: Zone): boolean =>
  old.steered.length === 0 && old.transfer.allowTransfer.length > 0 && refusesSecondaries(zone);

function findQueryHarms(old: Zone | undefined, zone: Zone): string[] {
  if (old === undefined) return [];

  // A catalog without `allowQuery` is open to its `allowTransfer`, which `findTransferHarms` reviews.
  if (old.transfer.allowQuery === undefined && zone.transfer.allowQuery === undefined) return [];

  const [before, after] = [findQueryRules(old.transfer), findQueryRules(zone.transfer)];
  if (after === undefined) return before === undefined ? [] : [BECOMES_PUBLIC];
  if (before === undefined) return [BECOMES_PRIVATE];

  // The old rules that admit clients which no new rule admits.
  const lost = listUncoveredRules(before, after);
  if (lost.length === 0) return [];
  return [`queries are no longer allowed from ${listText(lost.map(ruleText), NAMED_MAX)}`];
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
 * `dnssec` is a signing policy, "off" or absent. `replacesSignatures` holds for a secondary that drops
 * its primary's signatures, and signs with this server's keys.
 */
function findSigningHarms(old: Zone | undefined, zone: Zone, served: ServedNames): string[] {
  const policy = typeof zone.dnssec === "object" ? zone.dnssec : null;
  // Keys that are yet to be imported exist already, so they are assumed to match a DS.
  const signsWithNewKeys = replacesSignatures(zone) && !policy?.awaitsImport;
  const hadNoPolicy = old !== undefined && typeof old.dnssec !== "object";
  if (signsWithNewKeys && hadNoPolicy)
    return ["validators reject the new signatures until the parent has a DS for their key"];

  const stopsReplacing =
    old && replacesSignatures(old) && isSecondary(zone) && !replacesSignatures(zone);
  const harms = stopsReplacing ? [KEEPS_KEYS] : [];
  if (zone.dnssec === "off" && old?.dnssec !== "off")
    harms.push("the parent is asked to remove the DS, and the zone then stops validating");
  return harms.length > 0 && served.isSigned(zone.apex) ? harms : [];
}
