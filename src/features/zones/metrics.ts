// SPDX-License-Identifier: Apache-2.0
/** The metrics of single zones and of catalogs. */
import type { SecondaryStatus } from "../../dataplane/transfer-link.ts";
import type { CatalogStatus } from "../../desired/catalogs.ts";
import { nameToText } from "../../dns/names.ts";
import type { Host } from "../../host/service.ts";
import type { Family } from "../../telemetry/metrics.ts";

/** Of the zones whose answers are counted one by one, which bounds the number of series. */
export function zoneFamilies(
  { loop }: Host,
  secondaries: ReadonlyMap<string, SecondaryStatus>,
): readonly Family[] {
  const zones = Array.from(loop.publisher.zoneTallies.zones.values(), (apex) => nameToText(apex));
  const family = (name: string, help: string, of: (zone: string) => number | null): Family => {
    const samples = zones.flatMap((zone) => {
      const value = of(zone);
      return value === null ? [] : [{ labels: { zone }, value }];
    });
    return { name, help, type: "gauge", samples };
  };
  return [
    family("azimuth_zone_serial", "Serial of the version that is served.", (zone) => {
      const record = loop.core.zones.get(zone);
      return record?.inForce && !record.expired ? record.serial : null;
    }),
    family(
      "azimuth_zone_expiry_timestamp_seconds",
      "UNIX time at which a secondary zone expires.",
      (zone) => {
        const expiresAt = secondaries.get(zone)?.expiresAt;
        return expiresAt ? Math.floor(expiresAt / 1000) : null;
      },
    ),
  ];
}

/** One gauge of each for a catalog; nothing on servers without. */
export function catalogFamilies({ catalogs }: Host): readonly Family[] {
  const rows = catalogs.apexes().flatMap((apex) => {
    const status = catalogs.statusOf(apex);
    return status === null ? [] : [{ labels: { catalog: apex }, status }];
  });
  const family = (name: string, help: string, of: (status: CatalogStatus) => number): Family => {
    const samples = rows.map(({ labels, status }) => ({ labels, value: of(status) }));
    return { name: `azimuth_catalog_${name}`, help, type: "gauge", samples };
  };
  if (rows.length === 0) return [];
  return [
    family("members", "Zones that are served because a catalog lists them.", (s) => s.members),
    family("clashes", "Listed zones that already exist elsewhere.", (s) => s.clashes.length),
    family("broken", "1 if the catalog cannot be used.", (s) => (s.broken === null ? 0 : 1)),
  ];
}
