// SPDX-License-Identifier: Apache-2.0
/** The metrics of single zones, of catalogs and of notified secondaries. */

import { nameToText } from "../../dns/protocol/names.ts";
import type { CatalogStatus } from "../../reconciler/desired/catalogs.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus, SecondarySummary } from "../../runtime/dataplane/transfer-link.ts";
import type { MetricName } from "../../runtime/telemetry/metric-rows/index.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";

/**
 * Collects the serial and the expiry time of each zone whose answers are counted individually. That
 * set is limited, which bounds the number of series.
 */
export function collectZoneMetrics(
  { loop }: Host,
  secondaries: ReadonlyMap<string, SecondaryStatus>,
): readonly Family[] {
  const zones = Array.from(loop.publisher.zoneTallies.zones.values(), (apex) => nameToText(apex));
  const makeZoneFamily = (
    name: Extract<MetricName, `azimuth_zone_${string}`>,
    readValue: (zone: string) => number | null,
  ): Family => {
    const samples = zones.flatMap((zone) => {
      const value = readValue(zone);
      return value === null ? [] : [{ labels: { zone }, value }];
    });
    return family(name, samples);
  };

  return [
    makeZoneFamily("azimuth_zone_serial", (zone) => {
      const record = loop.core.zones.get(zone);
      return record?.inForce && !record.expired ? record.serial : null;
    }),
    makeZoneFamily("azimuth_zone_expiry_timestamp_seconds", (zone) => {
      const expiresAt = secondaries.get(zone)?.expiresAt;
      return expiresAt ? Math.floor(expiresAt / 1000) : null;
    }),
  ];
}

export function collectSerialMetrics(secondaries: readonly SecondarySummary[]): Family {
  const samples = secondaries.flatMap(({ name: secondary, counts }) =>
    Object.entries(counts).map(([state, value]) => ({ labels: { secondary, state }, value })),
  );
  return family("azimuth_secondary_serials", samples);
}

export function collectCatalogMetrics({ catalogs }: Host): readonly Family[] {
  const rows = catalogs.apexes().flatMap((apex) => {
    const status = catalogs.statusOf(apex);
    return status === null ? [] : [{ labels: { catalog: apex }, status }];
  });
  const makeCatalogFamily = (
    name: Extract<MetricName, `azimuth_catalog_${string}`>,
    readValue: (status: CatalogStatus) => number,
  ): Family => {
    const samples = rows.map(({ labels, status }) => ({ labels, value: readValue(status) }));
    return family(name, samples);
  };

  if (rows.length === 0) return [];
  return [
    makeCatalogFamily("azimuth_catalog_members", (status) => status.members),
    makeCatalogFamily("azimuth_catalog_clashes", (status) => status.clashes.length),
    makeCatalogFamily("azimuth_catalog_broken", (status) => (status.broken === null ? 0 : 1)),
  ];
}
