// SPDX-License-Identifier: Apache-2.0
/** The zones of a running server, all in a table or one in detail, as text for people. */
import { type AbsentServers, absentLines } from "../../base/common/absent-text.ts";
import type { ChangeFlags } from "../../runtime/terminal/confirm.ts";
import { faultLines, state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, listText, printable, tableText } from "../../runtime/terminal/table.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";

/** `now`: UNIX time in milliseconds, for ages. */
export function zoneText(zone: ZoneStatus, now: number, colour: boolean): string {
  const rows: (readonly [string, Cell])[] = [
    ["zone", cell(zone.zone, "bold")],
    ["state", state(zone.state)],
    ["serial", cell(zone.serial)],
    ["owners", cell(zone.owners)],
    ["source", cell(sourceText(zone))],
    ["file", cell(zone.file === "" ? "-" : zone.file)],
    ["loaded", cell(moment(zone.loadedAt, now))],
    ["answers", cell(zone.answers ?? "-")],
    ...secondaryRows(zone.secondary, now),
  ];
  if (zone.steered.length > 0) rows.push(["steered", cell(steeredText(zone))]);
  if (zone.dnssec !== undefined) rows.push(["dnssec", dnssecCell(zone.dnssec, now)]);
  for (const alias of zone.aliases ?? []) rows.push(["alias", aliasCell(alias)]);
  return listText(rows, colour) + faultLines("faults of the last load", zone.faults, colour);
}

function aliasCell(alias: NonNullable<ZoneStatus["aliases"]>[number]): Cell {
  const { target, type, state, policy, regions, notes } = alias;
  const answers = regions.map(({ region, addresses }) => {
    return `${regions.length > 1 ? `${region} ` : ""}${addresses.join(" ") || "no data"}`;
  });
  const parts = [...(state === "ok" ? [] : [state]), ...(policy ? [`policy ${policy}`] : answers)];
  const style = state === "ok" ? "plain" : state === "failed" ? "bad" : "warn";
  return cell(`${target} ${type}: ${[...parts, ...notes].join("; ")}`, style);
}

function dnssecCell(dnssec: NonNullable<ZoneStatus["dnssec"]>, now: number): Cell {
  const { phase, condition, expiresAt } = dnssec;
  const expiry = expiresAt === null ? "" : `; signatures expire ${moment(expiresAt, now)}`;
  if (condition === "ok") return cell(phase + expiry);
  return cell(`${condition}${expiry}; see azimuth dnssec status`, "bad");
}

function sourceText({ source, origin }: ZoneStatus): string {
  return origin === "api" && source !== "secondary" ? "api" : source;
}

const BUSY: Readonly<Record<NonNullable<ZoneStatus["secondary"]>["busy"], string>> = {
  nothing: "waiting",
  soa: "asking for the serial",
  steps: "fetching differences",
  whole: "fetching the whole zone",
};

function secondaryRows(
  secondary: ZoneStatus["secondary"],
  now: number,
): (readonly [string, Cell])[] {
  if (secondary === null) return [];
  const { primary, busy, confirmedAt, nextAt, expiresAt, error } = secondary;
  return [
    ["primary", cell(`${primary}, ${BUSY[busy]}`)],
    ["confirmed", cell(moment(confirmedAt, now))],
    ["next", cell(moment(nextAt, now))],
    ["expires", cell(moment(expiresAt, now))],
    ["error", error === null ? cell("none") : cell(error, "bad")],
  ];
}

/** Names shown before the rest is a number. */
const STEERED_SHOWN = 8;

/** `www.example.org. A AAAA (nearest), and 3 more`. */
export function steeredText({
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

/** `2026-11-22T10:00:00.000Z, 3 min ago`. */
function moment(time: string | null, now: number): string {
  if (time === null) return "-";
  const secs = Math.round((Date.parse(time) - now) / 1000);
  const size = Math.abs(secs);
  const [unit, word] = UNITS.find(([secs]) => size >= secs) ?? UNITS.at(-1)!;
  const age = `${Math.floor(size / unit)} ${word}`;
  return `${time}, ${secs > 0 ? `in ${age}` : `${age} ago`}`;
}

export function zonesText(zones: readonly ZoneStatus[], colour: boolean): string {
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
      faultLines(`faults of ${zone.zone}`, firstFaults(zone), colour) +
      faultLines(`catalog ${zone.zone}`, catalogLines(zone.catalog), colour),
  );
  return table + faults.join("");
}

/** Findings of one zone in the list of all, errors first. A thousand of one would hide the others. */
const ZONE_FAULTS_SHOWN = 5;

function firstFaults({ zone, faults }: ZoneStatus): readonly string[] {
  const more = faults.length - ZONE_FAULTS_SHOWN;
  if (more <= 1) return faults;
  return [...faults.slice(0, ZONE_FAULTS_SHOWN), `${more} more: azimuth zone status ${zone}`];
}

/** Problems of a catalog that need an operator. */
function catalogLines(catalog: ZoneStatus["catalog"]): readonly string[] {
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

/** The line after a change that some servers have missed; "" if none has. */
export function absentText(servers: AbsentServers): string {
  const lines = absentLines(servers);
  return lines.length === 0 ? "" : `${printable(lines.join(" "))}\n`;
}

export function warningsText(warnings: readonly string[] = []): string {
  return warnings.map((one) => `warning: ${printable(one)}\n`).join("");
}

/** Only what is given is sent, since earlier versions refuse parameters that they do not know. */
export function changePath(path: string, { dryRun, force }: ChangeFlags): string {
  const flag = dryRun ? "dryRun=true" : force ? "force=true" : "";
  return flag === "" ? path : `${path}${path.includes("?") ? "&" : "?"}${flag}`;
}
