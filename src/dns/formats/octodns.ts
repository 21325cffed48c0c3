// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a zone file of octoDNS (its YamlProvider) to plain records. The YAML maps each name,
 * relative to the zone, to one record or a list. Dynamic and geo routing is not imported: the
 * values for the default client are kept, and the others get a note.
 */
import * as z from "zod";
import { NEW_ZONE_BODY_MAX } from "../../base/common/new-zone.ts";
import { resolveEscapes } from "./record-data.ts";
import {
  number,
  octetsToQuotedStrings,
  type PlainRecord,
  type PlainRecords,
  parseWithShape,
  type RecordNote,
  ROUTED,
  recordText,
  UNCHOSEN,
  Unreadable,
  withAbsoluteNames,
} from "./records.ts";

/** The `default_ttl` of the provider, which is not in the file. */
const DEFAULT_TTL_SECS = 3600;
/**
 * The size limit in characters after YAML anchors are expanded. Anchors can make a short file a
 * huge zone.
 */
const EXPANDED_MAX = 4 * NEW_ZONE_BODY_MAX;

/** Matches the types that only one provider has, such as `Route53Provider/ALIAS`. */
const PROVIDER_SPECIFIC_TYPE = /^URLFWD$|\//;

/**
 * The reasons of notes, which tell the user what was left out or changed. `ROUTED` is for values
 * that now go to all clients, and `UNCHOSEN` for values that went only to some and are left out.
 */
const DYNAMIC = `${ROUTED}. octoDNS can send dynamic records through the API of PowerDNS`;
const IGNORED = "Left out, because octoDNS ignores them";
const PARTIAL = "Imported, although octoDNS sends them only to some providers";
const FOREIGN = "Left out, because their type is a feature of a provider";

/**
 * The YAML keys of each type, in the order of a zone file. `a|b`: key a, or else the older key b.
 * `a=1`: the default is 1. `a=`: the default is empty. `"a`: the value is quoted.
 */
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

const stringOrList = z.union([z.string(), z.array(z.string())]);
/** A string, or the fields of a value by key. A field that is a map holds SVCB parameters. */
const valueShape = z.union([
  z.string(),
  z.record(z.string(), z.union([z.string(), z.record(z.string(), stringOrList)])),
]);
type Value = z.infer<typeof valueShape>;

const poolValue = z.object({
  value: z.string(),
  weight: number.optional(),
  status: stringOrList.optional(),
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
        included: stringOrList.optional(),
        excluded: stringOrList.optional(),
      })
      .optional(),
    geo: z.record(z.string(), z.array(z.string())).optional(),
    dynamic: z
      .object({
        pools: z.record(z.string(), z.object({ values: z.array(poolValue) })),
        rules: z.array(
          z.object({
            pool: z.string(),
            geos: stringOrList.optional(),
            subnets: stringOrList.optional(),
          }),
        ),
      })
      .optional(),
  })
  .refine(({ value, values }) => value || values, "a value is missing");
type OctodnsRecord = z.infer<typeof recordShape>;

export function isOctodnsZone(document: unknown): document is object {
  const records = Array.isArray(document) ? [] : Object.values(Object(document)).flat();
  return records.some((record) => typeof Object(record).type === "string");
}

export function readOctodnsRecords(zone: object): PlainRecords {
  const records: PlainRecord[] = [];
  const notes: RecordNote[] = [];
  let expandedSize = 0;

  for (const [key, recordsAtName] of Object.entries(zone)) {
    const name = key === "" ? "@" : key;
    const description = `a zone of octoDNS, with the name ${JSON.stringify(key)},`;
    for (const rawRecord of [recordsAtName].flat()) {
      expandedSize += key.length + JSON.stringify(rawRecord).length;
      if (expandedSize > EXPANDED_MAX)
        throw new Unreadable("is too large when its anchors are expanded");

      convertRecord(name, parseWithShape(recordShape, rawRecord, description), records, notes);
    }
  }

  return { records, notes };
}

