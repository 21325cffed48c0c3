// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks which zones a comparison has covered, and writes the sentences of the report on what it
 * could not see.
 */
import { listText } from "../../base/common/list-text.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { QueryFile } from "./query-file.ts";
import type { Sides } from "./side.ts";
import { CAUSES, type Outcome, type Question } from "./types.ts";
import { isPrivate } from "./world.ts";

/** Apexes of the zones of the configuration. */
export interface CoveredZones {
  readonly compared: readonly string[];
  /** No question in them was asked, or none could be compared. */
  readonly notCompared: readonly string[];
  /** The old server did not transfer them. */
  readonly notTransferred: readonly string[];
}

/** The most zones that a sentence lists. */
const NAMED_MAX = 5;

export function createZoneTally(apexes: readonly string[]) {
  const isCompared = new Map(apexes.map((apex) => [apex, false]));
  return {
    add({ name }: Question, outcomes: readonly Outcome[]): void {
      if (outcomes.every(({ cause }) => cause !== null && CAUSES[cause][0] === "not compared"))
        return;

      let apex = name;
      while (apex !== "." && !isCompared.has(apex)) apex = apex.slice(apex.indexOf(".") + 1) || ".";
      if (isCompared.has(apex)) isCompared.set(apex, true);
    },
    result: (notTransferred: readonly string[]): CoveredZones => ({
      compared: apexes.filter((apex) => isCompared.get(apex)),
      notCompared: apexes.filter((apex) => !isCompared.get(apex)),
      notTransferred,
    }),
  };
}

/**
 * Whether the answers may hold only for this machine's address. BIND echoes the subnet with scope
 * 0, and chooses a view by the source address, so only a scope above 0 shows that the old server
 * uses subnets.
 */
export function mayDependOnSourceAddress(sides: Sides): boolean {
  return sides.old.counts.withScope === 0 || sides.new.counts.withSubnet === 0;
}

export function listLimits(sides: Sides, zones: CoveredZones, file: QueryFile | null): string[] {
  const silentSide = [sides.old, sides.new].find((side) => side.isGivenUp());
  if (silentSide !== undefined) {
    const stopped = `${printServer(silentSide.address)} stopped answering, so the remaining questions were not compared.`;
    return [stopped, ...describeZones(zones, file)];
  }

  const skipped = `Entries of the file that were skipped, such as headings, transfers and queries for ANY: ${file?.skipped}.`;
  return [
    ...describeZones(zones, file),
    ...(file?.skipped ? [skipped] : []),
    ...describeClients(sides, file),
    "Only the present health of the endpoints was compared.",
  ];
}

function describeZones(zones: CoveredZones, file: QueryFile | null): string[] {
  const { compared, notCompared, notTransferred } = zones;
  const count = ({ length }: readonly string[]) => (length === 1 ? "1 zone" : `${length} zones`);
  const list = (apexes: readonly string[]) => `${count(apexes)} (${listText(apexes, NAMED_MAX)})`;

  const lines: string[] = [];
  if (compared.length > 0) lines.push(`Compared ${list(compared)} of the configuration.`);
  if (notCompared.length > 0) lines.push(`Nothing was compared in ${list(notCompared)}.`);
  if (notTransferred.length > 0) {
    lines.push(
      `The old server did not transfer ${list(notTransferred)}, so names that exist only there were not compared. Allow AXFR, or use --queries.`,
    );
  }
  lines.push(
    file === null
      ? "Other zones of the old server were not compared, nor names that are in neither the configuration nor a transfer."
      : "Only the names in the file were asked.",
  );
  return lines;
}

function describeClients(sides: Sides, file: QueryFile | null): string[] {
  const lines = [sides.old, sides.new].flatMap(({ address, counts }) =>
    counts.withSubnet === 0
      ? `${printServer(address)} ignores client subnets. If it steers by source address, that steering was not compared.`
      : [],
  );

  const { address, counts } = sides.old;
  if (counts.withSubnet > 0 && counts.withScope === 0) {
    lines.push(
      `${printServer(address)} never returned an ECS scope above 0. If it steers by source address, as BIND's views do, that steering was not compared.`,
    );
  }

  const captured = file?.questions[0]?.clients() ?? [];
  if (captured.length > 0 && captured.every(isPrivate)) {
    lines.push(
      "The clients in the file have private addresses, as behind a proxy. To compare regions, run without --queries.",
    );
  }

  const places =
    captured.length > 0
      ? "the file and each continent"
      : "each country, large state and /8 network";
  return [
    ...lines,
    `Clients came from ${places}, and for steered names from each region of their map.`,
    "A rule for a smaller area, a single network or a source address can be missed, and so can shares that differ in one region.",
  ];
}
