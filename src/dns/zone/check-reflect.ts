// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of REFLECT records (which answer with the client's address, see
 * src/serving/answer/reflect.ts) that will have no effect and are served as plain data. In a zone
 * that Azimuth signs, the signer gives the warning (src/serving/sign/node.ts).
 */
import { readReflectedTypes } from "../protocol/fields-reflect.ts";
import { typeNumber } from "../protocol/iana.ts";
import { type Check, describeOwnerAndType, report } from "./findings.ts";
import { findRRset, ownerName } from "./owner-index.ts";
import { recordRdata } from "./records.ts";
import { isSigned } from "./signed.ts";

/** The RRset of `owner` is `index.order[from, to)`. */
export function checkReflect(check: Check, owner: number, from: number, to: number): void {
  const { zone, index } = check;
  const readTypes = (record: number) => readReflectedTypes(recordRdata(zone, record));
  const record = index.order
    .subarray(from, to)
    .find((candidate) => readTypes(candidate).length > 0);
  if (record === undefined) return;

  const warn = (problem: string): void =>
    report(
      check,
      "ZONE_REFLECT_UNUSED",
      record,
      `${describeOwnerAndType(check, record)} ${problem}`,
    );
  const steered = check.steered.typesOf(ownerName(zone, index, owner));
  const conflictingTypes = readTypes(record).filter(
    (type) =>
      steered.includes(typeNumber(type)) || findRRset(zone, index, owner, typeNumber(type)) >= 0,
  );

  if (to - from > 1) warn("has several records, so none is used; keep one");
  else if (isSigned(zone, index)) warn("is in a signed zone; move it to an unsigned child zone");
  else if (conflictingTypes.length > 0)
    warn(
      `is not used for ${conflictingTypes.join(" and ")}, which the name has already; remove those or the REFLECT record`,
    );
}
