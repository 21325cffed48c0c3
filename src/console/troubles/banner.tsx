// SPDX-License-Identifier: Apache-2.0
/** Troubles. */

export function Troubles() {
  return null;
}
