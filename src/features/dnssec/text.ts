// SPDX-License-Identifier: Apache-2.0
/** Signed zones as text for people, and their keys as records. */
import { ALGORITHMS } from "../../runtime/keys/algorithms.ts";
import { faultLines } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, listText, tableText } from "../../runtime/terminal/table.ts";
import type { DnssecDocument } from "./schemas.ts";

type Key = DnssecDocument["keys"][number];

export function dsRecords({ zone, keys }: DnssecDocument): string[] {
  return keys.flatMap(({ ds }) => (ds === null ? [] : `${zone} IN DS ${ds}`));
}

/** What another provider adds to its own records (RFC 8901 §2.1.2). */
export function publicRecords({ zone, keys, dnskeyTtlSecs }: DnssecDocument): string[] {
  const head = `${zone} ${dnskeyTtlSecs} IN`;
  const ofParent = keys.filter(({ ds }) => ds !== null);
  return [
    ...keys.filter(({ published }) => published).map(({ dnskey }) => `${head} DNSKEY ${dnskey}`),
    ...ofParent.map(({ ds }) => `${head} CDS ${ds}`),
    ...ofParent.map(({ dnskey }) => `${head} CDNSKEY ${dnskey}`),
  ];
}

export function whyNoDs({ zone, phase, next }: DnssecDocument): string {
  if (phase === "off") return `${zone} has no keys here: dnssec is off`;
  if (phase === "unsigning") return `${zone} must not have a DS: dnssec is off`;
  return `it is too early for a DS of ${zone}: ${next}`;
}

function stateCell({ phase, condition, action }: DnssecDocument): Cell {
  if (condition !== "ok") return cell(`${phase}, ${condition}`, "bad");
  return cell(phase, action !== null ? "warn" : phase === "secure" ? "good" : "plain");
}

export function zonesText(zones: readonly DnssecDocument[], colour: boolean): string {
  if (zones.length === 0) return "No zone is signed by this server. `dnssec: on` signs one.\n";
  const columns = ["ZONE", "STATE", "EXPIRES", "NEXT"].map((heading) => ({ heading }));
  const rows = zones.map((one) => [
    cell(one.zone, "bold"),
    stateCell(one),
    cell(one.expiresAt ?? "-"),
    one.action === null ? cell(one.next) : cell(one.action, "warn"),
  ]);
  // All zones have the problem of a wrong clock.
  const troubled = Map.groupBy(
    zones.flatMap(({ zone, problems }) => problems.map((text) => ({ zone, text }))),
    ({ text }) => text,
  );
  const problems = Array.from(troubled, ([text, [first, ...more]]) => {
    return `${first!.zone}${more.length === 0 ? "" : ` and ${more.length} more`}: ${text}`;
  });
  return tableText(columns, rows, colour) + faultLines("problems", problems, colour);
}

export function zoneText(zone: DnssecDocument, colour: boolean): string {
  const { since, action, expiresAt, renewsAt, signedUntil, step, servedStep } = zone;
  const rows: (readonly [string, Cell])[] = [
    ["zone", cell(zone.zone, "bold")],
    ["state", stateCell(zone)],
  ];
  const add = (word: string, text: string): number => rows.push([word, cell(text)]);
  if (since !== null) add("since", since);
  if (action !== null) rows.push(["to do", cell(action, "warn")]);
  add("next", zone.next);
  for (const text of zone.waitsFor) add("waits for", text);
  if (step > servedStep) add("step", `${step}, which this server does not serve yet`);
  add("policy", [zone.policy ?? "none", zone.denial?.toUpperCase() ?? []].flat().join(", "));
  if (expiresAt !== null) {
    add("signatures", `valid until ${expiresAt}${renewsAt ? `; next renewal at ${renewsAt}` : ""}`);
    add("replay", `an address that is removed now stays signed until ${signedUntil}`);
  }
  if (zone.variants > 0) add("steered", `${zone.variants} signatures`);
  return (
    listText(rows, colour) +
    keysText(zone.keys, colour) +
    faultLines("for the registrar", registrarLines(zone), colour) +
    faultLines("problems", zone.problems, colour) +
    faultLines("notes", zone.notes, colour)
  );
}

/** Some registrars ask for the key, and compute the DS. */
function registrarLines(document: DnssecDocument): string[] {
  const { zone, keys, phase } = document;
  if (phase === "signing") return ["nothing yet: resolvers may still have the unsigned zone"];
  const ofParent = keys.filter(({ ds }) => ds !== null);
  return [...dsRecords(document), ...ofParent.map(({ dnskey }) => `${zone} IN DNSKEY ${dnskey}`)];
}

function keysText(keys: readonly Key[], colour: boolean): string {
  if (keys.length === 0) return "";
  const columns = ["KEY", "ROLE", "ALGORITHM", "SINCE", "USE"].map((heading) => ({ heading }));
  const rows = keys.map((key) => {
    const algorithm = ALGORITHMS.get(key.algorithm)?.name ?? key.algorithm;
    return [key.tag, key.role, algorithm, key.since, useText(key)].map((text) => cell(text));
  });
  return `\n${tableText(columns, rows, colour)}`;
}

function useText({ published, signsKeys, signsZone }: Key): string {
  const signed = [...(signsKeys ? ["the keys"] : []), ...(signsZone ? ["the zone"] : [])];
  const signs = signed.length === 0 ? "signs nothing" : `signs ${signed.join(" and ")}`;
  return published ? signs : `${signs}, not published`;
}
