// SPDX-License-Identifier: Apache-2.0
/** The state of a zone, as the list of zones shows it. */

import { errorsFirst } from "../../base/common/faults.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { phaseOf } from "../../reconciler/core/serving.ts";
import type { CatalogStatus } from "../../reconciler/desired/catalogs.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { readersEnd } from "../../runtime/dataplane/reader-counts.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import { answersByZone } from "../../runtime/dataplane/zone-tallies.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { countNames, namesIn } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { findOrigin } from "./resource.ts";

type Secondaries = ReadonlyMap<string, SecondaryStatus>;

/** For one request: answers are counted once. The function gives null if there is no such zone. */
export function createStatuses(
  host: Host,
  secondaries: Secondaries,
  steeredMax = Number.POSITIVE_INFINITY,
): (apex: string) => ZoneStatus | null {
  const { loop, catalogs } = host;
  const counted = answersByZone(loop.publisher.zoneTallies, readersEnd(host.data)).zones;
  const answers = new Map(counted.map((one) => [nameToText(one.apex), one.answers]));
  return (apex) => {
    const record = loop.core.zones.get(apex);
    if (record === undefined) return null;
    const { zone } = record;
    return {
      zone: apex,
      source: sourceOf(zone),
      origin: findOrigin(host, zone),
      secondary: secondaryOf(zone, secondaries),
      member: catalogs.memberOf(apex),
      catalog: catalogOf(catalogs.statusOf(apex)),
      serial: record.serial,
      owners: record.owners,
      file: zone.file,
      state: phaseOf(loop.core, record),
      faults: errorsFirst(record.faults).map(faultLine),
      loadedAt: record.loadedAt === null ? null : host.timeText(record.loadedAt),
      answers: answers.get(apex) ?? null,
      ...steeredOf(zone, steeredMax),
      ...host.services.zonePart(apex),
    };
  };
}

function steeredOf(zone: Zone, max: number): Pick<ZoneStatus, "steered" | "steeredCount"> {
  const first = [...namesIn(zone.steered).take(max)];
  const steered = first.map(({ owner, types, policy }) => ({ owner, types, policy }));
  const steeredCount = countNames(zone.steered);
  return steeredCount > steered.length ? { steered, steeredCount } : { steered };
}

function sourceOf({ transfer, forward, isFromApi }: Zone): ZoneStatus["source"] {
  if (forward !== undefined) return "forward";
  if (transfer.primaries.length > 0) return "secondary";
  return isFromApi || transfer.allowUpdate.length > 0 ? "dynamic" : "file";
}

function secondaryOf(zone: Zone, secondaries: Secondaries): ZoneStatus["secondary"] {
  const status = secondaries.get(zone.apex);
  if (status === undefined || sourceOf(zone) !== "secondary") return null;
  const time = (ms: number | null): string | null => (ms ? new Date(ms).toISOString() : null);
  return {
    primary: status.primary,
    busy: status.busy,
    error: status.lastError,
    confirmedAt: time(status.confirmedAt),
    nextAt: time(status.nextAt),
    expiresAt: time(status.expiresAt),
  };
}

function catalogOf(status: CatalogStatus | null): ZoneStatus["catalog"] {
  if (status === null) return null;
  const clashes = status.clashes.map(({ zone, owner }) => ({ zone, owner }));
  return { ...status, clashes };
}
