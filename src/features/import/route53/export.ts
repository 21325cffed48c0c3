// SPDX-License-Identifier: Apache-2.0
/** Reads the JSON files of `aws route53`. Their content tells what they list, whatever their names. */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import * as z from "zod";
import { parseJson, shaped, Unreadable } from "../../../dns/formats/records.ts";
import { type Route53Set, route53Sets } from "../../../dns/formats/route53.ts";
import { ImportError, isFolder, type ReadText } from "../draft.ts";

const configShape = z.object({
  Type: z.string(),
  IPAddress: z.string().optional(),
  Port: z.int().optional(),
  FullyQualifiedDomainName: z.string().optional(),
  ResourcePath: z.string().optional(),
  SearchString: z.string().optional(),
  RequestInterval: z.int().default(30),
  FailureThreshold: z.int().default(3),
  Inverted: z.boolean().default(false),
  Disabled: z.boolean().default(false),
  HealthThreshold: z.int().optional(),
  ChildHealthChecks: z.array(z.string()).default([]),
});

export type HealthCheck = z.infer<typeof configShape>;

const pageShape = z.object({
  IsTruncated: z.boolean().optional(),
  NextToken: z.string().nullish(),
});
const checksShape = pageShape.extend({
  HealthChecks: z.array(z.object({ Id: z.string(), HealthCheckConfig: configShape })),
});
const blocksShape = pageShape.extend({
  CidrBlocks: z.array(z.object({ CidrBlock: z.string(), LocationName: z.string() })),
});

/** Networks by the name of their location. */
export type Collection = ReadonlyMap<string, readonly string[]>;

export interface Export {
  readonly zones: { readonly file: string; readonly sets: readonly Route53Set[] }[];
  /** By id. */
  readonly checks: Map<string, HealthCheck>;
  /** By the name of the file: the list does not say which collection it is of. */
  readonly collections: Map<string, Collection>;
}

/** `path`: a file, or a folder with files that end in `.json`. Throws an ImportError. */
export function readExport(path: string, read: ReadText): Export {
  const names = isFolder(path)
    ? readdirSync(path).filter((one) => /^[^.].*\.json$/i.test(one))
    : null;
  const found: Export = { zones: [], checks: new Map(), collections: new Map() };
  for (const file of names?.sort().map((name) => join(path, name)) ?? [path]) {
    const got = read(file);
    if ("error" in got) throw new ImportError({ file, line: 0 }, got.error);
    try {
      if (!/^\s*[[{]/.test(got.text))
        throw new Unreadable("is not JSON: list it with --output json");
      addList(found, file, parseJson(got.text));
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error;
      throw new ImportError({ file, line: 0 }, `the file ${error.message}`);
    }
  }
  if (found.zones.length > 0) return found;
  const text = "there is no output of `aws route53 list-resource-record-sets`";
  throw new ImportError({ file: path, line: 0 }, text);
}

function addList(found: Export, file: string, document: unknown): void {
  const has = (key: string): boolean => Object.hasOwn(document as object, key);
  if (Array.isArray(document) || has("ResourceRecordSets")) {
    found.zones.push({ file, sets: route53Sets(document) });
  } else if (has("HealthChecks")) {
    const { HealthChecks: checks } = whole(checksShape, document);
    for (const { Id, HealthCheckConfig } of checks) found.checks.set(Id, HealthCheckConfig);
  } else if (has("CidrBlocks")) {
    const places = Map.groupBy(whole(blocksShape, document).CidrBlocks, (one) => one.LocationName);
    const networks = [...places].map(([at, all]) => [at, all.map((one) => one.CidrBlock)] as const);
    found.collections.set(basename(file), new Map(networks));
  } else if (!has("HostedZones") && !has("CidrCollections")) {
    throw new Unreadable("is not a list of record sets, health checks or CIDR blocks of Route 53");
  }
}

function whole<T extends z.infer<typeof pageShape>>(shape: z.ZodType<T>, document: unknown): T {
  const list = shaped(shape, document, "a list of Route 53");
  if (!list.IsTruncated && !list.NextToken) return list;
  throw new Unreadable("is only one page of a list of Route 53: list it without --max-items");
}
