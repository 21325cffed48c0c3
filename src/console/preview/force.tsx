// SPDX-License-Identifier: Apache-2.0
/** ForceButton. */

export function ForceButton(_: { subject: string; isForced: boolean }) {
  return null;
}
