// SPDX-License-Identifier: Apache-2.0
/**
 * Texts that explain why a server does not serve what is configured, for `/readyz` and the reply to
 * a reload. It also formats faults as lines.
 */
import { type Fault, faults, mainFault, severityOf } from "../../base/common/faults.ts";
import { STORE_FILE } from "../../state/store/database.ts";

export const NO_REVISION = "the cluster has sent no revision yet";
export const ONLY_SAVED = `${NO_REVISION}: only the saved table is served`;
/** This is no failure: the signer responds, and may still be working. */
export const NOT_ARRIVED = "its signatures have not arrived yet";
export const JOINING =
  "this server's run-time changes are being merged into its cluster, and it serves its previous data until that is done";
export const STILL_COMPILING =
  "the compilation is still running, and the previous version is served: see azimuth status";

export function refusedText(hasLastGood: boolean): string {
  return hasLastGood
    ? "the configuration was refused, and the last good one is used"
    : "the configuration was refused and there is no last good one: only the saved table is served, without transfers";
}

/**
 * Explains why a zone is served without signatures: this machine cannot save its keys, or they have
 * not arrived in time (`missed`). Without an apex, it covers all zones of the files.
 */
export function explainMissingKeys(
  keys: { whyUnsaved(apex?: string): Fault | null; missed(): readonly string[] },
  apex?: string,
): string[] {
  const unsaved = keys.whyUnsaved(apex);
  const [first, ...more] = keys.missed().filter((missed) => apex === undefined || missed === apex);
  if (unsaved !== null) return [faultLine(unsaved)];
  if (first === undefined) return [];

  const zones = more.length === 0 ? `${first} has` : `${first} and ${more.length} more zones have`;
  return [`${zones} no keys yet: see azimuth dnssec status`];
}

/** `file:line:column severity CODE detail`, on one line. */
export function faultLine({ key, place, detail }: Fault): string {
  const { severity } = faults[key];
  const location = place.line === 0 ? place.file : `${place.file}:${place.line}:${place.column}`;
  return `${location} ${severity} ${key} ${detail}`.trim();
}

/** `file:line:column: detail`, for people. */
export function faultText({ place, detail }: Fault): string {
  const location = place.line === 0 ? place.file : `${place.file}:${place.line}:${place.column}`;
  return location === "" || detail.startsWith(location) ? detail : `${location}: ${detail}`;
}

/** Whether a change by API may repair the fault: it is about the store, or about a steered name, which records may clash with. */
export function mayBeOfRows(fault: Fault): boolean {
  const { key, place } = fault;
  const isRelated = place.file === STORE_FILE || key === "ZONE_STORE_UNREADABLE";
  return severityOf(fault) === "error" && (isRelated || key.startsWith("ZONE_STEERED"));
}

export function uncompiledText(found: readonly Fault[]): string {
  const { key, detail } = mainFault(found) ?? {};
  return `the zone ${key === "DNSSEC_NO_KEYS" ? "waits for its keys" : "cannot be compiled"}: ${detail}`;
}
