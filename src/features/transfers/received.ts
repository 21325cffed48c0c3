// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a received zone before it replaces the present version.
 *
 * The native addon checks a small, ordinary zone at once, which costs less than a message to
 * another thread. The compilers of the control thread check all other zones while transfers go on.
 * Either result is kept, and served once the version is saved (saved-zones.ts,
 * src/reconciler/compile/checked.ts). If the control thread is down, the zone is compiled here,
 * which blocks this thread: receiving a zone must not depend on another thread.
 */
import { errorsOf, type Fault, hasError } from "../../base/common/faults.ts";
import { COUNTER_RECEIVED_UNSOUND } from "../../base/layout/gen/counters.ts";
import { compileZone } from "../../reconciler/compile/zone.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import { verifiesZonemd } from "../../steering/resource/roles.ts";
import type { SavedZones } from "./saved-zones.ts";

/** The most errors of one received zone that are logged. */
const FAULTS_REPORTED_MAX = 5;

/**
 * Returns a description of the errors in a received zone, or null if it has none. A large zone is
 * written to the disk meanwhile. Throws if `signal` is aborted by the end of the check.
 */
export async function checkReceived(
  context: TransferContext,
  {
    zone,
    kept,
  }: { readonly zone: WantedZone; readonly kept: Pick<SavedZones, "pack" | "writeAhead"> },
  version: ZoneVersion,
  signal: AbortSignal | undefined,
): Promise<string | null> {
  if (kept.pack.add(zone, version, context.memory.table.u8.length)) return null;

  const checked = context
    .check(zone.apex, version)
    .then((faults) => faults ?? checkInThisThread(zone, version));
  const isValid = checked.then((faults) => !hasError(faults)).catch(() => false);
  await kept.writeAhead(zone.file, version, async () => (await isValid) && !signal?.aborted);
  const faults = await checked;
  signal?.throwIfAborted();
  return describeErrors(context, zone, faults);
}

function describeErrors(
  context: TransferContext,
  zone: WantedZone,
  faults: readonly Fault[],
): string | null {
  const errors = errorsOf(faults);
  const [first] = errors;
  if (first === undefined) return null;

  context.count(COUNTER_RECEIVED_UNSOUND);
  for (const { key, place, detail } of errors.slice(0, FAULTS_REPORTED_MAX)) {
    const logFields = { zone: zone.apex, fault: key, line: place.line, detail };
    context.log.error(logFields, "the received zone has an error");
  }

  const more = errors.length > 1 ? `, and ${errors.length - 1} more` : "";
  return `the received zone has errors: ${first.key}: ${first.detail}${more}`;
}

function checkInThisThread(zone: WantedZone, received: ZoneVersion): readonly Fault[] {
  const { apex, file, steeredNames: steered = [], strict = false } = zone;
  const checks = { strict, verifiesZonemd: verifiesZonemd(zone) };
  const job = { apex, file, steered, ...checks, known: null, isSecondary: true };
  return compileZone({ ...job, received }).faults;
}
