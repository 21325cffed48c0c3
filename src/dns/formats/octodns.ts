// SPDX-License-Identifier: Apache-2.0
/** Reads a zone of octoDNS's YamlProvider: names relative to the zone, each with one record or a list. */
import * as z from "zod";
import { NEW_ZONE_BODY_MAX } from "../../base/common/new-zone.ts";
import {
  number,
  type PlainRecord,
  type PlainRecords,
  quoted,
  type RecordNote,
  ROUTED,
  recordText,
  shaped,
  UNCHOSEN,
  Unreadable,
  withAbsoluteNames,
} from "./records.ts";

/** `default_ttl` of the provider, which the file does not show. Seconds. */
const TTL_SECS = 3600;
/** Anchors can make a short file stand for a huge zone. Characters. */
const EXPANDED_MAX = 4 * NEW_ZONE_BODY_MAX;

/** Such as `Route53Provider/ALIAS`. */
const OF_A_PROVIDER = /^URLFWD$|\//;

const DYNAMIC = `${ROUTED}. octoDNS can send dynamic records through the API of PowerDNS`;
const IGNORED = "Left out, because octoDNS ignores them";
const PARTIAL = "Imported, although octoDNS sends them only to some providers";
const FOREIGN = "Left out, because their type is a feature of a provider";

/** The fields of a value in the order of a zone file. `a|b`: or else b. `a=1`: its default. `"a`: quoted. */
const FIELDS: Readonly<Record<string, string>> = {
  CAA: 'flags=0 tag "value',
  DS: "key_tag algorithm digest_type digest",
  HTTPS: "svcpriority targetname svcparams=",
  LOC: "lat_degrees lat_minutes lat_seconds lat_direction long_degrees long_minutes long_seconds long_direction altitude size precision_horz precision_vert",
  MX: "preference|priority exchange|value",
  NAPTR: 'order preference "flags "service "regexp replacement',
  SRV: "priority weight port target",
  SSHFP: "algorithm fingerprint_type fingerprint",
  SVCB: "svcpriority targetname svcparams=",
  TLSA: "certificate_usage selector matching_type certificate_association_data",
  URI: 'priority weight "target',
};

const word = z.union([z.string(), z.array(z.string())]);
const valueShape = z.union([
  z.string(),
  z.record(z.string(), z.union([z.string(), z.record(z.string(), word)])),
]);
type Value = z.infer<typeof valueShape>;

const poolValue = z.object({
  value: z.string(),
  weight: number.optional(),
  status: word.optional(),
});

const recordShape = z
  .object({
    type: z.string().min(1).toUpperCase(),
    ttl: number.optional(),
    value: valueShape.optional(),
    values: z.union([z.array(valueShape), valueShape]).optional(),
    octodns: z
      .object({
        ignored: z.stringbool().optional(),
        included: word.optional(),
        excluded: word.optional(),
      })
      .optional(),
    geo: z.record(z.string(), z.array(z.string())).optional(),
    dynamic: z
      .object({
        pools: z.record(z.string(), z.object({ values: z.array(poolValue) })),
        rules: z.array(
          z.object({ pool: z.string(), geos: word.optional(), subnets: word.optional() }),
        ),
      })
      .optional(),
  })
  .refine(({ value, values }) => value || values, "a value is missing");
type OctodnsRecord = z.infer<typeof recordShape>;

export function isOctodnsZone(document: unknown): document is object {
  const records = Array.isArray(document) ? [] : Object.values(Object(document)).flat();
  return records.some((one) => typeof Object(one).type === "string");
}

export function octodnsRecords(zone: object): PlainRecords {
  const records: PlainRecord[] = [];
  const notes: RecordNote[] = [];
  let size = 0;
  for (const [key, all] of Object.entries(zone)) {
    const name = key === "" ? "@" : key;
    const what = `a zone of octoDNS, with the name ${JSON.stringify(key)},`;
    for (const one of [all].flat()) {
      size += key.length + JSON.stringify(one).length;
      if (size > EXPANDED_MAX) throw new Unreadable("is too large when its anchors are expanded");
      const record = shaped(recordShape, one, what);
      const { type, ttl = TTL_SECS, octodns = {} } = record;
      const note = (reason: string, data: string) =>
        notes.push({ reason, record: recordText({ name, type, data }) });
      const own = [record.values ?? record.value!].flat();
      if (octodns.ignored || OF_A_PROVIDER.test(type)) {
        for (const value of own)
          note(
            octodns.ignored ? IGNORED : FOREIGN,
            typeof value === "string" ? value : JSON.stringify(value),
          );
        continue;
      }
      const served = new Set((catchAll(record) ?? own).map((value) => dataOf(name, type, value)));
      for (const data of served) records.push({ name, type, ttl, data });
      if (octodns.included || octodns.excluded) for (const data of served) note(PARTIAL, data);
      if (!record.dynamic && !record.geo) continue;
      for (const data of new Set(
        [...own, ...routedValues(record)].map((v) => dataOf(name, type, v)),
      ))
        note(served.has(data) ? DYNAMIC : UNCHOSEN, data);
    }
  }
  return { records, notes };
}

/** What the rule for all other clients gives. The record's own values are only the last resort. */
function catchAll({ dynamic, type }: OctodnsRecord): string[] | null {
  const rule = dynamic?.rules.find(({ geos, subnets }) => !geos?.length && !subnets?.length);
  const values = (dynamic?.pools[rule?.pool ?? ""]?.values ?? [])
    .filter(({ weight, status }) => weight !== 0 && status !== "down")
    .sort((a, b) => (b.weight ?? 1) - (a.weight ?? 1))
    .map(({ value }) => value);
  if (values.length === 0) return null;
  return type === "CNAME" ? values.slice(0, 1) : values;
}

function routedValues({ dynamic, geo = {} }: OctodnsRecord): string[] {
  const pools = Object.values(dynamic?.pools ?? {}).flatMap(({ values }) => values);
  return [...pools.map(({ value }) => value), ...Object.values(geo).flat()];
}

const inQuotes = (text: string, size?: number) => quoted(new TextEncoder().encode(text), size);

function dataOf(name: string, type: string, value: Value): string {
  if (typeof value === "string") {
    if (type !== "TXT" && type !== "SPF") return withAbsoluteNames(type, value);
    const bare = value.startsWith('"') ? value.slice(1, -1) : value;
    return inQuotes(bare.replaceAll('" "', "").replaceAll("\\;", ";"));
  }
  // In older files a DS has the field names of a DNSKEY, in their order.
  const isOldDs = type === "DS" && "public_key" in value;
  const fields = isOldDs ? "flags protocol algorithm public_key" : FIELDS[type];
  if (fields === undefined)
    throw new Unreadable(`has fields that ${type} does not take, at ${name}`);
  const words = fields.split(" ").map((field) => {
    const [keys = "", otherwise] = field.replace('"', "").split("=");
    const [key = "", older = key] = keys.split("|");
    const found = value[key] ?? value[older] ?? otherwise;
    if (found === undefined) throw new Unreadable(`lacks ${key} in the ${type} of ${name}`);
    if (typeof found !== "string") return Object.entries(found).map(parameterOf).join(" ");
    return field.startsWith('"') ? inQuotes(found, 4096) : found;
  });
  return withAbsoluteNames(type, words.join(" "));
}

function parameterOf([key, value]: [string, string | string[]]): string {
  const text = [value].flat().join(",");
  return ["", "null", "~"].includes(text) ? key : `${key}="${text}"`;
}
