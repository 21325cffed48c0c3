// SPDX-License-Identifier: Apache-2.0
/**
 * Finds zones by name, kind and state, and puts those with trouble first.
 *
 * All zones are looked at for each request, so that costs a few lookups in maps that are mostly empty.
 * A status is made only for the zones of one page.
 */
import { domainToASCII } from "node:url";
import { severityOf } from "../../base/common/faults.ts";
import { phaseOf } from "../../reconciler/core/serving.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import type { Host, ZoneTrouble } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { unicodeOf } from "./requests.ts";
import { createStatuses } from "./statuses.ts";
import type { FoundZones, SearchQuery } from "./zone-search-shapes.ts";

type Secondaries = ReadonlyMap<string, SecondaryStatus>;

/** Zones between two looks at the clock. */
const STEP = 500;
/** The first character of a cursor. The name of the zone follows. */
const RANKS = { named: 0, error: 1, warning: 2, other: 3 } as const;

export function* searchZones(
  host: Host,
  secondaries: Secondaries,
  query: SearchQuery,
  isShown: (apex: string) => boolean,
): Generator<void, FoundZones> {
  const { core } = host.loop;
  const { named, matches } = nameTest(query.find, (apex) => core.zones.has(apex) && isShown(apex));
  const counts = { total: 0, matched: 0, troubled: 0 };
  const [fromRank, after] = [Number(query.cursor[0] ?? 0), query.cursor.slice(1)];
  const byRank: string[][] = [[], [], [], []];
  let seen = 0;
  for (const zone of core.desired.zones) {
    if (++seen % STEP === 0) yield;
    const { apex } = zone;
    if (!isShown(apex)) continue;
    counts.total += 1;
    const trouble = troubleOf(host, secondaries, zone);
    if (trouble !== null) counts.troubled += 1;
    if (!matches(apex) || !isOfKind(host, zone, query.kind, trouble)) continue;
    if (!isInState(host, apex, query.state, trouble)) continue;
    counts.matched += 1;
    const rank = RANKS[apex === named ? "named" : (trouble?.severity ?? "other")];
    const isLater = rank > fromRank || (rank === fromRank && apex > after);
    if (isLater && byRank[rank]!.length <= query.limit) byRank[rank]!.push(`${rank}${apex}`);
  }
  const keys = byRank.flat();
  const statusOf = createStatuses(host, secondaries, 0);
  const zones: FoundZones["zones"][number][] = [];
  for (const key of keys.slice(0, query.limit)) {
    yield;
    // It may have been removed meanwhile.
    const record = core.zones.get(key.slice(1));
    if (record === undefined) continue;
    const { zone, faults } = record;
    const warnings = faults.filter((one) => severityOf(one) === "warning").length;
    zones.push(summaryOf(statusOf(zone.apex)!, troubleOf(host, secondaries, zone), warnings));
  }
  return { ...counts, zones, next: keys.length > query.limit ? keys[query.limit - 1]! : "" };
}

/** `named`: the zone of that very name, or else the one that a host of that name belongs to. */
export function nameTest(find: string, exists: (apex: string) => boolean) {
  const part = find.trim().toLowerCase().normalize("NFC");
  const ascii = /^[ -~]*$/.test(part) ? part : domainToASCII(part);
  const labels = ascii.replace(/\.$/, "").split(".");
  const named =
    ascii === "" ? undefined : labels.map((_, i) => `${labels.slice(i).join(".")}.`).find(exists);
  const matches = (apex: string): boolean =>
    apex.includes(part) || apex === named || (unicodeOf(apex)?.includes(part) ?? false);
  return { named, matches };
}

function isOfKind(host: Host, zone: Zone, kind: SearchQuery["kind"], trouble: ZoneTrouble | null) {
  if (kind === undefined) return true;
  if (kind === "primary") return isPrimary(zone);
  if (kind === "secondary") return isSecondary(zone);
  if (kind === "forward") return zone.forward !== undefined;
  if (isToBeSigned(zone)) return true;
  // Signatures stay for a while after `off`. Without any option they stay too, and that is a trouble.
  if (zone.dnssec === undefined && trouble === null) return false;
  return (host.services.zonePart(zone.apex).dnssec?.phase ?? "off") !== "off";
}

function isInState(
  { loop }: Host,
  apex: string,
  state: SearchQuery["state"],
  trouble: ZoneTrouble | null,
): boolean {
  if (state === undefined) return true;
  if (state === "trouble") return trouble !== null;
  const record = loop.core.zones.unsettled.get(apex);
  return state === (record === undefined ? "loaded" : phaseOf(loop.core, record));
}

/** The worst that is wrong with a zone. */
function troubleOf(host: Host, secondaries: Secondaries, zone: Zone): ZoneTrouble | null {
  const own = ownTrouble(host, secondaries, zone);
  if (own?.severity === "error") return own;
  const other = host.services.zoneTrouble(zone.apex);
  return other?.severity === "error" ? other : (own ?? other);
}

function ownTrouble({ loop, catalogs }: Host, secondaries: Secondaries, zone: Zone) {
  const record = loop.core.zones.unsettled.get(zone.apex);
  const phase = record === undefined ? "loaded" : phaseOf(loop.core, record);
  const transfer = isSecondary(zone) ? secondaries.get(zone.apex)?.lastError : null;
  const failure = transfer && `the transfer fails: ${transfer}`;
  if (phase === "loaded" || phase === "loading") {
    const text = failure || (zone.transfer.catalog && catalogs.statusOf(zone.apex)?.broken);
    const isServed = record?.inForce ?? true;
    return text ? ({ severity: isServed ? "warning" : "error", text } as const) : null;
  }
  // The fault of a secondary without data is only that it has no file.
  if (
    isSecondary(zone) &&
    phase !== "stale" &&
    record!.faults.every(({ place }) => place.line === 0)
  )
    return { severity: "error", text: failure || "no transfer has succeeded" } as const;
  const isError = (one: (typeof loop.core.refusal)[number]) => severityOf(one) === "error";
  const fault = record!.faults.find(isError) ?? record!.faults[0];
  const cause = fault ?? (record!.waiting === null ? undefined : loop.core.refusal.find(isError));
  const text = cause === undefined ? failure || "" : faultLine(cause);
  return { severity: phase === "stale" ? "warning" : "error", text } as const;
}

function summaryOf(status: ZoneStatus, trouble: ZoneTrouble | null, warnings: number) {
  const { zone, state, serial, owners, source, origin, dnssec } = status;
  const [steeredCount, answers] = [status.steeredCount ?? 0, status.answers ?? null];
  const figures = { serial, owners, steeredCount, answers, warnings };
  return { zone, unicode: unicodeOf(zone), state, source, origin, ...figures, dnssec, trouble };
}
