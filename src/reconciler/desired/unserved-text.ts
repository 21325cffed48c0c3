// SPDX-License-Identifier: Apache-2.0
/** Why a server does not serve what its files say, in the words of `/readyz` and of a reload. */
import {
  faults as catalogue,
  type Fault,
  mainFault,
  severityOf,
} from "../../base/common/faults.ts";
import { STORE_FILE } from "../../state/store/database.ts";

export const NO_REVISION = "the cluster has sent no revision yet";
export const ONLY_SAVED = `${NO_REVISION}: only the saved table is served`;
/** No failure: the signer answers, and may still be at work. */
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

/** Why a zone is served without signatures. Without an apex: any zone of the files. */
export function keylessLines(
  keys: { whyUnsaved(apex?: string): Fault | null; missed(): readonly string[] },
  apex?: string,
): string[] {
  const unsaved = keys.whyUnsaved(apex);
  const [first, ...more] = keys.missed().filter((one) => one === (apex ?? one));
  if (unsaved !== null) return [faultLine(unsaved)];
  const zones = more.length === 0 ? `${first} has` : `${first} and ${more.length} more zones have`;
  return first === undefined ? [] : [`${zones} no keys yet: see azimuth dnssec status`];
}

/** `file:line:column severity CODE detail`, on one line. */
export function faultLine({ key, place, detail }: Fault): string {
  const { severity } = catalogue[key];
  const at = place.line === 0 ? place.file : `${place.file}:${place.line}:${place.column}`;
  return `${at} ${severity} ${key} ${detail}`.trim();
}

/** `file:line:column: detail`, for people. */
export function faultText({ place, detail }: Fault): string {
  const at = place.line === 0 ? place.file : `${place.file}:${place.line}:${place.column}`;
  return at === "" || detail.startsWith(at) ? detail : `${at}: ${detail}`;
}

/** Whether a change of rows may repair it. */
export function mayBeOfRows(fault: Fault): boolean {
  const { key, place } = fault;
  const isRelated = place.file === STORE_FILE || key === "ZONE_STORE_UNREADABLE";
  return severityOf(fault) === "error" && (isRelated || key.startsWith("ZONE_STEERED"));
}

export const uncompiledText = (faults: readonly Fault[]): string =>
  `the zone cannot be compiled: ${mainFault(faults)?.detail}`;
