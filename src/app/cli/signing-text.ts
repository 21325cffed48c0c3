// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the part of `azimuth check` about DNSSEC: the signatures, memory and time that signing
 * each zone needs.
 */
import type {
  SigningCost,
  SigningReport,
  ZoneBudget,
} from "../../reconciler/offline/signing-check.ts";
import { termText } from "../../serving/sign/budget.ts";

/** Zones that are listed by name. A server may sign tens of thousands. */
const ZONES_MAX = 20;

export function formatSigningReport({ zones, variantsMax }: SigningReport): string {
  const countSignatures = ({ cost, steeredSignatures }: ZoneBudget) =>
    cost?.signatures ?? steeredSignatures;
  const sorted = zones.toSorted((a, b) => countSignatures(b) - countSignatures(a));
  const lines = ["Signing:", ...sorted.slice(0, ZONES_MAX).flatMap(zoneLines)];

  const rest = sorted.slice(ZONES_MAX);
  if (rest.length > 0) {
    const sum = (key: keyof SigningCost) =>
      rest.reduce((total, { cost }) => total + (cost?.[key] ?? 0), 0);
    const cost = { signatures: sum("signatures"), bytes: sum("bytes"), seconds: sum("seconds") };
    lines.push(`  ${rest.length} more, which --json lists: ${costText(cost)}`);
  }

  const bundled = [...new Set(zones.flatMap((zone) => zone.bundledPolicies))].sort();
  if (bundled.length > 0) {
    lines.push(`  Bundled policies, whose answers stay within a bundle: ${bundled.join(", ")}.`);
  }

  const steered = zones.reduce((sum, zone) => sum + zone.steeredSignatures, 0);
  if (steered > 0) {
    lines.push(`  Steered names need ${steered} signatures; variantsMax is ${variantsMax}.`);
  }
  return `${lines.join("\n")}\n`;
}

function zoneLines({ zone, cost, largestTerms }: ZoneBudget): string[] {
  const terms = largestTerms.map((term) => `    ${term.signatures} for ${termText(term)}`);
  return [`  ${zone} ${cost === null ? "has no signed version yet" : costText(cost)}`, ...terms];
}

function costText({ signatures, bytes, seconds }: SigningCost): string {
  const size =
    bytes < 2 ** 20 ? `${Math.ceil(bytes / 1024)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`;
  const time = seconds < 1 ? `${Math.ceil(seconds * 1000)} ms` : `${Math.round(seconds)} s`;
  return `${signatures} signatures, ${size}, about ${time} to sign`;
}
