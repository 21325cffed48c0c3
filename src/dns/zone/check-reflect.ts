// SPDX-License-Identifier: Apache-2.0
/**
 * Finds REFLECT records that the kernel does not act on (src/serving/answer/reflect.ts). They are served as data, so all
 * findings are warnings. In a zone that Azimuth signs, the signer warns (src/serving/sign/node.ts).
 */
import { readReflectedTypes } from "../protocol/fields-reflect.ts";
import { typeNumber } from "../protocol/iana.ts";
import { type Check, describe, report } from "./findings.ts";
import { findRRset, ownerName } from "./owner-index.ts";
import { recordRdata } from "./records.ts";
import { isSigned } from "./signed.ts";

/** The RRset of `owner` is `index.order[from, to)`. */
export function checkReflect(c: Check, owner: number, from: number, to: number): void {
  const { zone, index } = c;
  const readTypes = (record: number) => readReflectedTypes(recordRdata(zone, record));
  const record = index.order.subarray(from, to).find((each) => readTypes(each).length > 0);
  if (record === undefined) return;

  const warn = (what: string): void =>
    report(c, "ZONE_REFLECT_UNUSED", record, `${describe(c, record)} ${what}`);
  const steered = c.steered.typesOf(ownerName(zone, index, owner));
  const taken = readTypes(record).filter(
    (type) =>
      steered.includes(typeNumber(type)) || findRRset(zone, index, owner, typeNumber(type)) >= 0,
  );

  if (to - from > 1) warn("has several records, so none is used; keep one");
  else if (isSigned(zone, index)) warn("is in a signed zone; move it to an unsigned child zone");
  else if (taken.length > 0)
    warn(
      `is not used for ${taken.join(" and ")}, which the name has already; remove those or the REFLECT record`,
    );
}
