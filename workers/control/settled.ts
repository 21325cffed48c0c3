// SPDX-License-Identifier: Apache-2.0
/** Waits until a requested change is compiled and published, and reports the result of a reload. */
import { setTimeout as pause } from "node:timers/promises";
import { severityOf } from "../../src/base/faults.ts";
import type { ReloadResult } from "../../src/control/documents.ts";
import { mapsComplete } from "../../src/control/plan.ts";
import { areZonesOthers } from "../../src/control/publication.ts";
import type { ControlCore } from "../../src/control/state.ts";
import { type ConfigurationState, NEEDS_RESTART } from "./configuration.ts";
import { faultLine } from "./view.ts";

/** How long an order may take before its asker hears that it is still under way. Milliseconds. */
export const ORDER_WAIT_MS = 30_000;
const LOOK_MS = 20;

/** True when nothing is compiled or waits to be published; false if that takes too long. */
export async function isSettled(core: ControlCore): Promise<boolean> {
  const deadline = performance.now() + ORDER_WAIT_MS;
  while (performance.now() < deadline && isBusy(core)) await pause(LOOK_MS);
  return !isBusy(core);
}

function isBusy(core: ControlCore): boolean {
  if (core.zones.compiling.size > 0) return true;
  for (const { zone } of core.zones.waiting.values()) {
    const held = core.steeringDirty && !mapsComplete(core) && zone.steered.length > 0;
    if (core.refusal.length === 0 && !held) return true;
  }
  for (const map of core.maps.values()) if (map.compiling) return true;
  if (core.refusal.length > 0) return false;
  return areZonesOthers(core) || (core.steeringDirty && mapsComplete(core));
}

/** Of a reload whose configuration was good. */
export async function resultOf(
  { faults: ofConfiguration, credentialFaults, unapplied }: ConfigurationState,
  core: ControlCore,
): Promise<ReloadResult> {
  const warnings = unapplied.length === 0 ? [] : [`${unapplied.join(", ")}: ${NEEDS_RESTART}`];
  if (!(await isSettled(core))) {
    warnings.push("the compilation is still running: see azimuth status");
  }
  const { zones, maps, refusal } = core;
  const badZones = [...zones.values()].filter((one) => one.phase !== "loaded");
  const faults = [...refusal, ...[...badZones, ...maps.values()].flatMap((one) => one.faults)];
  const reasons = [...ofConfiguration, ...credentialFaults, ...faults]
    .filter((one) => severityOf(one) === "error")
    .map(faultLine);
  return { ok: reasons.length === 0, inForce: refusal.length === 0, reasons, warnings };
}
