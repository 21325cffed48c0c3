// SPDX-License-Identifier: Apache-2.0
/**
 * Searches the zones by name, kind and state. The zone that the search text names comes first, then
 * zones with errors, those with warnings, and the rest.
 *
 * Each request examines all zones, so the work for one zone is only a few lookups in maps that are
 * mostly empty. A full status is built only for the zones of one page.
 */
import { domainToASCII } from "node:url";
import { severityOf } from "../../base/common/faults.ts";
import { getShownPhase } from "../../reconciler/core/serving.ts";
import type { ZoneRecord } from "../../reconciler/core/state.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import type { Host, ZoneTrouble } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { refusesSomeClients } from "../../steering/resource/access-rules.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { punycodeToUnicode } from "./requests.ts";
import { createStatuses } from "./statuses.ts";
import type { FoundZones, SearchQuery } from "./zone-search-shapes.ts";

type Secondaries = ReadonlyMap<string, SecondaryStatus>;

const ZONES_PER_YIELD = 500;
/** The order of the results. A cursor is the digit of a rank, followed by the name of a zone. */
const RANKS = { named: 0, error: 1, warning: 2, other: 3 } as const;

/** Returns one page of the matching zones. Zones that fail `isShown` are not even counted. */
export function* searchZones(
  host: Host,
  secondaries: Secondaries,
  query: SearchQuery,
  isShown: (apex: string) => boolean,
): Generator<void, FoundZones> {
  const { core } = host.loop;
  const { named, matches } = createZoneNameTest(
    query.find,
    (apex) => core.zones.has(apex) && isShown(apex),
  );

  // Count all zones, and keep the cursors of the matches after `query.cursor`: up to one more than
  // a page in each rank.
  const counts = { total: 0, matched: 0, troubled: 0 };
  const isAfterCursor = createCursorTest(query.cursor);
  // One list for each of RANKS. `core.desired.zones` is sorted by name, so each list is too.
  const byRank: string[][] = [[], [], [], []];
  let zoneCount = 0;
  for (const zone of core.desired.zones) {
    if (++zoneCount % ZONES_PER_YIELD === 0) yield;
    const { apex } = zone;
    if (!isShown(apex)) continue;
    counts.total += 1;

    const trouble = findWorstTrouble(host, secondaries, zone);
    if (trouble !== null) counts.troubled += 1;
    if (!matches(apex) || !isOfKind(host, zone, query.kind, trouble)) continue;
    if (!isInState(host, apex, query.state, trouble)) continue;
    counts.matched += 1;

    const rank = RANKS[apex === named ? "named" : (trouble?.severity ?? "other")];
    const isKept = isAfterCursor(rank, apex) && byRank[rank]!.length <= query.limit;
    if (isKept) byRank[rank]!.push(`${rank}${apex}`);
  }

  const cursors = byRank.flat();
  // The 0 leaves the steered names out of each status.
  const readStatus = createStatuses(host, secondaries, 0);
  const zones: FoundZones["zones"][number][] = [];
  for (const cursor of cursors.slice(0, query.limit)) {
    yield;
    // The zone may have been removed during a yield.
    const record = core.zones.get(cursor.slice(1));
    if (record === undefined) continue;
    const { zone } = record;
    const status = readStatus(zone.apex)!;
    zones.push({
      ...summarizeZone(status, findWorstTrouble(host, secondaries, zone), countWarnings(record)),
      ...(refusesSomeClients(findQueryRules(zone.transfer)) && { private: true }),
    });
  }
  return { ...counts, zones, next: cursors.length > query.limit ? cursors[query.limit - 1]! : "" };
}

function createCursorTest(cursor: string): (rank: number, apex: string) => boolean {
  const [fromRank, after] = [Number(cursor[0] ?? 0), cursor.slice(1)];
  return (rank, apex) => rank > fromRank || (rank === fromRank && apex > after);
}

function countWarnings({ faults }: ZoneRecord): number {
  return faults.filter((fault) => severityOf(fault) === "warning").length;
}

/**
 * Creates the test for the search text. `named` is the zone of exactly that name, or else the zone
 * that contains a host of that name.
 */
