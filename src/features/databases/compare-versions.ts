// SPDX-License-Identifier: Apache-2.0
/**
 * Checks that a new version of a geographic database is usable, and finds out what it would change
 * for clients.
 */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { hasError, severityOf } from "../../base/common/faults.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import {
  chooseBuiltinDatabase,
  findPackagedDatabase,
} from "../../reconciler/compile/builtin-map.ts";
import { findListProblem } from "../../reconciler/compile/lists.ts";
import { GEOFEED } from "../../reconciler/compile/map.ts";
import { whatIf } from "../../reconciler/what-if/what-if.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { WhatIfReport } from "../../state/documents/databases.ts";
import { readDatabaseBuildTime } from "../../steering/mmdb/build-time.ts";
import { readMmdb } from "../../steering/mmdb/mmdb.ts";
import { isFeed } from "./files.ts";

/**
 * It is no reason for refusal if a POP with less than this fraction of the clients loses them all.
 */
const POP_PART_MIN = 0.001;

/**
 * Checks that `candidate` is a usable version of the database `file`. Returns the error, or whether
 * it has IPv6 networks.
 */
export function validateVersion(
  file: string,
  candidate: string,
): { readonly error: string } | { readonly hasV6: boolean } {
  if (isFeed(file)) {
    const text = readTextFile(candidate, GEOFEED.sizeMax);
    const error =
      typeof text === "string"
        ? findListProblem(text, GEOFEED.read(text), GEOFEED, file)
        : text.reason;
    return error === null ? { hasV6: true } : { error: `it is not a usable geofeed: ${error}` };
  }

  const { value, faults } = readMmdb(candidate);
  return value === null || hasError(faults)
    ? { error: faults[0]!.detail }
    : { hasV6: value.v6High.length > 0 };
}

interface Comparison {
  /** Null for the first version. */
  readonly report?: WhatIfReport | null;
  /** Describes which clients move. */
  readonly moves?: string;
  /** Why the version must be refused; null if it is acceptable. */
  readonly refusal?: string | null;
}

/** `isReadable` is false if the version is damaged, and true if only the comparison failed. */
type Incomparable = Comparison & { readonly error: string; readonly isReadable: boolean };

/**
 * Finds out what a new version would change for clients. It gives a `refusal` if more than the
 * fraction `movedMax` of a name's clients would move, a POP would lose all its clients, or IPv6
 * networks would vanish.
 */
export async function compareWithVersionInUse(
  { file, movedMax, isBuiltin }: DatabaseConfig,
  config: string,
  candidate: string,
): Promise<Comparison | Incomparable> {
  const validity = validateVersion(file, candidate);
  if ("error" in validity) return { ...validity, isReadable: false };

  const inUse = isBuiltin ? chooseBuiltinDatabase({ listFolder: dirname(file) }) : file;
  if (
    isBuiltin &&
    readDatabaseBuildTime(candidate)! <= readDatabaseBuildTime(findPackagedDatabase())!
  )
    return { report: null, moves: "the built-in database is at least as recent, and stays in use" };
  if (!existsSync(inUse)) return { report: null, moves: "it is the first version" };

  // Both sides have the same configuration, and differ only in the database.
  const sameConfig = {
    before: config,
    after: config,
    queries: null,
    load: null,
    down: [],
    atMs: null,
  };
  const report = await whatIf({ ...sameConfig, databases: new Map([[file, candidate]]) });
  if ("error" in report) {
    const firstError = report.faults?.find((fault) => severityOf(fault) === "error")?.detail;
    const reason = firstError === undefined ? report.error : `${report.error}: ${firstError}`;
    return { error: `it cannot be compared: ${reason}`, isReadable: true };
  }

  // A case is a group of steered names. `moved` is the fraction of its clients that move.
  const [mostMoved] = report.cases.toSorted((a, b) => b.moved - a.moved);
  // A sum of fractions may slightly exceed 1.
  const movedFraction = Math.min(1, mostMoved?.moved ?? 0);
  const clients = `${(100 * movedFraction).toFixed(1)} % of the clients of ${mostMoved?.names[0]}`;

  const losses = report.cases.flatMap(({ names, pops }) =>
    pops
      .filter(({ before, after }) => before >= POP_PART_MIN && after === 0)
      .map(({ pop }) => `POP ${pop} would lose all clients of ${names[0]}`),
  );
  // The comparison covers only IPv4 clients.
  if (!validity.hasV6 && (readMmdb(inUse).value?.v6High.length ?? 0) > 0) {
    losses.push("it has no IPv6 networks, but the version in use has some");
  }

  const reasons = movedFraction > movedMax ? [`${clients} would move`, ...losses] : losses;
  const moves = movedFraction === 0 ? "no client moves" : `${clients} move`;
  return { report, moves, refusal: reasons.length === 0 ? null : reasons.join("; ") };
}
