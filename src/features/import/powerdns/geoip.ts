// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the YAML zones file of PowerDNS's geoip backend. A zone there (a domain) has records and
 * services. A service is a name with templates, such as `%cc.example.com`. Expanded for a client
 * (`%cc` is its country), a template names the records that the client gets.
 */
import { resolve } from "node:path";
import * as z from "zod";
import { readYamlStrings } from "../../../base/common/yaml.ts";
import { ImportError, normalizeImportedName, noteZoneLeftOut, type Place } from "../draft.ts";
import { readIncluded } from "../includes.ts";
import { readText } from "../read.ts";
import { writeSteering } from "../steering/write.ts";
import { type Client, parsePdnsNetmask, Unconvertible } from "./clients.ts";
import { listPdnsFiles } from "./conf.ts";
import { type Converter, notePdnsName, readPdnsNegativeTtl, type SourceZone } from "./converter.ts";
import { createCountryNamer } from "./geography.ts";
import { convertName } from "./names.ts";
import { expandPlaceholders, type Mapping } from "./placeholders.ts";
import { parseLuaRecord, type SourceRecord } from "./record.ts";
import { toAbsolutePdnsName } from "./zone-text.ts";

/**
 * Reads a YAML null as `empty`. A null arrives as "", `~` or `null`, because all scalars are read
 * as text, so that `no` is Norway and `1.10` keeps its zero.
 */
const orEmpty = <T>(shape: z.ZodType<T>, empty: unknown) =>
  z.preprocess((value) => (!value || value === "~" || value === "null" ? empty : value), shape);
const mapOf = <T>(value: z.ZodType<T>) => orEmpty(z.record(z.string(), value), {});
const number = z.string().regex(/^\d+$/).transform(Number);
const templates = z.union([
  z.string().transform((template) => [template]),
  z.array(z.string()).min(1),
]);
/** A record is its content alone, or an object with content, TTL and weight. */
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
  /** A service has one list of templates, or one for each network and for `default`. */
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
  const documents = readYamlStrings(text, { lastKeyWins: true });
  if (!Array.isArray(documents))
    throw new ImportError({ file, line: documents.line }, documents.reason);

  const failure = (why: string) =>
    new ImportError(at, `it is not a file of the geoip backend: ${why}`);
  if (documents.length > 1) throw failure("it has several documents");

  const value = documents[0] || {};
  const { data, error } = shape.safeParse(value);
  if (error === undefined) return data;
  throw failure(`${error.issues[0]!.path.join(".") || "its top level"} is missing or wrong`);
}

/** Relative paths begin at `folder`. Throws an ImportError. */
export function readGeoDomains(file: string, folder: string): readonly GeoDomain[] {
  const { domains, zones_dir: zonesFolder, ...mapping } = readYaml(file, fileShape);
  const others =
    zonesFolder === undefined ? [] : listPdnsFiles(resolve(folder, zonesFolder), /\.ya?ml$/);
  const zoneShape = z.object({ zone: domainShape });
  // The file's mapping settings apply to each domain that has none of its own.
  return [
    ...domains.map((domain) => ({ ...domain, at: { file, line: 0 } })),
    ...others.map((path) => ({ ...readYaml(path, zoneShape).zone, at: { file: path, line: 0 } })),
  ].map((domain) => ({ ...mapping, ...domain }));
}

interface Domain {
  readonly apex: string;
  readonly ttl: number;
  /**
   * The records by name. It includes the empty non-terminals, because a template that names one
   * ends the search too.
   */
  readonly records: ReadonlyMap<string, readonly SourceRecord[]>;
  /** For each service, a function that returns the templates for a client. */
  readonly services: ReadonlyMap<string, (client: Client) => readonly string[] | undefined>;
  /** The tables for expanding placeholders. */
  readonly mapping: Mapping;
}

