// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies a table that was read from the disk, beyond what its digest can prove (image.ts F2).
 *
 * This is a separate file because it imports all verification code, which is not needed until the
 * table is already being served.
 */
import type { Fault } from "../../../base/common/faults.ts";
import type { ImageHeader } from "../image.ts";
import type { TableViews } from "../reader.ts";
import { verifyTable } from "./open.ts";
import { verifyPlanRows } from "./open-plans.ts";

/**
 * Verifies the structure of the table and of the plans in both memories (image.ts F2). If there are
 * no faults, the control thread's records of them may be restored (`restoreImage`, and
 * `createPlans` with `liveRows`). `header` must have passed `checkImageFits`.
 */
export function verifyImage(
  header: ImageHeader,
  views: TableViews,
  plans: Int32Array,
): readonly Fault[] {
  const used: TableViews = {
    u8: views.u8.subarray(0, header.used),
    u16: views.u16.subarray(0, header.used / 2),
    u32: views.u32.subarray(0, header.used / 4),
    i32: views.i32.subarray(0, header.used / 4),
  };

  const faults = verifyTable(used, header.root, { planRowCount: header.planRows });
  if (faults.length > 0) return faults;
  const planFault = verifyPlanRows(used, header.root, plans);
  return planFault === null ? [] : [planFault];
}
