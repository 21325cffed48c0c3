// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a received zone before it replaces the present version.
 *
 * The native addon checks a small, ordinary zone at once, which costs less than a message to
 * another thread. The compilers of the control thread check all other zones while transfers go on.
 * They keep the compiled result, which is served once the file is replaced
 * (src/reconciler/compile/checked.ts). If the control thread is down, the zone is compiled here,
 * which blocks this thread: receiving a zone must not depend on another thread.
 */
import { errorsOf, type Fault } from "../../base/common/faults.ts";
import { COUNTER_RECEIVED_UNSOUND } from "../../base/layout/gen/counters.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import { hasNoFinding } from "../../reconciler/compile/secondary-zone.ts";
import { compileZone } from "../../reconciler/compile/zone.ts";
import type { ReceivedText } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import { verifiesZonemd } from "../../steering/resource/roles.ts";

/** The most errors of one received zone that are logged. */
const FAULTS_REPORTED_MAX = 5;

/** Returns a description of the errors in a received zone, or null if it has none. */
export async function checkReceived(
  context: TransferContext,
  zone: WantedZone,
  text: ReceivedText,
  value?: ReceivedValue,
): Promise<string | null> {
  const tableOctets = context.memory.table.u8.length;
  if (typeof text === "string" && hasNoFinding(zone, text, tableOctets)) return null;

  const faults = (await context.check(zone.apex, text, value)) ?? checkInThisThread(zone, text);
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

function checkInThisThread(zone: WantedZone, text: ReceivedText): readonly Fault[] {
  const { apex, file, steeredNames: steered = [], strict = false } = zone;
  const checks = { strict, verifiesZonemd: verifiesZonemd(zone) };
  const job = { apex, file, steered, ...checks, known: null, isSecondary: true };
  return compileZone(typeof text === "string" ? { ...job, text } : { ...job, octets: text }).faults;
}
