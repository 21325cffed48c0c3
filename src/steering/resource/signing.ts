// SPDX-License-Identifier: Apache-2.0
/** What `dnssec` in the settings of a zone stands for. Needs no schema, so a start can use it. */
import { isSecondary } from "./roles.ts";
import { suggestionText } from "./suggest.ts";
import type { SigningPolicy, Zone } from "./types.ts";

export const DAY_SECS = 86_400;

/** The algorithms that keys are made for, by their names in the configuration (RFC 8624 §3.1). */
export const SIGNING_ALGORITHMS = {
  ecdsap256sha256: 13,
  ecdsap384sha384: 14,
  ed25519: 15,
  ed448: 16,
  rsasha256: 8,
  rsasha512: 10,
} as const;

/** `dnssec: on`, and the defaults of the section `signing`. */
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

/** The field of a zone, to be spread into it: empty if it has no `dnssec`. */
export type Dnssec = Pick<Zone, "dnssec">;

const NONE: Dnssec = {};

export function dnssecOf({ dnssec }: Dnssec): Dnssec {
  return dnssec === undefined ? NONE : { dnssec };
}

/** A text says what is wrong. Zones with the same setting get the same policy object. */
export function readDnssec(
  written: boolean | string | undefined,
  policies: readonly SigningPolicy[] = [],
): Dnssec | string {
  if (written === undefined) return NONE;
  if (written === true || written === "on") return { dnssec: DEFAULT_SIGNING };
  if (written === false || written === "off") return { dnssec: "off" };
  const dnssec = policies.find(({ id }) => id === written);
  if (dnssec !== undefined) return { dnssec };
  const meant = suggestionText(written, ["on", "off", ...policies.map(({ id }) => id)]);
  return `${JSON.stringify(written)} is neither on, off nor an id of signing${meant}`;
}

/** The configuration asks for signatures. A zone without the setting may still have them from before. */
export function isToBeSigned({ dnssec }: Dnssec): boolean {
  return dnssec !== undefined && dnssec !== "off";
}

/** The signatures of its primary are dropped from each transfer. */
export const replacesSignatures = (zone: Zone): boolean =>
  typeof zone.dnssec === "object" && zone.dnssec.replacesSignatures === true && isSecondary(zone);