/** Returns the text of the zone file and the zone's `steer`, or null if the zone is left out. */
export async function convertGeoDomain(
  converter: Converter,
  source: GeoDomain,
  traits: Pick<SourceZone, "hasLua" | "isSigned">,
) {
  const { at } = source;
  const domain = readDomain(converter, source);
  const { apex, records, services } = domain;
  const soa = records.get(apex)?.find(({ type }) => type === "SOA");
  const zone: SourceZone = {
    name: normalizeImportedName(apex),
    ...traits,
    negativeTtlSecs: readPdnsNegativeTtl(soa),
    luaRecordsOf: (owner) => records.get(owner)?.filter(({ kind }) => kind === "lua") ?? [],
  };

  const names = [];
  // Names outside of the zone are only targets of services.
  for (const owner of new Set([apex, ...records.keys(), ...services.keys()])) {
    if (!isInZone(owner, apex)) continue;
    const differs = (text: string) =>
      notePdnsName(converter, zone, { at, owner }, "approximated", text);
    // `convertName` calls these for synthetic clients. It uses `flatFor` if the name is a CNAME for
    // some clients only.
    const recordsFor = (client: Client) => lookUp(domain, owner, client, differs);
    const flatFor = (client: Client) => lookUpFlattened(domain, owner, client, differs);
    names.push(await convertName(converter, zone, { at, owner, recordsFor, flatFor }));
  }

  const lines = names.flatMap((name) => name.lines);
  // A line is `owner ttl IN type data`.
  const soaLine = lines.find((line) => line.split(" ")[3] === "SOA");
  if (soaLine === undefined) {
    noteZoneLeftOut(converter.draft, at, zone.name, "it has no SOA that can be read");
    return null;
  }

  const steered = names.flatMap((name) => name.steered);
  const text = [soaLine, ...lines.filter((line) => line !== soaLine)].join("");
  return { text, steer: writeSteering(converter.draft, zone.name, steered) };
}

const isInZone = (name: string, apex: string): boolean =>
  apex === "." || `.${name}`.endsWith(`.${apex}`);
/** Removes the first label, which may have escaped dots. */
const parentOf = (name: string): string => name.replace(/^(?:\\.|[^.\\])*\.?/, "") || ".";

function readDomain({ settings }: Converter, source: GeoDomain): Domain {
  const apex = toAbsolutePdnsName(source.domain, ".");
  const records = new Map<string, readonly SourceRecord[]>();
  for (const [name, rows] of Object.entries(source.records)) {
    // Each row is one record, `type: content`. Further keys in a row are ignored.
    const entries = rows.flatMap((row) => Object.entries(row).slice(0, 1));
    const isWeighted = entries.some(([, { weight }]) => weight !== undefined);
    const nameRecords = entries.map(([type, { content, ttl = source.ttl, weight = 100 }]) => {
      const plain = { type: type.toUpperCase(), ttl, content };
      const record = plain.type === "LUA" ? parseLuaRecord(content, ttl) : plain;
      // If any record of a name has a weight, one record of each type is chosen at random.
      const isDrawn = isWeighted && entries.filter(([other]) => other === type).length > 1;
      return isDrawn ? { ...record, weight } : record;
    });
    records.set(toAbsolutePdnsName(name, "."), nameRecords);
  }

  const services = new Map(
    Object.entries(source.services).map(([name, rows]) => [
      toAbsolutePdnsName(name, "."),
      createTemplateChooser(rows),
    ]),
  );

  // Add the empty non-terminals: each missing ancestor in the zone.
  for (const name of [...records.keys(), ...services.keys()]) {
    for (
      let parent = parentOf(name);
      isInZone(parent, apex) && !records.has(parent);
      parent = parentOf(parent)
    ) {
      records.set(parent, []);
    }
  }

  const mapping = {
    formats: source.mapping_lookup_formats ?? [],
    values: new Map(Object.entries(source.custom_mapping ?? {})),
    countryName: createCountryNamer(settings.get("geoip-database-files")),
  };
  return { apex, ttl: source.ttl, records, services, mapping };
}

/**
 * Creates a function that returns the templates of the longest network that contains the client.
 */