/** Adds the served values of one octoDNS record to `records`, and its notes to `notes`. */
function convertRecord(
  name: string,
  record: OctodnsRecord,
  records: PlainRecord[],
  notes: RecordNote[],
): void {
  const { type, ttl = DEFAULT_TTL_SECS, octodns = {} } = record;
  const note = (reason: string, data: string) =>
    notes.push({
      reason,
      record: recordText({ name, type, data }),
      isHarmless: reason === IGNORED,
    });
  const toRdataText = (value: Value) => valueToRdataText(name, type, value);
  const defaultValues = [record.values ?? record.value!].flat();

  if (octodns.ignored || PROVIDER_SPECIFIC_TYPE.test(type)) {
    const reason = octodns.ignored ? IGNORED : FOREIGN;
    for (const value of defaultValues)
      note(reason, typeof value === "string" ? value : JSON.stringify(value));
    return;
  }

  const served = new Set((findCatchAllValues(record) ?? defaultValues).map(toRdataText));
  for (const data of served) records.push({ name, type, ttl, data });
  if (octodns.included || octodns.excluded) for (const data of served) note(PARTIAL, data);
  if (!record.dynamic && !record.geo) return;

  // Every value of a routed record gets a note, which shows whether it is served or left out.
  const allValues = new Set([...defaultValues, ...listRoutedValues(record)].map(toRdataText));
  for (const data of allValues) note(served.has(data) ? DYNAMIC : UNCHOSEN, data);
}

/**
 * Returns the values of the dynamic rule that matches all clients, heaviest first, without those
 * that are down or have weight 0. A CNAME gets only the heaviest. Returns null if there is no such
 * value. These values win over the record's own, which octoDNS uses only as a last resort.
 */
function findCatchAllValues({ dynamic, type }: OctodnsRecord): string[] | null {
  const rule = dynamic?.rules.find(({ geos, subnets }) => !geos?.length && !subnets?.length);
  const values = (dynamic?.pools[rule?.pool ?? ""]?.values ?? [])
    .filter(({ weight, status }) => weight !== 0 && status !== "down")
    .sort((a, b) => (b.weight ?? 1) - (a.weight ?? 1))
    .map(({ value }) => value);
  if (values.length === 0) return null;
  return type === "CNAME" ? values.slice(0, 1) : values;
}

function listRoutedValues({ dynamic, geo = {} }: OctodnsRecord): string[] {
  const pools = Object.values(dynamic?.pools ?? {}).flatMap(({ values }) => values);
  return [...pools.map(({ value }) => value), ...Object.values(geo).flat()];
}

/**
 * Quotes a text, cut into strings of at most `size` octets (255 by default). octoDNS passes escapes
 * on to its providers, which read them as in a zone file.
 */
const inQuotes = (text: string, size?: number) =>
  octetsToQuotedStrings(resolveEscapes(new TextEncoder().encode(text)), size);

function valueToRdataText(name: string, type: string, value: Value): string {
  if (typeof value === "string") {
    if (type !== "TXT" && type !== "SPF") return withAbsoluteNames(type, value);
    // Undo the outer quotes and the splitting into strings.
    const bare = value.startsWith('"') ? value.slice(1, -1) : value;
    return inQuotes(bare.replaceAll('" "', ""));
  }

  // In older files a DS has the field names of a DNSKEY, in their order.
  const isOldDs = type === "DS" && "public_key" in value;
  const fields = isOldDs ? "flags protocol algorithm public_key" : FIELDS[type];
  if (fields === undefined)
    throw new Unreadable(`has fields that ${type} does not take, at ${name}`);

  const words = fields.split(" ").map((field) => {
    const [keys = "", defaultValue] = field.replace('"', "").split("=");
    const [key = "", olderKey = key] = keys.split("|");
    const fieldValue = value[key] ?? value[olderKey] ?? defaultValue;
    if (fieldValue === undefined) throw new Unreadable(`lacks ${key} in the ${type} of ${name}`);
    if (typeof fieldValue !== "string")
      return Object.entries(fieldValue).map(formatSvcParam).join(" ");
    // The large size keeps the field in one string.
    return field.startsWith('"') ? inQuotes(fieldValue, 4096) : fieldValue;
  });
  return withAbsoluteNames(type, words.join(" "));
}

/** A parameter whose value is empty or YAML's null is written as its key alone. */
function formatSvcParam([key, value]: [string, string | string[]]): string {
  const text = [value].flat().join(",");
  return ["", "null", "~"].includes(text) ? key : `${key}="${text}"`;
}
