// SPDX-License-Identifier: Apache-2.0
/** The common keys of each kind of resource as fields of a form. All other keys are edited as text. */
import { isMapping, type Mapping, withPart } from "./difference.ts";
import type { Kind } from "./trial.ts";

export interface FieldRow {
  readonly key: string;
  readonly label: string;
  /** `list`: ids with commas between them. `shares`: `own 90, rented 10`. */
  readonly type?: "number" | "list" | "shares";
  readonly hint?: string;
  /** What counts if it is left empty. */
  readonly otherwise?: string;
  readonly isRequired?: boolean;
  /** Values with their words. The first one is the default. */
  readonly choices?: Readonly<Record<string, string>>;
  /** The kind whose ids are suggested. */
  readonly refers?: "pops" | "pools" | "probes" | "maps";
  /** The errors that it shows, if not those about its key. */
  readonly owns?: RegExp;
}

export const PICKERS = {
  rendezvous: "the same for a client network",
  wrr: "in turn, by weight",
  random: "at random, by weight",
  independent: "each by a chance of its own",
  all: "all of them",
  name: "the same few for a name",
} as const;

export const ALL_DOWN = {
  all: "answer as if all were up",
  none: "answer with no data",
  servfail: "answer with SERVFAIL",
} as const;

const number = (key: string, label: string, otherwise: string, hint = ""): FieldRow => {
  return { key, label, type: "number", otherwise, hint };
};

export const FIELDS: Readonly<Partial<Record<Kind, readonly FieldRow[]>>> = {
  policies: [
    {
      key: "pools",
      label: "Pools",
      type: "list",
      refers: "pools",
      owns: /^pools?($|\.)/,
      hint: "In failover order, with commas.",
    },
    {
      key: "shares",
      label: "Shares",
      type: "shares",
      hint: "In place of pools: own 90, rented 10",
    },
    {
      key: "overflow",
      label: "Overflow",
      type: "list",
      refers: "pools",
      hint: "Takes clients when a share is full.",
    },
    { key: "map", label: "Map", refers: "maps", hint: "Not needed if there is only one." },
    {
      key: "order",
      label: "Clients go to",
      choices: { nearest: "the nearest POP", weight: "all endpoints, by weight" },
    },
    { key: "picker", label: "Choice of endpoint", choices: PICKERS },
    number("answers", "Records in an answer", "1"),
    number("ttlSecs", "TTL in seconds", "300"),
    number("ttlDegradedSecs", "TTL after a failure", "60"),
    number("slowStartSecs", "Slow start in seconds", "60", "From recovery to full weight."),
    { key: "allDown", label: "If all are down", choices: ALL_DOWN },
  ],
  pools: [
    {
      key: "probes",
      label: "Probes",
      type: "list",
      refers: "probes",
      hint: "Without any, endpoints count as up.",
    },
    { key: "load", label: "Load reports", hint: "An id of loads in the configuration." },
    { key: "discover", label: "Sources", type: "list", hint: "They list more endpoints." },
    number("targetRatio", "Fill a POP up to", "0.7", "Part of its capacity, 0.05 to 1."),
    number("minUpRatio", "Least part that is up", "0", "With less, the next pool comes first."),
    number("failoverDelaySecs", "Failover delay in seconds", "0"),
    number("failbackDelaySecs", "Failback delay in seconds", "0"),
  ],
  endpoints: [
    { key: "pop", label: "POP", refers: "pops", isRequired: true },
    { key: "v4", label: "IPv4 address" },
    { key: "v6", label: "IPv6 address" },
    { key: "host", label: "Host name", hint: "Its addresses are answered instead." },
    { key: "target", label: "CNAME target" },
    number("weight", "Weight", "100", "0 is a standby."),
    number("capacity", "Capacity", "", "In the unit of its load."),
  ],
  pops: [
    { ...number("latitude", "Latitude", "", "Degrees; north is positive."), isRequired: true },
    { ...number("longitude", "Longitude", "", "Degrees; east is positive."), isRequired: true },
    { key: "country", label: "Country", hint: "Two capitals, such as DE." },
    number("capacity", "Capacity", "", "In the unit of the load."),
    number("bias", "Bias in percent", "0", "50 halves its distance to clients."),
    number("costKm", "Extra distance in km", "0"),
  ],
};

/** A new pool needs an endpoint or a source. */
export const FIRST_ENDPOINT: readonly FieldRow[] = [
  { key: "firstId", label: "First endpoint", otherwise: "main", owns: /^endpoints(\.[^.]+)?$/ },
  { key: "firstPop", label: "Its POP", refers: "pops", owns: /^endpoints\..+\.pop$/ },
  {
    key: "firstAddress",
    label: "Its address or host name",
    owns: /^endpoints\..+\.(v4|v6|host)$/,
  },
];

function withFirstEndpoint(pool: unknown, typed: Readonly<Record<string, string>>): unknown {
  const [id, pop, address] = FIRST_ENDPOINT.map(({ key }) => typed[key]?.trim() ?? "");
  if (!id && !pop && !address) return pool;
  const key = address!.includes(":") ? "v6" : /^[\d.]*$/.test(address!) ? "v4" : "host";
  return withPart(pool, ["endpoints", id || "main"], { pop, [key]: address });
}

export const KEY_WORDS: ReadonlyMap<string, string> = new Map([
  ...Object.values(FIELDS).flatMap((rows) => rows.map(({ key, label }) => [key, label] as const)),
  ["match", "Rules by region"],
  ["pool", "Pool"],
  ["endpoints", "Endpoints"],
]);

/** What a field shows; null if the value has a form that the field cannot hold. */
export function fieldText({ key, type }: FieldRow, resource: Mapping): string | null {
  // `pool` is short for a list of one.
  const value = resource[key] ?? (key === "pools" ? resource["pool"] : undefined);
  if (value === undefined) return "";
  if (type === "shares" && isMapping(value)) {
    return Object.entries(value)
      .map(([id, share]) => `${id} ${share}`)
      .join(", ");
  }
  const parts = type === "list" ? [value].flat() : [value];
  return parts.some((one) => typeof one === "object") ? null : parts.join(", ");
}

/** Text that is no number is left for the server to refuse, with its words. */
const numberOf = (text: string): number | string =>
  /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i.test(text) ? Number(text) : text;

function typedValue({ type }: FieldRow, text: string): unknown {
  if (text === "") return undefined;
  if (type === "number") return numberOf(text);
  if (type === "list") return text.split(/[\s,]+/).filter((one) => one !== "");
  if (type !== "shares") return text;
  const parts = text.split(",").filter((one) => one.trim() !== "");
  return Object.fromEntries(
    parts.map((part) => {
      const [id = "", ...share] = part.trim().split(/:?\s+/);
      return [id, numberOf(share.join(""))];
    }),
  );
}

/** Only the keys whose text was changed are touched. */
export function withTyped(
  resource: Mapping,
  rows: readonly FieldRow[],
  typed: Readonly<Record<string, string>>,
): Mapping {
  let value: unknown = resource;
  for (const row of rows) {
    const text = typed[row.key]?.trim();
    if (text === undefined || text === fieldText(row, resource)) continue;
    value = withPart(value, [row.key], typedValue(row, text));
    if (row.key === "pools") value = withPart(value, ["pool"], undefined);
  }
  return withFirstEndpoint(value, typed) as Mapping;
}
