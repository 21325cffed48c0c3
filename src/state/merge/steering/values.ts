// SPDX-License-Identifier: Apache-2.0
/** Converts between the rows of steering resources and the values of the merge. */

import type { Override, ResourceKey } from "../../../steering/resource/overlay/keys.ts";
import {
  findValueInView,
  omitPoolEndpoints,
  type View,
} from "../../../steering/resource/overlay/view.ts";
import type { Difference } from "../fields.ts";

/** A pool is merged without its endpoints, since each of them has a row of its own. */
export const toRowValue = (key: ResourceKey, value: unknown): unknown =>
  key.kind === "pools" ? omitPoolEndpoints(value) : value;

export const rowValueIn = (view: View, key: ResourceKey): unknown =>
  toRowValue(key, findValueInView(view, key));

export function describeRow(key: ResourceKey, { base, value }: Override): Difference {
  return { before: base === "" ? null : toRowValue(key, JSON.parse(base)), after: value };
}
