// SPDX-License-Identifier: Apache-2.0
/**
 * Formats zones for the terminal: all of them as a table, or one in detail. It also has the lines
 * that the commands print after a change.
 */
import { type AbsentServers, describeAbsentServers } from "../../base/common/absent-text.ts";
import type { ChangeFlags } from "../../runtime/terminal/confirm.ts";
import { faultLines, state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, listText, printable, tableText } from "../../runtime/terminal/table.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { describeSecondaryAnswer } from "./secondary-text.ts";

/** Formats the details of one zone. `now` is the UNIX time in milliseconds, for relative times. */
export function formatZoneDetails(zone: ZoneStatus, now: number, colour: boolean): string {
  const rows: (readonly [string, Cell])[] = [
    ["zone", cell(zone.zone, "bold")],
    ["state", state(zone.state)],
    ["serial", cell(zone.serial)],
    ["owners", cell(zone.owners)],
    ["source", cell(sourceText(zone))],
    ["file", cell(zone.file === "" ? "-" : zone.file)],
    ["loaded", cell(formatTimeWithAge(zone.loadedAt, now))],
    ["answers", cell(zone.answers ?? "-")],
    ...listSecondaryRows(zone.secondary, now),
  ];
  if (zone.steered.length > 0) rows.push(["steered", cell(formatSteeredNames(zone))]);
  if (zone.dnssec !== undefined) rows.push(["dnssec", makeDnssecCell(zone.dnssec, now)]);
  for (const alias of zone.aliases ?? []) rows.push(["alias", makeAliasCell(alias)]);
  for (const secondary of zone.secondaries ?? [])
    rows.push(["secondary", makeSecondaryCell(secondary, zone.serial, now)]);

  return listText(rows, colour) + faultLines("faults of the last load", zone.faults, colour);
}

const SECONDARY_STYLES = {
  current: "plain",
  late: "warn",
  unknown: "warn",
  behind: "bad",
} as const;

function makeSecondaryCell(
  secondary: NonNullable<ZoneStatus["secondaries"]>[number],
  ours: number,
  now: number,
): Cell {
  const { name, state, askedAt } = secondary;
  if (state === "waiting") return cell(`${name}: not asked since the last change`);
  const answer = describeSecondaryAnswer(secondary, ours);
  const asked = formatTimeWithAge(askedAt, now);
  return cell(`${name}: ${state}, ${answer}; asked ${asked}`, SECONDARY_STYLES[state]);
}

function makeAliasCell(alias: NonNullable<ZoneStatus["aliases"]>[number]): Cell {
  const { target, type, state, policy, regions, notes } = alias;
  const answers = regions.map(({ region, addresses }) => {
    return `${regions.length > 1 ? `${region} ` : ""}${addresses.join(" ") || "no data"}`;
  });
  const parts = [...(state === "ok" ? [] : [state]), ...(policy ? [`policy ${policy}`] : answers)];
  const troubleStyle = state === "failed" ? "bad" : "warn";
  const style = state === "ok" ? "plain" : troubleStyle;
  return cell(`${target} ${type}: ${[...parts, ...notes].join("; ")}`, style);
}

function makeDnssecCell(dnssec: NonNullable<ZoneStatus["dnssec"]>, now: number): Cell {
  const { phase, condition, expiresAt } = dnssec;
  const expiry =
    expiresAt === null ? "" : `; signatures expire ${formatTimeWithAge(expiresAt, now)}`;
  if (condition === "ok") return cell(phase + expiry);
  return cell(`${condition}${expiry}; see azimuth dnssec status`, "bad");
}

function sourceText({ source, origin }: ZoneStatus): string {
  return origin === "api" && source !== "secondary" ? "api" : source;
}

const ACTIVITY_TEXTS: Readonly<Record<NonNullable<ZoneStatus["secondary"]>["busy"], string>> = {
  nothing: "waiting",
  soa: "asking for the serial",
  steps: "fetching differences",
  whole: "fetching the whole zone",
};

function listSecondaryRows(
  secondary: ZoneStatus["secondary"],
  now: number,
): (readonly [string, Cell])[] {
  if (secondary === null) return [];
  const { primary, busy, confirmedAt, nextAt, expiresAt, error } = secondary;
  return [
    ["primary", cell(`${primary}, ${ACTIVITY_TEXTS[busy]}`)],
    ["confirmed", cell(formatTimeWithAge(confirmedAt, now))],
    ["next", cell(formatTimeWithAge(nextAt, now))],
    ["expires", cell(formatTimeWithAge(expiresAt, now))],
    ["error", error === null ? cell("none") : cell(error, "bad")],
  ];
}

