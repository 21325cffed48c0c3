// SPDX-License-Identifier: Apache-2.0
/**
 * Formats one change of behaviour since an earlier release as a line of text, for `azimuth
 * upgrade`, the log and the list of troubles.
 */
import type { UpgradeDifference } from "../../state/documents/documents.ts";

const NAMED_MAX = 20;

export function describeDifference(difference: UpgradeDifference): string {
  const { since, change, endpoints, endpointCount, names, nameCount } = difference;
  const lists =
    describeList("Endpoints", endpoints, endpointCount) + describeList("Names", names, nameCount);
  return `since ${since}, ${change}.${lists}`;
}

function describeList(heading: string, items: readonly string[], count: number): string {
  if (count === 0) return "";
  const more = count > NAMED_MAX ? ` and ${count - NAMED_MAX} more` : "";
  return ` ${heading}: ${items.slice(0, NAMED_MAX).join(", ")}${more}.`;
}
