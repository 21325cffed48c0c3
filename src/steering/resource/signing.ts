// SPDX-License-Identifier: Apache-2.0
/**
 * Resolves a zone's `dnssec` setting to a signing policy, and has the default policy. It imports no
 * schema, so the server can use it at its start.
 */
import { isSecondary } from "./roles.ts";
import { suggestionText } from "./suggest.ts";
import type { SigningPolicy, Zone } from "./types.ts";

export const DAY_SECS = 86_400;

/**
 * The algorithms for which keys can be generated, by their names in the configuration (RFC 8624
 * §3.1).
 */
export const SIGNING_ALGORITHMS = {
  ecdsap256sha256: 13,
  ecdsap384sha384: 14,
  ed25519: 15,
  ed448: 16,
  rsasha256: 8,
  rsasha512: 10,
} as const;

/** The policy of `dnssec: on`, and the defaults of the section `signing`. */
export const DEFAULT_SIGNING: SigningPolicy = {
  id: "on",
  validitySecs: 14 * DAY_SECS,
  renewSecs: 4 * DAY_SECS,
  dnskeyTtlSecs: 3600,
  marginSecs: 3600,
  parentCheckSecs: 3600,
  parents: [],
  providers: [],
};

/** The field `dnssec` of a zone, to be spread into it. Empty if the zone has no such setting. */
export type Dnssec = Pick<Zone, "dnssec">;

const NONE: Dnssec = {};

export function pickDnssec({ dnssec }: Dnssec): Dnssec {
  return dnssec === undefined ? NONE : { dnssec };
}

/**
 * A returned string is the error message. Zones with the same setting get the same policy object.
 */
export function readDnssec(
  written: boolean | string | undefined,
  policies: readonly SigningPolicy[] = [],
): Dnssec | string {
  if (written === undefined) return NONE;
  if (written === true || written === "on") return { dnssec: DEFAULT_SIGNING };
  if (written === false || written === "off") return { dnssec: "off" };

  const dnssec = policies.find(({ id }) => id === written);
  if (dnssec !== undefined) return { dnssec };
  const suggestion = suggestionText(written, ["on", "off", ...policies.map(({ id }) => id)]);
  return `${JSON.stringify(written)} is neither on, off nor an id of signing${suggestion}`;
}

/**
 * Whether the configuration asks for signatures. A zone without the setting may still have them
 * from before.
 */
export function isToBeSigned({ dnssec }: Dnssec): boolean {
  return dnssec !== undefined && dnssec !== "off";
}

/** Whether the zone is a secondary that drops its primary's signatures from each transfer. */
export const replacesSignatures = (zone: Zone): boolean =>
  typeof zone.dnssec === "object" && zone.dnssec.replacesSignatures === true && isSecondary(zone);
