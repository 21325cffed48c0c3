// SPDX-License-Identifier: Apache-2.0
/** The metrics of single zones and of catalogs. */

import { nameToText } from "../../dns/protocol/names.ts";
import type { CatalogStatus } from "../../reconciler/desired/catalogs.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import type { MetricName } from "../../runtime/telemetry/metric-rows/index.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";

/** Of the zones whose answers are counted one by one, which bounds the number of series. */
export function zoneFamilies(
  { loop }: Host,
  secondaries: ReadonlyMap<string, SecondaryStatus>,
): readonly Family[] {
  const zones = Array.from(loop.publisher.zoneTallies.zones.values(), (apex) => nameToText(apex));
  const byZone = (
    name: Extract<MetricName, `azimuth_zone_${string}`>,
    of: (zone: string) => number | null,
  ): Family => {
    const samples = zones.flatMap((zone) => {
      const value = of(zone);
      return value === null ? [] : [{ labels: { zone }, value }];
    });
    return family(name, samples);
  };
  return [
    byZone("azimuth_zone_serial", (zone) => {
      const record = loop.core.zones.get(zone);
      return record?.inForce && !record.expired ? record.serial : null;
    }),
    byZone("azimuth_zone_expiry_timestamp_seconds", (zone) => {
      const expiresAt = secondaries.get(zone)?.expiresAt;
      return expiresAt ? Math.floor(expiresAt / 1000) : null;
    }),
  ];
}

/** One gauge of each for a catalog; nothing on servers without. */
export function catalogFamilies({ catalogs }: Host): readonly Family[] {
  const rows = catalogs.apexes().flatMap((apex) => {
    const status = catalogs.statusOf(apex);
    return status === null ? [] : [{ labels: { catalog: apex }, status }];
  });
  const byCatalog = (
    name: Extract<MetricName, `azimuth_catalog_${string}`>,
    of: (status: CatalogStatus) => number,
  ): Family => {
    const samples = rows.map(({ labels, status }) => ({ labels, value: of(status) }));
    return family(name, samples);
  };
  if (rows.length === 0) return [];
  return [
    byCatalog("azimuth_catalog_members", (s) => s.members),
    byCatalog("azimuth_catalog_clashes", (s) => s.clashes.length),
    byCatalog("azimuth_catalog_broken", (s) => (s.broken === null ? 0 : 1)),
  ];
}
