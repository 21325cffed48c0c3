// SPDX-License-Identifier: Apache-2.0
/** The harms of a change to the list of zones, to their settings or to their steered names. */

import { addressFromText } from "../base/address.ts";
import { listText } from "../base/list-text.ts";
import { sameValue } from "../base/same-value.ts";
import type { ListChanges } from "../base/sorted-list.ts";
import { Type } from "../dns/iana.ts";
import { nameToText } from "../dns/names.ts";
import { apexOf, zoneAt } from "../resource/changes.ts";
import { isPrimary, isSecondary } from "../resource/roles.ts";
import { isToBeSigned, replacesSignatures } from "../resource/signing.ts";
import { changedNames } from "../resource/steered-names.ts";
import type { AccessRule, DesiredState, Zone } from "../resource/types.ts";
import { createHiddenNames, type IsZone } from "./hidden-names.ts";
import type { ServedNames } from "./served-names.ts";

/** Zones or names in one line. */
const NAMED_MAX = 5;
/** Each search for hidden names reads all names of the parent. */
const HIDING_MAX = 20;
const REFUSED = "secondaries are refused, because steered names need `transferSteered: flatten`";
const STAYS_SIGNED = "the zone stays signed until it gets `dnssec: off`";
const KEEPS_KEYS =
  "signed transfers from the primary are refused until `azimuth dnssec forget` removes this server's keys";

/** `changes.put` may have unchanged zones. Zones with the same harm share a line. `all`: if `before` is an excerpt. */
export function reviewZones(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  served: ServedNames,
  all = before,
): string[] {
  const hiding: string[] = [];
  const [ended, given] = [new Set(removed), new Set(put.map(apexOf))];
  const isZone: IsZone = (name) =>
    given.has(name) || (!ended.has(name) && zoneAt(all, name) !== undefined);
  for (const zone of put) {
    if (hiding.length >= HIDING_MAX) break;
    const old = zoneAt(before, zone.apex);
    if (!old) hiding.push(...hiddenBy(zone, served));
    if (zone.steered.length > 0)
      hiding.push(...hiddenSteering(old, zone, isZone).slice(0, HIDING_MAX));
  }
  const others = linesOf(before, put, (old, zone) => [
    ...transferHarms(old, zone),
    ...signingHarms(old, zone, served),
  ]);
  return [...endedZones(removed), ...hiding, ...others];
}

/** New settings that do not have the effect that their author expects. They take nothing away, so they are no harms. */
export function idleSettings(
  before: Pick<DesiredState, "zones">,
  put: readonly Zone[],
  served: ServedNames,
): string[] {
  return linesOf(before, put, (old, zone) => {
    const [had = [], rules] = [old?.transfer.allowTransfer, zone.transfer.allowTransfer];
    const isHarm = had.length > 0 && !refusesAll(old!);
    const isRefused = refusesAll(zone) && rules.length > 0 && !isHarm && !sameValue(had, rules);
    const isUnset = old !== undefined && isToBeSigned(old) && zone.dnssec === undefined;
    return [
      ...(isRefused ? [REFUSED] : []),
      ...(isUnset && served.isSigned(zone.apex) ? [STAYS_SIGNED] : []),
    ];
  });
}

function linesOf(
  before: Pick<DesiredState, "zones">,
  zones: readonly Zone[],
  find: (old: Zone | undefined, zone: Zone) => readonly string[],
): string[] {
  const zonesBy = new Map<string, string[]>();
  for (const zone of zones) {
    for (const text of find(zoneAt(before, zone.apex), zone)) {
      if (!zonesBy.has(text)) zonesBy.set(text, []);
      zonesBy.get(text)!.push(zone.apex);
    }
  }
  return [...zonesBy].map(([text, apexes]) => `${listText(apexes, NAMED_MAX)}: ${text}`);
}

/** Warnings for a new zone whose parent is on this server. They are no harms: the parent may be changed next. */
export function trustWarnings(
  { apex, dnssec }: Zone,
  hasKeys: boolean,
  served: ServedNames,
): string[] {
  const types = served.inSignedParent(apex);
  if (types === null) return [];
  if (!types.includes(Type.NS))
    return [`${apex}: validators reject it until its signed parent has a delegation`];
  const policy = typeof dnssec === "object" ? dnssec : null;
  if (!types.includes(Type.DS) || hasKeys || policy?.awaitsImport) return [];
  const why = policy
    ? "unless it gets the key of its parent's DS"
    : "because it is not signed and its parent has a DS";
  return [`${apex}: validators reject it, ${why}`];
}

/** For zones with other flattened records that keep their serial: an edit of steering in the files raises only that of a signed zone. */
export function staleSecondaries(apexes: readonly string[]): string[] {
  const harm = "secondaries keep the old records of steered names until the serial rises";
  return apexes.length === 0 ? [] : [`${listText(apexes, NAMED_MAX)}: ${harm}`];
}

