// SPDX-License-Identifier: Apache-2.0
/** The zones file of the geoip backend: its records, and the services that choose among them. */
import { resolve } from "node:path";
import { parseDocument } from "yaml";
import * as z from "zod";
import { ImportError, leaveZone, type Place, readIncluded, wireName } from "../draft.ts";
import { readText } from "../read.ts";
import { writeSteering } from "../steering/write.ts";
import { type Client, netmaskOf, Unconvertible } from "./clients.ts";
import { filesIn } from "./conf.ts";
import { countryNamer } from "./geography.ts";
import { type Converter, convertName, negativeTtlOf, type SourceZone, say } from "./names.ts";
import { expand, type Mapping } from "./placeholders.ts";
import { luaRecord, type SourceRecord } from "./record.ts";
import { absolute } from "./zone-text.ts";

/** All scalars are read as text, so that `no` is Norway and `1.10` keeps its zero. */
const orEmpty = <T>(shape: z.ZodType<T>, empty: unknown) =>
  z.preprocess((one) => (!one || one === "~" || one === "null" ? empty : one), shape);
const mapOf = <T>(value: z.ZodType<T>) => orEmpty(z.record(z.string(), value), {});
const number = z.string().regex(/^\d+$/).transform(Number);
const templates = z.union([z.string().transform((one) => [one]), z.array(z.string()).min(1)]);
const content = z.union([
  orEmpty(z.string(), "").transform((text) => ({
    content: text,
    ttl: undefined,
    weight: undefined,
  })),
  z.object({ content: z.string().default(""), ttl: number.optional(), weight: number.optional() }),
]);
const mappingShape = z.object({
  mapping_lookup_formats: z.array(z.string()).optional(),
  custom_mapping: mapOf(z.string()).optional(),
});
const domainShape = mappingShape.extend({
  domain: z.string(),
  ttl: number,
  records: mapOf(orEmpty(z.array(mapOf(content)), [])),
  services: mapOf(z.union([templates.transform((all) => ({ default: all })), mapOf(templates)])),
});
const fileShape = mappingShape.extend({
  domains: orEmpty(z.array(domainShape), []),
  zones_dir: z.string().optional(),
});

export type GeoDomain = z.infer<typeof domainShape> & { readonly at: Place };

function readYaml<T>(file: string, shape: z.ZodType<T>): T {
  const at = { file, line: 0 };
  const text = readIncluded(file, readText, 0, at);
  const document = parseDocument(text, { schema: "failsafe", uniqueKeys: false });
  const [broken] = document.errors;
  if (broken !== undefined) {
    const line = broken.linePos?.[0].line ?? 0;
    throw new ImportError({ file, line }, broken.message.replace(/ at line \d.*/s, ""));
  }
  const failure = (why: string) =>
    new ImportError(at, `it is not a file of the geoip backend: ${why}`);
  let value: unknown;
  try {
    // Real files use hundreds of aliases, whose values are shared and not copied.
    value = document.toJS({ maxAliasCount: -1 }) || {};
  } catch (error) {
    throw failure((error as Error).message);
  }
  const { data, error } = shape.safeParse(value);
  if (error === undefined) return data;
  throw failure(`${error.issues[0]!.path.join(".") || "its top level"} is missing or wrong`);
}

/** Relative paths begin at `folder`. Throws an ImportError. */
export function readGeoDomains(file: string, folder: string): readonly GeoDomain[] {
  const { domains, zones_dir: more, ...mapping } = readYaml(file, fileShape);
  const others = more === undefined ? [] : filesIn(resolve(folder, more), /\.ya?ml$/);
  const zoneShape = z.object({ zone: domainShape });
  return [
    ...domains.map((domain) => ({ ...domain, at: { file, line: 0 } })),
    ...others.map((path) => ({ ...readYaml(path, zoneShape).zone, at: { file: path, line: 0 } })),
  ].map((domain) => ({ ...mapping, ...domain }));
}

interface Domain {
  readonly apex: string;
  readonly ttl: number;
  /** With the empty names between them and the apex, at which the search of a service ends too. */
  readonly records: ReadonlyMap<string, readonly SourceRecord[]>;
  readonly services: ReadonlyMap<string, (client: Client) => readonly string[] | undefined>;
  readonly mapping: Mapping;
}

/** The text of the zone file, and `steer`; null if the zone is left out. */
export async function convertGeoDomain(
  converter: Converter,
  source: GeoDomain,
  traits: Pick<SourceZone, "hasLua" | "isSigned">,
) {
  const { at } = source;
  const domain = domainOf(converter, source);
  const { apex, records, services } = domain;
  const soa = records.get(apex)?.find(({ type }) => type === "SOA");
  const zone: SourceZone = {
    name: wireName(apex),
    ...traits,
    negativeTtlSecs: negativeTtlOf(soa),
    luaRecordsOf: (owner) => records.get(owner)?.filter(({ kind }) => kind === "lua") ?? [],
  };
  const names = [];
  // Names outside of the zone are only targets of services.
  for (const owner of new Set([apex, ...records.keys(), ...services.keys()])) {
    if (!isIn(owner, apex)) continue;
    const differs = (text: string) => say(converter, zone, { at, owner }, "approximated", text);
    const recordsFor = (client: Client) => lookUp(domain, owner, client, differs);
    const flatFor = (client: Client) => flattened(domain, owner, client, differs);
    names.push(await convertName(converter, zone, { at, owner, recordsFor, flatFor }));
  }
  const lines = names.flatMap((one) => one.lines);
  const first = lines.find((line) => line.split(" ")[3] === "SOA");
  if (first === undefined) {
    leaveZone(converter.draft, at, zone.name, "it has no SOA that can be read");
    return null;
  }
  const steered = names.flatMap((one) => one.steered);
  const text = [first, ...lines.filter((line) => line !== first)].join("");
  return { text, steer: writeSteering(converter.draft, zone.name, steered) };
}