function createTemplateChooser({
  default: defaultTemplates,
  ...others
}: Readonly<Record<string, readonly string[]>>) {
  const parseRows = () =>
    Object.entries(others)
      .map(([text, list]) => ({ question: { networks: [parsePdnsNetmask(text)] }, list }))
      .sort((a, b) => b.question.networks[0]!.length - a.question.networks[0]!.length);
  // The networks are parsed on first use, so that an invalid one is reported for the DNS name that
  // has it.
  let rows: ReturnType<typeof parseRows> | undefined;
  return (client: Client) => {
    rows ??= parseRows();
    return rows.find(({ question }) => client.ask(question))?.list ?? defaultTemplates;
  };
}

/** Notes that the answers for the current name differ from those of PowerDNS. */
type Differs = (text: string) => void;

/**
 * Returns the records of a name for one client: its own, plus those of the first template that
 * names an existing name. If no template does, the last one becomes the target of a CNAME, unless
 * the name has records of its own.
 */
function lookUp(domain: Domain, owner: string, client: Client, differs: Differs) {
  const { records, services, mapping, ttl } = domain;
  const expandRecords = (name: string): readonly SourceRecord[] =>
    (records.get(name) ?? [])
      .map((record) => expandRecord(record, client, mapping))
      .filter(({ type, content }) => content !== "" || type === "TXT");
  const ownRecords = expandRecords(owner);

  // The targets of a service at the apex often repeat its SOA and NS records.
  const isNotRepeated = ({ type, content }: SourceRecord): boolean =>
    !ownRecords.some(
      (other) =>
        other.type === type && (type === "SOA" || (type === "NS" && other.content === content)),
    );

  let target: string | undefined;
  for (const template of services.get(owner)?.(client) ?? []) {
    target = toAbsolutePdnsName(expandPlaceholders(template, client, mapping, differs), ".");
    if (records.has(target)) return [...ownRecords, ...expandRecords(target).filter(isNotRepeated)];
  }

  if (target === undefined) return ownRecords;
  if (ownRecords.length === 0) return [{ type: "CNAME", ttl, content: target }];
  differs(
    "clients for which no template has records got no answer, and now get the name's own records",
  );
  return ownRecords;
}

/**
 * Expands the placeholders of a record. A failure is kept in `problem`, so that only its type is
 * lost, and not the whole name.
 */
function expandRecord(record: SourceRecord, client: Client, mapping: Mapping): SourceRecord {
  if (!record.content.includes("%")) return record;
  try {
    return { ...record, content: expandPlaceholders(record.content, client, mapping) };
  } catch (error) {
    if (!(error instanceof Unconvertible)) throw error;
    return { ...record, problem: error.message };
  }
}

/** The most CNAMEs that are followed. */
const CHAIN_MAX = 8;

/** Like `lookUp`, but replaces a CNAME by the records of its target. */
function lookUpFlattened(domain: Domain, owner: string, client: Client, differs: Differs) {
  let answer = lookUp(domain, owner, client, differs);
  for (let step = 0; answer[0]?.type === "CNAME"; step += 1) {
    const [{ content, ttl, kind }] = answer as [SourceRecord];
    // The chain is too long, or the CNAME is one of several or comes from a script.
    if (step === CHAIN_MAX || answer.length > 1 || kind === "lua") {
      throw new Unconvertible("some of its clients get a CNAME that varies, and others do not");
    }
    differs(
      "a name cannot be a CNAME for some clients only, so these get the records of the target",
    );

    const target = toAbsolutePdnsName(content, ".");
    // The kind `host` means that the target's addresses are resolved at run time.
    if (!isInZone(target, domain.apex)) {
      return ["A", "AAAA"].map(
        (type): SourceRecord => ({ type, ttl, content: target, kind: "host" }),
      );
    }
    answer = lookUp(domain, findAnsweringName(domain, target), client, differs);
  }
  return answer;
}

/**
 * Returns the name if it exists, and otherwise the wildcard that would answer for it (RFC 4592
 * §3.3.1).
 */
function findAnsweringName({ records, services }: Domain, name: string): string {
  let encloser = name;
  while (encloser !== "." && !records.has(encloser) && !services.has(encloser))
    encloser = parentOf(encloser);
  return encloser === name ? name : `*.${encloser}`;
}