export function endedZones(apexes: readonly string[]): string[] {
  if (apexes.length === 0) return [];
  const what = apexes.length === 1 ? "the zone is" : "these zones are";
  return [`${listText(apexes, NAMED_MAX)}: ${what} no longer served`];
}

/** `membersOf`: undefined if their number is not known. */
export function endedCatalogs(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  membersOf: (apex: string) => number | undefined,
): string[] {
  const plain = put.filter(({ transfer }) => !transfer.catalog).map(apexOf);
  return [...removed, ...plain].flatMap((apex) => {
    const members = zoneAt(before, apex)?.transfer.catalog ? membersOf(apex) : 0;
    const harm = `${apex}: the zones of this catalog are no longer served`;
    return members === 0 ? [] : `${harm}${members ? `: ${members}` : ""}`;
  });
}

function hiddenBy({ apex }: Zone, served: ServedNames): string[] {
  const hidden = served.hiddenBy(apex);
  return hidden === null ? [] : [hiddenText(apex, hidden)];
}

function hiddenSteering(old: Zone | undefined, { apex, steered }: Zone, isZone: IsZone): string[] {
  const hidden = createHiddenNames(apex, isZone);
  for (const [owner, was] of changedNames(old?.steered ?? [], steered))
    if (was === undefined) hidden.addSteered(owner);
  return hidden.harms();
}

export function hiddenText(
  apex: string,
  hidden: NonNullable<ReturnType<ServedNames["hiddenBy"]>>,
): string {
  const names = [...new Set(hidden.sets.map(({ owner }) => nameToText(owner)))].sort();
  return `${listText(names, NAMED_MAX)}: hidden in ${hidden.parent} by the new zone ${apex}`;
}

const refusesAll = ({ steered, transfer }: Zone): boolean =>
  steered.length > 0 && transfer.steered === "refuse";

function transferHarms(old: Zone | undefined, zone: Zone): string[] {
  if (old === undefined || old.transfer.allowTransfer.length === 0 || refusesAll(old)) return [];
  const rules = zone.transfer.allowTransfer;
  if (refusesAll(zone) && rules.length > 0) return [REFUSED];
  const lost = old.transfer.allowTransfer.filter((rule) => !rules.some((by) => covers(by, rule)));
  if (lost.length === 0) return [];
  return [`transfers are no longer allowed to ${listText(lost.map(ruleText), NAMED_MAX)}`];
}

/** Whether `wide` allows every client of `rule`. */
function covers(wide: AccessRule, rule: AccessRule): boolean {
  if ((wide.tls && !rule.tls) || (wide.key !== null && wide.key !== rule.key)) return false;
  if (wide.prefix === null || wide.prefix === rule.prefix) return true;
  return rule.prefix !== null && bitsOf(rule.prefix).startsWith(bitsOf(wide.prefix));
}

/** The size of its addresses, and its bits. */
function bitsOf(prefix: string): string {
  const [address = "", length = "128"] = prefix.split("/");
  const octets = [...(addressFromText(address) ?? [])];
  const bits = octets.map((one) => one.toString(2).padStart(8, "0")).join("");
  return `${octets.length} ${bits.slice(0, Number(length))}`;
}

function ruleText({ prefix, key }: AccessRule): string {
  return `${prefix ?? "any address"}${key === null ? "" : ` with the key ${key}`}`;
}

function signingHarms(old: Zone | undefined, zone: Zone, served: ServedNames): string[] {
  const policy = typeof zone.dnssec === "object" ? zone.dnssec : null;
  const isReplaced = replacesSignatures(zone) && !policy?.awaitsImport;
  if (isReplaced && old !== undefined && typeof old.dnssec !== "object")
    return ["validators reject the new signatures until the parent has a DS for their key"];
  const isDropped =
    old && replacesSignatures(old) && isSecondary(zone) && !replacesSignatures(zone);
  const harms = isDropped ? [KEEPS_KEYS] : [];
  if (zone.dnssec === "off" && old?.dnssec !== "off")
    harms.push("the parent is asked to remove the DS, and the zone then stops validating");
  return harms.length > 0 && served.isSigned(zone.apex) ? harms : [];
}

/** The zones whose records after a change are neither in the table nor in a file. */
export function unknownZones(
  before: DesiredState,
  { removed, put }: ListChanges<Zone>,
): Set<string> {
  const isKnown = (zone: Zone, old = zoneAt(before, zone.apex)): boolean =>
    isPrimary(zone) || (old !== undefined && isSecondary(old) && isSecondary(zone));
  return new Set([...removed, ...put.filter((zone) => !isKnown(zone)).map(({ apex }) => apex)]);
}