export function createZoneNameTest(find: string, exists: (apex: string) => boolean) {
  const searchText = find.trim().toLowerCase().normalize("NFC");
  // A text that is not printable ASCII is converted to Punycode.
  const ascii = /^[ -~]*$/.test(searchText) ? searchText : domainToASCII(searchText);
  const labels = ascii.replace(/\.$/, "").split(".");
  // Try the name and then its ancestors: `www.example.org.`, `example.org.`, `org.`.
  const named =
    ascii === "" ? undefined : labels.map((_, i) => `${labels.slice(i).join(".")}.`).find(exists);
  const matches = (apex: string): boolean =>
    apex.includes(searchText) ||
    apex === named ||
    (punycodeToUnicode(apex)?.includes(searchText) ?? false);
  return { named, matches };
}

function isOfKind(host: Host, zone: Zone, kind: SearchQuery["kind"], trouble: ZoneTrouble | null) {
  if (kind === undefined) return true;
  if (kind === "primary") return isPrimary(zone);
  if (kind === "secondary") return isSecondary(zone);
  if (kind === "forward") return zone.forward !== undefined;
  if (isToBeSigned(zone)) return true;

  // The kind is "signed". A zone keeps its signatures for a while after `dnssec: off`. It also
  // keeps them if the option is removed, which counts as trouble.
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
  // `unsettled` has the zones that are not served in their latest version. All others are loaded.
  const record = loop.core.zones.unsettled.get(apex);
  return state === (record === undefined ? "loaded" : getShownPhase(loop.core, record));
}

function findWorstTrouble(host: Host, secondaries: Secondaries, zone: Zone): ZoneTrouble | null {
  const loadTrouble = findLoadTrouble(host, secondaries, zone);
  if (loadTrouble?.severity === "error") return loadTrouble;
  const serviceTrouble = host.services.zoneTrouble(zone.apex);
  return serviceTrouble?.severity === "error" ? serviceTrouble : (loadTrouble ?? serviceTrouble);
}

function findLoadTrouble({ loop, catalogs }: Host, secondaries: Secondaries, zone: Zone) {
  const record = loop.core.zones.unsettled.get(zone.apex);
  const phase = record === undefined ? "loaded" : getShownPhase(loop.core, record);
  const transferError = isSecondary(zone) ? secondaries.get(zone.apex)?.lastError : null;
  const failure = transferError && `the transfer fails: ${transferError}`;

  // A zone that loads well can still have failing transfers, or be a broken catalog.
  if (phase === "loaded" || phase === "loading") {
    const text = failure || (zone.transfer.catalog && catalogs.statusOf(zone.apex)?.broken);
    const isServed = record?.inForce ?? true;
    return text ? ({ severity: isServed ? "warning" : "error", text } as const) : null;
  }

  // The zone is stale (an older version is served) or not served. A secondary without data has only
  // the fault that its file is missing, which has no line and explains nothing.
  const lacksTransfer =
    isSecondary(zone) && phase !== "stale" && record!.faults.every(({ place }) => place.line === 0);
  if (lacksTransfer)
    return { severity: "error", text: failure || "no transfer has succeeded" } as const;

  const isError = (fault: (typeof loop.core.refusal)[number]) => severityOf(fault) === "error";
  const fault = record!.faults.find(isError) ?? record!.faults[0];
  // The cause is the zone's own fault. Without one, a compiled version may be `waiting` because the
  // table's last publication was refused; `core.refusal` says why.
  const cause = fault ?? (record!.waiting === null ? undefined : loop.core.refusal.find(isError));
  const text = cause === undefined ? failure || "" : faultLine(cause);
  return { severity: phase === "stale" ? "warning" : "error", text } as const;
}

function summarizeZone(status: ZoneStatus, trouble: ZoneTrouble | null, warnings: number) {
  const { zone, state, serial, owners, source, origin, dnssec } = status;
  const [steeredCount, answers] = [status.steeredCount ?? 0, status.answers];
  const figures = { serial, owners, steeredCount, answers, warnings };
  return {
    zone,
    unicode: punycodeToUnicode(zone),
    state,
    source,
    origin,
    ...figures,
    dnssec,
    trouble,
  };
}
