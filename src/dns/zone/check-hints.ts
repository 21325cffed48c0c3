// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the address hints of SVCB and HTTPS against the addresses of their targets.
 *
 * An automatic hint (`auto`) needs a target with such addresses in this zone, static or steered.
 * Otherwise it is left out of answers, which is only worth a warning. Hints that would make an
 * answer wrong are errors: a signature over an automatic hint, whose value was unknown at signing,
 * and `mandatory` with a hint that may be missing.
 *
 * RFC 9460 §2.5.2 the target `.`, §7.3 hints, §8 mandatory.
 */

import { HINTS_MAX } from "../../base/layout/limits.ts";
import { Type, typeText } from "../protocol/iana.ts";
import { isSubdomain, lowerName, nameToText } from "../protocol/names.ts";
import { get16 } from "../protocol/sink.ts";
import {
  isAutoHint,
  iterateSvcParams,
  KEY_IPV4HINT,
  KEY_IPV6HINT,
  KEY_MANDATORY,
  keyText,
} from "../protocol/svcb.ts";
import { describeOcclusion } from "./check-steered.ts";
import { type Check, describeOwnerAndType, report } from "./findings.ts";
import { findRRset, ownerName } from "./owner-index.ts";
import { recordRdata } from "./records.ts";
import { findSignatureRange, isSigned } from "./signed.ts";

/** Checks the SVCB or HTTPS records `index.order[from, to)` of one owner. */
export function checkHints(
  check: Check,
  owner: number,
  type: number,
  from: number,
  to: number,
): void {
  const { zone, index } = check;
  let autoHintCount = 0;
  for (let i = from; i < to; i += 1) autoHintCount += checkRecord(check, owner, index.order[i]!);
  if (autoHintCount === 0) return;

  const record = index.order[from]!;
  if (autoHintCount > HINTS_MAX) {
    const detail = `${describeOwnerAndType(check, record)} has ${autoHintCount} auto hints, but the maximum is ${HINTS_MAX}`;
    report(check, "ZONE_HINTS_MANY", record, detail);
  }

  const [signaturesStart, signaturesEnd] = findSignatureRange(zone, index, owner, type);
  // Auto hints are fine if neither this RRset nor the zone is signed.
  if (signaturesStart === signaturesEnd && !isSigned(zone, index)) return;
  report(
    check,
    "ZONE_HINT_SIGNED",
    record,
    `${describeOwnerAndType(check, record)} has auto hints, which would invalidate its signature`,
  );
}

/** Checks the hints of one record, and returns the number of its `auto` hints. */
function checkRecord(check: Check, owner: number, record: number): number {
  const rdata = recordRdata(check.zone, record);
  // AliasMode must have no parameters, which is reported as ZONE_ALIAS_PARAMS.
  const isServiceMode = get16(rdata, 0) !== 0;
  // The keys that `mandatory` lists. It has the lowest key, so it is read before the hints.
  const mandatory = new Set<number>();
  let autoHintCount = 0;
  for (const { key, at, size } of iterateSvcParams(rdata)) {
    if (key === KEY_MANDATORY) {
      // The value follows four octets of key and size.
      for (let i = at + 4; i < at + 4 + size; i += 2) mandatory.add(get16(rdata, i));
    }
    if (key !== KEY_IPV4HINT && key !== KEY_IPV6HINT) continue;
    const isAuto = isAutoHint(key, size);
    if (isAuto) autoHintCount += 1;
    if (!isServiceMode) continue;

    const type = key === KEY_IPV4HINT ? Type.A : Type.AAAA;
    const target = readServiceTarget(check, owner, rdata);
    const subject = `${describeOwnerAndType(check, record)} has ${keyText(key)}`;
    const { steered: policy, none: missingReason } = findAddressSource(check, target, type);
    const name = `${nameToText(target)} ${typeText(type)}`;

    // A written hint is reported only if a policy steers the target, whose addresses then vary.
    if (!isAuto) {
      if (policy !== "") {
        report(
          check,
          "ZONE_HINT_STATIC",
          record,
          `${subject}, but ${name} is steered by ${policy}`,
        );
      }
      continue;
    }
    // An auto hint is sure to be present only if the target has static addresses. Otherwise it must
    // not be mandatory.
    if (mandatory.has(key) && (policy !== "" || missingReason !== "")) {
      report(check, "ZONE_HINT_MANDATORY", record, `${subject} as auto and mandatory`);
    } else if (missingReason !== "")
      report(check, "ZONE_HINT_NONE", record, `${subject} as auto, but ${missingReason}`);
  }
  return autoHintCount;
}

/** The name that the service is at: the target, or the owner itself for `.`. */
function readServiceTarget(check: Check, owner: number, rdata: Uint8Array): Uint8Array {
  // The target follows the two octets of the priority.
  if (rdata[2] === 0) return ownerName(check.zone, check.index, owner);
  let end = 2;
  while (rdata[end]! > 0) end += 1 + rdata[end]!;
  return lowerName(rdata.subarray(2, end + 1));
}

/**
 * Finds the source of a target's addresses. `steered` is the id of the policy that answers for
 * them, and `none` the reason why there are none. Both are "" for static addresses, which are plain
 * records.
 */
function findAddressSource(
  check: Check,
  target: Uint8Array,
  type: number,
): { steered: string; none: string } {
  const { zone, index } = check;
  const name = nameToText(target);
  const none = (why: string) => ({ steered: "", none: why });
  if (!isSubdomain(target, zone.apex)) return none(`${name} is outside the zone`);
  const cover = describeOcclusion(check, target);
  if (cover !== null) return none(`${name} is ${cover}`);

  const [policy] = check.steered.policiesOf(target, type);
  if (policy !== undefined) return { steered: policy, none: "" };
  const owner = index.find(target, 0, target.length);
  if (findRRset(zone, index, owner, type) >= 0) return { steered: "", none: "" };

  const hasCname = findRRset(zone, index, owner, Type.CNAME) >= 0;
  if (hasCname || check.steered.typesOf(target).includes(Type.CNAME))
    return none(`${name} is an alias`);
  return none(`${name} has no ${typeText(type)} of its own`);
}