const STEERED_SHOWN = 8;

/** Formats the steered names, as in `www.example.org. A AAAA (nearest), and 3 more`. */
export function formatSteeredNames({
  steered,
  steeredCount = steered.length,
}: Pick<ZoneStatus, "steered" | "steeredCount">): string {
  const shown = steered.slice(0, STEERED_SHOWN);
  const texts = shown.map(({ owner, types, policy }) => `${owner} ${types.join(" ")} (${policy})`);
  const more = steeredCount - shown.length;
  return more === 0 ? texts.join(", ") : `${texts.join(", ")}, and ${more} more`;
}

const UNITS: readonly (readonly [number, string])[] = [
  [86_400, "d"],
  [3600, "h"],
  [60, "min"],
  [1, "s"],
];

/** Formats a time with its distance from now, as in `2026-11-22T10:00:00.000Z, 3 min ago`. */
function formatTimeWithAge(time: string | null, now: number): string {
  if (time === null) return "-";

  const secs = Math.round((Date.parse(time) - now) / 1000);
  const distanceSecs = Math.abs(secs);
  const [unit, word] = UNITS.find(([secs]) => distanceSecs >= secs) ?? UNITS.at(-1)!;
  const age = `${Math.floor(distanceSecs / unit)} ${word}`;
  return `${time}, ${secs > 0 ? `in ${age}` : `${age} ago`}`;
}

export function formatZoneTable(zones: readonly ZoneStatus[], colour: boolean): string {
  if (zones.length === 0) return "There are no zones.\n";

  const hasMembers = zones.some(({ member }) => member !== null);
  const table = tableText(
    [
      { heading: "ZONE" },
      { heading: "STATE" },
      { heading: "SERIAL", right: true },
      { heading: "OWNERS", right: true },
      { heading: "SOURCE" },
      { heading: "LOADED" },
      ...(hasMembers ? [{ heading: "CATALOG" }, { heading: "GROUP" }] : []),
      { heading: "FILE" },
    ],
    zones.map((zone) => [
      cell(zone.zone, "bold"),
      state(zone.state),
      cell(zone.serial),
      cell(zone.owners),
      cell(sourceText(zone)),
      cell(zone.loadedAt ?? "-"),
      ...(hasMembers ? [cell(zone.member?.catalog ?? "-"), cell(zone.member?.group ?? "-")] : []),
      cell(zone.file === "" && zone.origin === "api" ? "-" : zone.file),
    ]),
    colour,
  );

  const faults = zones.map(
    (zone) =>
      faultLines(`faults of ${zone.zone}`, limitFaults(zone), colour) +
      faultLines(`catalog ${zone.zone}`, listCatalogProblems(zone.catalog), colour),
  );
  return table + faults.join("");
}

/**
 * The most faults of one zone in the list of all zones. A thousand faults of one zone would hide
 * those of the others.
 */
const ZONE_FAULTS_SHOWN = 5;

function limitFaults({ zone, faults }: ZoneStatus): readonly string[] {
  const more = faults.length - ZONE_FAULTS_SHOWN;
  // A single further fault is shown, because the line that counts it would take as much room.
  if (more <= 1) return faults;
  return [...faults.slice(0, ZONE_FAULTS_SHOWN), `${more} more: azimuth zone status ${zone}`];
}

function listCatalogProblems(catalog: ZoneStatus["catalog"]): readonly string[] {
  if (catalog === null) return [];
  const { broken, clashes, withoutPrimaries } = catalog;
  return [
    ...(broken === null
      ? []
      : [`the catalog cannot be used, and its members stay as they were: ${broken}`]),
    ...clashes.map(
      ({ zone, owner }) => `the member ${zone} is ignored, because it already belongs to ${owner}`,
    ),
    ...(withoutPrimaries === 0
      ? []
      : [`members that are not served, because they have no primaries: ${withoutPrimaries}`]),
  ];
}

export const DRY_RUN_TEXT = "This was a dry run: nothing has changed.\n";

/** Formats the line that names the servers that have missed a change. It is empty if none has. */
export function absentText(servers: AbsentServers): string {
  const lines = describeAbsentServers(servers);
  return lines.length === 0 ? "" : `${printable(lines.join(" "))}\n`;
}

export function warningsText(warnings: readonly string[] = []): string {
  return warnings.map((warning) => `warning: ${printable(warning)}\n`).join("");
}

/** The query of a change of a zone. A dry run is never forced. */
export function buildChangeQuery({ dryRun, force }: ChangeFlags): ChangeFlags {
  return dryRun ? { dryRun } : { force };
}
