// SPDX-License-Identifier: Apache-2.0
/**
 * Converts an export of Google Cloud DNS (`gcloud dns record-sets export` or `list`) to plain
 * records. Routing policies are not imported: the values that get traffic while all are healthy
 * become records, and every routed value gets a note.
 */
import * as z from "zod";
import {
  absolute,
  number,
  type PlainRecord,
  type PlainRecords,
  parseWithShape,
  type RecordNote,
  ROUTED,
  recordText,
  UNCHOSEN,
  withAbsoluteNames,
} from "./records.ts";

const texts = z.array(z.string()).default([]);

const targetsShape = z
  .object({
    externalEndpoints: texts,
    internalLoadBalancers: z.array(z.object({ ipAddress: z.string() })).default([]),
  })
  .transform((targets) => [
    ...targets.externalEndpoints,
    ...targets.internalLoadBalancers.map(({ ipAddress }) => ipAddress),
  ]);

const itemShape = z
  .object({
    weight: number.optional(),
    rrdatas: texts,
    healthCheckedTargets: targetsShape.optional(),
  })
  .transform(({ weight = 0, rrdatas, healthCheckedTargets = [] }) => ({
    weight,
    values: [...rrdatas, ...healthCheckedTargets],
  }));

const itemsShape = z.object({ items: z.array(itemShape) }).optional();

const setShape = z
  .object({
    name: z.string().min(1),
    type: z.string().min(1),
    ttl: number,
    rrdatas: z.union([z.string().transform((rdata) => [rdata]), texts]),
    routingPolicy: z
      .object({
        wrr: itemsShape,
        geo: itemsShape,
        primaryBackup: z
          .object({ primaryTargets: targetsShape, backupGeoTargets: itemsShape })
          .optional(),
      })
      .optional(),
  })
  .refine(
    ({ rrdatas, routingPolicy }) => rrdatas.length > 0 || routingPolicy,
    "rrdatas is missing",
  );

type Policy = NonNullable<z.infer<typeof setShape>["routingPolicy"]>;

export const isGoogleSet = (value: unknown): boolean =>
  Object(value).kind === "dns#resourceRecordSet" || Array.isArray(Object(value).rrdatas);

export function readGoogleRecords(sets: readonly unknown[]): PlainRecords {
  const records: PlainRecord[] = [];
  const notes: RecordNote[] = [];

  for (const set of parseWithShape(z.array(setShape), sets, "an export of Google Cloud DNS")) {
    const { type, ttl, rrdatas, routingPolicy } = set;
    const name = absolute(set.name);
    const { chosen, all } = routingPolicy
      ? chooseServedValues(routingPolicy)
      : { chosen: rrdatas, all: [] };
    const served = new Set(routingPolicy && type === "CNAME" ? chosen.slice(0, 1) : chosen);

    for (const data of served)
      records.push({ name, type, ttl, data: withAbsoluteNames(type, data) });

    for (const data of new Set(all)) {
      const reason = served.has(data) ? ROUTED : UNCHOSEN;
      notes.push({ reason, record: recordText({ name, type, data }) });
    }
    if (served.size === 0) notes.push({ reason: UNCHOSEN, record: `${name} ${type}` });
  }

  return { records, notes };
}

/**
 * `chosen`: the values that get traffic while all are healthy, by falling weight. `all` includes
 * the others.
 */
function chooseServedValues({ wrr, geo, primaryBackup }: Policy): {
  chosen: string[];
  all: string[];
} {
  const items = (wrr ?? geo ?? primaryBackup?.backupGeoTargets)?.items ?? [];
  const valuesOf = (policyItems: typeof items) => policyItems.flatMap(({ values }) => values);
  const weighted = items.filter(({ weight }) => weight > 0).sort((a, b) => b.weight - a.weight);
  const chosen = primaryBackup?.primaryTargets ?? valuesOf(weighted.length > 0 ? weighted : items);
  return { chosen, all: [...chosen, ...valuesOf(items)] };
}
