// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the JSON files that `aws route53` has written: record sets, health checks and CIDR blocks.
 * Each file is recognised by its content, not by its name.
 */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import * as z from "zod";
import { parseJson, parseWithShape, Unreadable } from "../../../dns/formats/records.ts";
import { type Route53Set, readRoute53Sets } from "../../../dns/formats/route53.ts";
import { ImportError, type ReadText } from "../draft.ts";
import { isFolder } from "../includes.ts";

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
  /** By file name, because a list of CIDR blocks does not name its collection. */
  readonly collections: Map<string, Collection>;
}

/** `path`: a file, or a folder with files that end in `.json`. Throws an ImportError. */
export function readExport(path: string, read: ReadText): Export {
  const names = isFolder(path)
    ? readdirSync(path).filter((name) => /^[^.].*\.json$/i.test(name))
    : null;

  const exported: Export = { zones: [], checks: new Map(), collections: new Map() };
  for (const file of names?.sort().map((name) => join(path, name)) ?? [path]) {
    const result = read(file);
    if ("error" in result) throw new ImportError({ file, line: 0 }, result.error);
    try {
      if (!/^\s*[[{]/.test(result.text))
        throw new Unreadable("is not JSON: list it with --output json");
      addList(exported, file, parseJson(result.text));
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error;
      throw new ImportError({ file, line: 0 }, `the file ${error.message}`);
    }
  }

  if (exported.zones.length > 0) return exported;
  const text = "there is no output of `aws route53 list-resource-record-sets`";
  throw new ImportError({ file: path, line: 0 }, text);
}

function addList(exported: Export, file: string, document: unknown): void {
  const has = (key: string): boolean => Object.hasOwn(document as object, key);
  if (Array.isArray(document) || has("ResourceRecordSets")) {
    exported.zones.push({ file, sets: readRoute53Sets(document) });
  } else if (has("HealthChecks")) {
    const { HealthChecks: checks } = parseCompleteList(checksShape, document);
    for (const { Id, HealthCheckConfig } of checks) exported.checks.set(Id, HealthCheckConfig);
  } else if (has("CidrBlocks")) {
    const places = Map.groupBy(
      parseCompleteList(blocksShape, document).CidrBlocks,
      (block) => block.LocationName,
    );
    const networks = [...places].map(
      ([location, blocks]) => [location, blocks.map((block) => block.CidrBlock)] as const,
    );
    exported.collections.set(basename(file), new Map(networks));
  } else if (!has("HostedZones") && !has("CidrCollections")) {
    throw new Unreadable("is not a list of record sets, health checks or CIDR blocks of Route 53");
  }
}

function parseCompleteList<T extends z.infer<typeof pageShape>>(
  shape: z.ZodType<T>,
  document: unknown,
): T {
  const list = parseWithShape(shape, document, "a list of Route 53");
  if (!list.IsTruncated && !list.NextToken) return list;
  throw new Unreadable("is only one page of a list of Route 53: list it without --max-items");
}
