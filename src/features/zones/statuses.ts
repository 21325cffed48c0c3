// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the status of a zone for the API and `azimuth zones`: its source, serial, state, faults,
 * transfers, catalog and steered names.
 */

import { errorsFirst } from "../../base/common/faults.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { getShownPhase } from "../../reconciler/core/serving.ts";
import type { CatalogStatus } from "../../reconciler/desired/catalogs.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { readersEnd } from "../../runtime/dataplane/reader-counts.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import { answersByZone } from "../../runtime/dataplane/zone-tallies.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { countNames, iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { findOrigin } from "./resource.ts";

type Secondaries = ReadonlyMap<string, SecondaryStatus>;

/**
 * Returns a function that builds the status of one zone, or null if there is no such zone. It is
 * made for one request, because the counts of answers are read only once.
 */
export function createStatuses(
  host: Host,
  secondaries: Secondaries,
  steeredMax = Number.POSITIVE_INFINITY,
): (apex: string) => ZoneStatus | null {
  const { loop, catalogs } = host;
  const counted = answersByZone(loop.publisher.zoneTallies, readersEnd(host.data)).zones;
  const answers = new Map(counted.map((tally) => [nameToText(tally.apex), tally.answers]));

  return (apex) => {
    const record = loop.core.zones.get(apex);
    if (record === undefined) return null;

    const { zone } = record;
    return {
      zone: apex,
      source: classifySource(zone),
      origin: findOrigin(host, zone),
      secondary: describeSecondary(zone, secondaries),
      member: catalogs.memberOf(apex),
      catalog: describeCatalog(catalogs.statusOf(apex)),
      serial: record.serial,
      owners: record.owners,
      file: zone.file,
      state: getShownPhase(loop.core, record),
      faults: errorsFirst(record.faults).map(faultLine),
      loadedAt: record.loadedAt === null ? null : host.timeText(record.loadedAt),
      answers: answers.get(apex) ?? null,
      ...describeSteeredNames(zone, steeredMax),
      ...host.services.zonePart(apex),
    };
  };
}

function describeSteeredNames(
  zone: Zone,
  max: number,
): Pick<ZoneStatus, "steered" | "steeredCount"> {
  const shownNames = [...iterateSteeredNames(zone.steered).take(max)];
  const steered = shownNames.map(({ owner, types, policy }) => ({ owner, types, policy }));
  const steeredCount = countNames(zone.steered);
  return steeredCount > steered.length ? { steered, steeredCount } : { steered };
}

function classifySource({ transfer, forward, isFromApi }: Zone): ZoneStatus["source"] {
  if (forward !== undefined) return "forward";
  if (transfer.primaries.length > 0) return "secondary";
  return isFromApi || transfer.allowUpdate.length > 0 ? "dynamic" : "file";
}

function describeSecondary(zone: Zone, secondaries: Secondaries): ZoneStatus["secondary"] {
  const status = secondaries.get(zone.apex);
  if (status === undefined || classifySource(zone) !== "secondary") return null;

  const formatTime = (ms: number | null): string | null => (ms ? new Date(ms).toISOString() : null);
  return {
    primary: status.primary,
    busy: status.busy,
    error: status.lastError,
    confirmedAt: formatTime(status.confirmedAt),
    nextAt: formatTime(status.nextAt),
    expiresAt: formatTime(status.expiresAt),
  };
}

function describeCatalog(status: CatalogStatus | null): ZoneStatus["catalog"] {
  if (status === null) return null;
  const clashes = status.clashes.map(({ zone, owner }) => ({ zone, owner }));
  return { ...status, clashes };
}
