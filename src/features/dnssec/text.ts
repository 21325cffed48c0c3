// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the status of signed zones for `azimuth dnssec status`, and their keys as records for
 * `dnssec ds` and `dnssec export`.
 */
import { ALGORITHMS } from "../../runtime/keys/algorithms.ts";
import { faultLines } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, listText, tableText } from "../../runtime/terminal/table.ts";
import type { DnssecDocument } from "./schemas.ts";

type Key = DnssecDocument["keys"][number];

export function formatDsRecords({ zone, keys }: DnssecDocument): string[] {
  return keys.flatMap(({ ds }) => (ds === null ? [] : `${zone} IN DS ${ds}`));
}

/** Formats the records that another provider adds to its own (RFC 8901 §2.1.2). */
export function formatPublicKeyRecords({ zone, keys, dnskeyTtlSecs }: DnssecDocument): string[] {
  const head = `${zone} ${dnskeyTtlSecs} IN`;
  const keysWithDs = keys.filter(({ ds }) => ds !== null);
  return [
    ...keys.filter(({ published }) => published).map(({ dnskey }) => `${head} DNSKEY ${dnskey}`),
    ...keysWithDs.map(({ ds }) => `${head} CDS ${ds}`),
    ...keysWithDs.map(({ dnskey }) => `${head} CDNSKEY ${dnskey}`),
  ];
}

export function whyNoDs({ zone, phase, next }: DnssecDocument): string {
  if (phase === "off") return `${zone} has no keys here: dnssec is off`;
  if (phase === "unsigning") return `${zone} must not have a DS: dnssec is off`;
  return `it is too early for a DS of ${zone}: ${next}`;
}

function formatStateCell({ phase, condition, action }: DnssecDocument): Cell {
  if (condition !== "ok") return cell(`${phase}, ${condition}`, "bad");
  if (action !== null) return cell(phase, "warn");
  return cell(phase, phase === "secure" ? "good" : "plain");
}

export function formatSignedZones(zones: readonly DnssecDocument[], colour: boolean): string {
  if (zones.length === 0) return "No zone is signed by this server. `dnssec: on` signs one.\n";

  const columns = ["ZONE", "STATE", "EXPIRES", "NEXT"].map((heading) => ({ heading }));
  const rows = zones.map((document) => [
    cell(document.zone, "bold"),
    formatStateCell(document),
    cell(document.expiresAt ?? "-"),
    document.action === null ? cell(document.next) : cell(document.action, "warn"),
  ]);

  // Zones with the same problem share one line. A wrong clock, for example, affects all zones.
  const zonesByProblem = Map.groupBy(
    zones.flatMap(({ zone, problems }) => problems.map((text) => ({ zone, text }))),
    ({ text }) => text,
  );
  const problems = Array.from(zonesByProblem, ([text, [first, ...more]]) => {
    return `${first!.zone}${more.length === 0 ? "" : ` and ${more.length} more`}: ${text}`;
  });
  return tableText(columns, rows, colour) + faultLines("problems", problems, colour);
}

export function formatSignedZone(zone: DnssecDocument, colour: boolean): string {
  const { since, action, expiresAt, renewsAt, signedUntil, step, servedStep } = zone;
  const rows: (readonly [string, Cell])[] = [
    ["zone", cell(zone.zone, "bold")],
    ["state", formatStateCell(zone)],
  ];

  const addRow = (label: string, text: string): number => rows.push([label, cell(text)]);
  if (since !== null) addRow("since", since);
  if (action !== null) rows.push(["to do", cell(action, "warn")]);
  addRow("next", zone.next);
  for (const text of zone.waitsFor) addRow("waits for", text);
  if (step > servedStep) addRow("step", `${step}, which this server does not serve yet`);
  addRow("policy", [zone.policy ?? "none", zone.denial?.toUpperCase() ?? []].flat().join(", "));
  if (expiresAt !== null) {
    addRow(
      "signatures",
      `valid until ${expiresAt}${renewsAt ? `; next renewal at ${renewsAt}` : ""}`,
    );
    addRow("replay", `an address that is removed now stays signed until ${signedUntil}`);
  }
  if (zone.variants > 0) addRow("steered", `${zone.variants} signatures`);

  return (
    listText(rows, colour) +
    formatKeyTable(zone.keys, colour) +
    faultLines("for the registrar", listRegistrarRecords(zone), colour) +
    faultLines("problems", zone.problems, colour) +
    faultLines("notes", zone.notes, colour)
  );
}

/**
 * Lists the DNSKEY beside the DS, because some registrars ask for the key and compute the DS
 * themselves.
 */
function listRegistrarRecords(document: DnssecDocument): string[] {
  const { zone, keys, phase } = document;
  if (phase === "signing") return ["nothing yet: resolvers may still have the unsigned zone"];
  const keysWithDs = keys.filter(({ ds }) => ds !== null);
  return [
    ...formatDsRecords(document),
    ...keysWithDs.map(({ dnskey }) => `${zone} IN DNSKEY ${dnskey}`),
  ];
}

function formatKeyTable(keys: readonly Key[], colour: boolean): string {
  if (keys.length === 0) return "";
  const columns = ["KEY", "ROLE", "ALGORITHM", "SINCE", "USE"].map((heading) => ({ heading }));
  const rows = keys.map((key) => {
    const algorithm = ALGORITHMS.get(key.algorithm)?.name ?? key.algorithm;
    return [key.tag, key.role, algorithm, key.since, describeKeyUse(key)].map((text) => cell(text));
  });
  return `\n${tableText(columns, rows, colour)}`;
}

function describeKeyUse({ published, signsKeys, signsZone }: Key): string {
  const signed = [...(signsKeys ? ["the keys"] : []), ...(signsZone ? ["the zone"] : [])];
  const signs = signed.length === 0 ? "signs nothing" : `signs ${signed.join(" and ")}`;
  return published ? signs : `${signs}, not published`;
}