const isIn = (name: string, apex: string): boolean =>
  apex === "." || `.${name}`.endsWith(`.${apex}`);
const parentOf = (name: string): string => name.replace(/^(?:\\.|[^.\\])*\.?/, "") || ".";

function domainOf({ settings }: Converter, source: GeoDomain): Domain {
  const apex = absolute(source.domain, ".");
  const records = new Map<string, readonly SourceRecord[]>();
  for (const [name, rows] of Object.entries(source.records)) {
    const entries = rows.flatMap((row) => Object.entries(row).slice(0, 1));
    const isWeighted = entries.some(([, { weight }]) => weight !== undefined);
    const own = entries.map(([type, { content, ttl = source.ttl, weight = 100 }]) => {
      const plain = { type: type.toUpperCase(), ttl, content };
      const record = plain.type === "LUA" ? luaRecord(content, ttl) : plain;
      // One weight makes a draw of each type at the name.
      const isDrawn = isWeighted && entries.filter(([other]) => other === type).length > 1;
      return isDrawn ? { ...record, weight } : record;
    });
    records.set(absolute(name, "."), own);
  }
  const services = new Map(
    Object.entries(source.services).map(([name, rows]) => [absolute(name, "."), chooserOf(rows)]),
  );
  for (const name of [...records.keys(), ...services.keys()]) {
    for (let up = parentOf(name); isIn(up, apex) && !records.has(up); up = parentOf(up)) {
      records.set(up, []);
    }
  }
  const mapping = {
    formats: source.mapping_lookup_formats ?? [],
    values: new Map(Object.entries(source.custom_mapping ?? {})),
    countryName: countryNamer(settings.get("geoip-database-files")),
  };
  return { apex, ttl: source.ttl, records, services, mapping };
}

/** The templates of the longest network that has the client. */
function chooserOf({ default: usual, ...others }: Readonly<Record<string, readonly string[]>>) {
  const rowsOf = () =>
    Object.entries(others)
      .map(([text, list]) => ({ question: { networks: [netmaskOf(text)] }, list }))
      .sort((a, b) => b.question.networks[0]!.length - a.question.networks[0]!.length);
  // A wrong network is reported with its name.
  let rows: ReturnType<typeof rowsOf> | undefined;
  return (client: Client) => {
    rows ??= rowsOf();
    return rows.find(({ question }) => client.ask(question))?.list ?? usual;
  };
}

type Differs = (text: string) => void;

/** The first template that names records answers. If none does, the last one is a CNAME. */
function lookUp(domain: Domain, owner: string, client: Client, differs: Differs) {
  const { records, services, mapping, ttl } = domain;
  const filled = (name: string): readonly SourceRecord[] =>
    (records.get(name) ?? [])
      .map((one) => expanded(one, client, mapping))
      .filter(({ type, content }) => content !== "" || type === "TXT");
  const own = filled(owner);
  // The targets of a service at the apex often repeat its SOA and NS records.
  const isAdded = ({ type, content }: SourceRecord): boolean =>
    !own.some(
      (other) =>
        other.type === type && (type === "SOA" || (type === "NS" && other.content === content)),
    );
  let target: string | undefined;
  for (const template of services.get(owner)?.(client) ?? []) {
    target = absolute(expand(template, client, mapping, differs), ".");
    if (records.has(target)) return [...own, ...filled(target).filter(isAdded)];
  }
  if (target === undefined) return own;
  if (own.length === 0) return [{ type: "CNAME", ttl, content: target }];
  differs(
    "clients for which no template has records got no answer, and now get the name's own records",
  );
  return own;
}

/** A record that cannot be converted costs its type, not the name. */
function expanded(record: SourceRecord, client: Client, mapping: Mapping): SourceRecord {
  if (!record.content.includes("%")) return record;
  try {
    return { ...record, content: expand(record.content, client, mapping) };
  } catch (error) {
    if (!(error instanceof Unconvertible)) throw error;
    return { ...record, problem: error.message };
  }
}

const CHAIN_MAX = 8;

/** The same with the addresses of a CNAME's target in its place. */
function flattened(domain: Domain, owner: string, client: Client, differs: Differs) {
  let found = lookUp(domain, owner, client, differs);
  for (let step = 0; found[0]?.type === "CNAME"; step += 1) {
    const [{ content, ttl, kind }] = found as [SourceRecord];
    if (step === CHAIN_MAX || found.length > 1 || kind === "lua") {
      throw new Unconvertible("some of its clients get a CNAME that varies, and others do not");
    }
    differs(
      "a name cannot be a CNAME for some clients only, so these get the records of the target",
    );
    const target = absolute(content, ".");
    if (!isIn(target, domain.apex)) {
      return ["A", "AAAA"].map(
        (type): SourceRecord => ({ type, ttl, content: target, kind: "host" }),
      );
    }
    found = lookUp(domain, sourceOf(domain, target), client, differs);
  }
  return found;
}

/** The name, or the wildcard that stands for it (RFC 4592 §3.3.1). */
function sourceOf({ records, services }: Domain, name: string): string {
  let up = name;
  while (up !== "." && !records.has(up) && !services.has(up)) up = parentOf(up);
  return up === name ? name : `*.${up}`;
}
