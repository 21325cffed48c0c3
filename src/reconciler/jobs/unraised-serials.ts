// SPDX-License-Identifier: Apache-2.0
/** Finds the zones whose file was edited without a higher serial, so that their secondaries keep the old records. */
import type { Loop } from "./loop.ts";

export function listUnraisedSerials({
  core,
  signing,
}: Pick<Loop, "core" | "signing">): { readonly apex: string; readonly detail: string }[] {
  return [...core.zones.faulty.values()].flatMap(({ zone, faults }) => {
    const serialFault = faults.find(({ key }) => key === "ZONE_SERIAL");
    if (serialFault === undefined || zone.transfer.allowTransfer.length === 0) return [];

    // A signer raises the serial by itself.
    if (signing.factsOf(zone.apex)?.windows.length) return [];
    return { apex: zone.apex, detail: serialFault.detail };
  });
}
