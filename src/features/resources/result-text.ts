// SPDX-License-Identifier: Apache-2.0
/** The result of a change of resources, or of its dry run, as text for people. */
import { describeAbsentServers } from "../../base/common/absent-text.ts";
import { formatImpact } from "../../reconciler/impact/text.ts";
import { formatWhatIfReport } from "../../reconciler/what-if/text.ts";
import { cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type { ResourceDocument, ResultDocument } from "../../state/documents/schema-resources.ts";
import type { PlacedAddress } from "../../state/documents/schema-steered-name.ts";
import { KIND_WORDS, type ResourceKind } from "../../steering/resource/overlay/keys.ts";

export const DRY_RUN_TEXT = "Nothing was changed: this was a dry run.\n";

export const linesText = (lines: readonly string[]): string =>
  lines.map((line) => `${printable(line)}\n`).join("");

export const warningLines = (warnings: readonly string[]) =>
  warnings.map((text) => `Warning: ${text}`);

export const titleOf = ({ kind, id }: ResourceDocument): string =>
  `${KIND_WORDS[kind as ResourceKind] ?? kind} ${id}`;

/**
 * The verb that reports a change of resources that still exist. `Saved` covers both adding and
 * changing.
 */
export type DoneVerb = "Added" | "Changed" | "Saved" | "Reset";

export function resultText(result: ResultDocument, colour: boolean, verb: DoneVerb): string {
  const warnings = linesText(warningLines(result.warnings));
  if (result.dryRun)
    return (
      warnings +
      joinParts([formatClientMoves(result, colour), probesText(result, colour)]) +
      DRY_RUN_TEXT
    );

  const done = result.resources.map((resource) => describeDone(resource, verb));
  return warnings + linesText([...done, ...describeAbsentServers(result)]);
}

export function describeDone(resource: ResourceDocument, verb: DoneVerb): string {
  // The id of a steered name has a final dot, which must not double that of the sentence.
  const title = titleOf(resource).replace(/\.$/, "");
  if (resource.value === null) return `Deleted ${title}.`;

  const remark = resource.source === "file" ? "; it now matches the files" : "";
  return `${verb} ${title}${remark}.`;
}

export const joinParts = (parts: readonly string[]): string =>
  parts.filter((part) => part !== "").join("\n");

export function formatClientMoves(result: ResultDocument, colour: boolean): string {
  const { added, gone } = result;
  // Converts the result to the form of a `what-if` report. The fields that it lacks get
  // placeholders.
  const cases = result.cases.map(({ policy, policyBefore, pops, ...rest }) => ({
    ...rest,
    policies: [policyBefore, policy] as const,
    scopeBits: [0, 0] as const,
    pops: pops.map((pop) => ({ ...pop, filled: null })),
  }));

  const moves = formatWhatIfReport(
    { clients: "networks", skippedLines: 0, added, gone, cases },
    colour,
  );
  // There are two views: the prediction from current traffic, and the table by networks, which
  // assumes that all endpoints are up.
  const predicted = result.impact === undefined ? "" : formatImpact(result.impact, colour);
  const parts = [predicted || describeStandstill(result), moves]
    .filter((part) => part !== "")
    .join("\nBy networks, with all endpoints up:\n");
  return parts || "No client moves.\n";
}

/**
 * Notes that no current traffic moves. Otherwise the table by networks would announce moves that do
 * not happen.
 */
function describeStandstill({ impact, cases }: ResultDocument): string {
  const isOnlyInTheory = cases.some(({ policyBefore, moved }) => policyBefore && moved > 0);
  return impact !== undefined && isOnlyInTheory ? "No client moves at present.\n" : "";
}

/** A longer table would push the planned changes off the screen before the question is asked. */
const POPS_LISTED_MAX = 20;
/** A smaller change of a share does not show in its percentage. */
const SHARE_CHANGE_MIN = 0.0005;

/** As `formatClientMoves`, but long tables have only the POPs whose share changes. */
export function formatShortClientMoves(result: ResultDocument, colour: boolean): string {
  const isLong = ({ pops }: ResultDocument["cases"][number]) => pops.length > POPS_LISTED_MAX;
  const cases = result.cases.map((whole) => {
    if (!isLong(whole)) return whole;

    const pops = whole.pops.filter(
      ({ before, after }) =>
        Math.abs(after - before) >= SHARE_CHANGE_MIN || (before === 0) !== (after === 0),
    );
    return { ...whole, pops };
  });

  const isCut = result.cases.some((whole) => isLong(whole) && whole.moved > 0);
  const remark = isCut ? "POPs whose share stays about the same are not listed.\n" : "";
  return formatClientMoves({ ...result, cases }, colour) + remark;
}

export function addressesText(addresses: readonly PlacedAddress[], colour: boolean): string {
  if (addresses.length === 0) return "";

  const rows = addresses.map(({ address, pop, place, isProposed }) => [
    cell(address),
    cell(pop, "bold"),
    isProposed ? cell(`${place} (proposed from the address)`, "warn") : cell(place),
  ]);
  return tableText(
    [{ heading: "ADDRESS" }, { heading: "POP" }, { heading: "PLACE" }],
    rows,
    colour,
  );
}

const OUTCOME_STYLES = { passed: "good", failed: "bad", untried: "warn" } as const;
const FAILED_TEXT =
  "An endpoint whose probe fails counts as down. Check the probe and the machine.";

export function probesText({ probes = [] }: ResultDocument, colour: boolean): string {
  if (probes.length === 0) return "";

  const rows = probes.map(({ endpoint, address, outcome, reason }) => [
    cell(endpoint),
    cell(address),
    cell(`${outcome}: ${reason}`, OUTCOME_STYLES[outcome]),
  ]);
  const headings = ["ENDPOINT", "PROBED AT", "TRIAL"].map((heading) => ({ heading }));
  const hasFailed = probes.some(({ outcome }) => outcome === "failed");
  const advice = hasFailed ? `${paint(FAILED_TEXT, "bad", colour)}\n` : "";
  return tableText(headings, rows, colour) + advice;
}
